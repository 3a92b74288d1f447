import type { Disk } from "../../../host/disk.ts";
import { replaceTextFile } from "../../../host/durable-file.ts";
import type { Host } from "../../../host/host.ts";
import { isWildcardAddress } from "../../../host/net.ts";
import { Slots } from "../../../lib/async/slots.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import { ignoreOperational, OperationalError } from "../../../lib/error.ts";
import { formatAddress, isLoopback } from "../../../lib/network/address.ts";
import { decodeOrder, orderPath, orderText, RETIRE_COMMAND } from "../../../lib/network/replacement-order.ts";
import { isQuorum, parseEnsemble, type Ensemble, type Member } from "../../config/ensemble.ts";
import type { Probe } from "./probe.ts";

/** Next to currentEpoch: the host at which a quorum has listed this member. Apache ZooKeeper ignores it. */
const LISTED_HOST_FILE = "listedHost";

export interface SeatOptions {
  readonly host: Pick<Host, "fail">;
  readonly disk: Disk;
  /** That of the snapshots, so that the file goes with the member's data. */
  readonly directory: string;
  readonly membership: { readonly self: Member; readonly current: Ensemble };
  readonly probe: Probe;
  /** For messages. The other members presumably have the same. */
  readonly clientPort: number | undefined;
  /** Null if there is no such znode, or if the member is not in sync with a leader. */
  readonly readZnode: (path: string) => Buffer | null;
}

/**
 * Stops a member whose id the ensemble has given to another server. Otherwise the two would evict each other from the
 * leader, and vote with different histories.
 *
 * That the others list another host proves nothing, since that host may lead here. It only makes the member look for
 * evidence: another process that responds there, or deploy's order. A new or moved member starts before the others are
 * changed, so a member looks only while it has the host at which a quorum has listed it before.
 */
export class Seat {
  readonly #options: SeatOptions;
  /** The line that each peer's config gives this member's id, since the election began. */
  readonly #listings = new Map<number, Member>();
  readonly #writes = new Slots(1);
  readonly #probes = new Slots(1);
  readonly #tasks: TaskGroup;
  #stored: string | undefined;
  #isChecking = false;
  #closed = false;

  constructor(options: SeatOptions) {
    this.#options = options;
    this.#tasks = new TaskGroup((error) => options.host.fail(error));
  }

  async load(): Promise<void> {
    const { disk, directory } = this.#options;
    const content = await disk.readFile(`${directory}/${LISTED_HOST_FILE}`).catch(ignoreOperational);
    this.#stored = content?.toString().trimEnd();
    this.forgetIfMoved();
  }

  /** Call when this member's own line may have changed. */
  forgetIfMoved(): void {
    if (this.#stored !== undefined && this.#stored !== this.#options.membership.self.host) this.#store(undefined);
  }

  beginElection(): void {
    this.#listings.clear();
  }

  /** `config` is from a member's notification. */
  heard(from: number, config: string): void {
    const { self, current } = this.#options.membership;
    const ensemble = parseEnsemble(config);
    const listed = ensemble && ensemble.version >= current.version ? this.#lineIn(ensemble) : undefined;
    if (listed === undefined) this.#listings.delete(from);
    else this.#listings.set(from, listed);

    const here = [...this.#listings].filter(([, { host }]) => host === self.host).map(([id]) => id);
    const namesOneMachine = !isWildcardAddress(self.host) && !isLoopback(self.host);
    if (this.#stored === undefined && namesOneMachine && isQuorum(current, new Set([self.id, ...here])))
      this.#store(self.host);

    this.obeyOrder();
    const elsewhere = this.#listedElsewhere();
    if (elsewhere === undefined || this.#isChecking) return;
    this.#isChecking = true;
    this.#tasks.run(async () => {
      await this.#requireNoRival(elsewhere);
      this.#isChecking = false;
    });
  }

  /** Call when the member has synchronized with a leader. An order that the others' configs contradict is out of date. */
  obeyOrder(): void {
    const { host, membership, readZnode, clientPort = 2181 } = this.#options;
    const { self, current } = membership;
    if (this.#listedElsewhere() === undefined) return;
    const order = decodeOrder(self.host, readZnode(orderPath(self.host)));
    if (order === undefined) return;
    const others = current.members.filter(({ id }) => id !== self.id);
    const connect = others.map((other) => formatAddress({ host: other.host, port: clientPort })).join(",");
    host.fail(new OperationalError("ZK_REPLACED", orderText(order, `ZooKeeper member ${self.id}`, connect)));
  }

  /** Calls `adopt`, unless this config, which a quorum has committed, gives the id to another server that runs. */
  beforeAdopting(ensemble: Ensemble, adopt: () => void): void {
    const isNewer = (): boolean => ensemble.version > this.#options.membership.current.version;
    const listed = this.#lineIn(ensemble);
    if (this.#stored === undefined || listed === undefined || listed.host === this.#stored) return adopt();
    this.#tasks.run(async () => {
      await this.#requireNoRival(listed);
      if (!this.#closed && isNewer()) adopt();
    });
  }

  close(): Promise<void> {
    this.#closed = true;
    this.#options.probe.close();
    return this.#tasks.settled();
  }

  #lineIn({ members }: Ensemble): Member | undefined {
    return members.find(({ id }) => id === this.#options.membership.self.id);
  }

  /** The line with another host that a quorum of the others has for this member, which they once listed here. */
  #listedElsewhere(): Member | undefined {
    if (this.#stored === undefined) return undefined;
    const elsewhere = [...this.#listings].filter(([, { host }]) => host !== this.#stored);
    const isAgreed = isQuorum(this.#options.membership.current, new Set(elsewhere.map(([id]) => id)));
    return isAgreed ? elsewhere[0]?.[1] : undefined;
  }

  /** Throws ZK_REPLACED if another process responds at `listed`, and its own config has this member's id there. */
  #requireNoRival(listed: Member): Promise<void> {
    return this.#probes.run(async () => {
      if (this.#closed || this.#stored === undefined) return;
      const { self } = this.#options.membership;
      const config = await this.#options.probe.ask(self, { host: listed.host, port: listed.electionPort });
      const claimed = config && this.#lineIn(config)?.host;
      if (claimed === undefined || (claimed !== listed.host && !isWildcardAddress(claimed))) return;
      throw new OperationalError(
        "ZK_REPLACED",
        `the server at ${listed.host} has replaced this one (${self.host}) as ZooKeeper member ${self.id}: the other ` +
          `members have that host in server.${self.id}, and a member runs there. To retire this server, disable its services: ` +
          `"${RETIRE_COMMAND}". To give it the id back, stop that member, start this one, and correct the others' ` +
          "server lines. See docs/operate/servers-and-disks.md#the-old-server-comes-back",
      );
    });
  }

  /** A failure is ignored, because a member without the file is never refused. */
  #store(host: string | undefined): void {
    const { disk, directory } = this.#options;
    const write = (): Promise<void> =>
      host === undefined
        ? disk.remove(`${directory}/${LISTED_HOST_FILE}`)
        : replaceTextFile(disk, directory, LISTED_HOST_FILE, `${host}\n`);
    this.#stored = host;
    this.#tasks.run(() => this.#writes.run(write).catch(ignoreOperational));
  }
}
