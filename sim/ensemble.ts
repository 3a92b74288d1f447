import type { SimNode } from "../src/host/sim/node.ts";
import { withTripwires } from "../src/host/sim/tripwires.ts";
import { World } from "../src/host/sim/world.ts";
import { must } from "../src/lib/assert.ts";
import { errorCode, toError } from "../src/lib/error.ts";
import { parseProperties } from "../src/lib/properties.ts";
import { readMemberConfig } from "../src/zookeeper/config/member-config.ts";
import { QuorumMember } from "../src/zookeeper/server/quorum-member.ts";
import type { RunOptions } from "./seed-runner.ts";
import { filesOfNode } from "./stored-files.ts";
import { partOf } from "./fault-plan.ts";
import { CLIENT_PORT, ClientTap } from "./zookeeper/client-tap.ts";
import { draw, FAULTS_UNTIL_MS, staleMsMax, type Draw } from "./zookeeper/draw.ts";
import { MemberFaultInjector, type FaultKind, type MemberFault, type FaultContext } from "./zookeeper/faults.ts";
import { Histories, type MemberDisk } from "./zookeeper/history.ts";
import { MemberInvariants } from "./zookeeper/invariants.ts";
import { tapQuorum, type SyncBegin, type SyncKind } from "./zookeeper/quorum-tap.ts";
import { ReadOnlyWork } from "./zookeeper/read-only-work.ts";
import { ZnodesWork, type ZnodesOutcome } from "./zookeeper/znodes-work.ts";

/**
 * The `ensemble` world: ZooKeeper members and clients on the simulated host. Faults are injected and then healed. The
 * ensemble must converge, serve requests and have kept all of ZooKeeper's guarantees.
 */

export interface Outcome extends ZnodesOutcome {
  readonly hash: string;
  readonly events: number;
  /** Simulated time. */
  readonly endedMs: number;
  readonly faults: Readonly<Record<string, number>>;
  readonly synchronizations: Readonly<Record<SyncKind, number>>;
  readonly convergedWithinMs: number;
  readonly readOnlySessions: number;
}

const QUORUM_PORT = 2888;
const DATA_DIR = "/zookeeper";

export function runEnsemble(seed: string, options: RunOptions<FaultKind> = {}): Promise<Outcome> {
  return withTripwires(() => new Run(seed, draw(seed), options).all());
}

interface Member {
  readonly id: number;
  readonly node: SimNode;
  readonly isVoter: boolean;
}

class Run {
  readonly #draw: Draw;
  readonly #plan: readonly MemberFault[];
  readonly #world: World;
  readonly #members: readonly Member[];
  readonly #work: ZnodesWork;
  readonly #readOnlyWork: ReadOnlyWork;
  readonly #invariants: MemberInvariants;
  readonly #histories: Histories;
  readonly #synchronizations: Record<SyncKind, number> = { diff: 0, trunc: 0, snap: 0 };
  readonly #onSync: ((begin: SyncBegin) => void)[] = [];
  #leader: number | undefined;

  constructor(seed: string, drawn: Draw, options: RunOptions<FaultKind>) {
    const { print, onEvent } = options;
    this.#draw = drawn;
    this.#plan = partOf(drawn.plan, options);
    this.#world = new World({
      seed,
      ...drawn.world,
      onEvent,
      ...(print && { print }),
      expected: ({ node, reason }) => this.#isExpectedDiskFailure(node, reason),
    });
    this.#members = Array.from({ length: drawn.voters + drawn.observers }, (_, index) => ({
      id: index + 1,
      node: this.#world.addNode(`z${index + 1}`),
      isVoter: index < drawn.voters,
    }));
    this.#invariants = new MemberInvariants(drawn.voters);
    const logs = `${drawn.separateLogs ? "/logs" : DATA_DIR}/version-2`;
    this.#histories = new Histories(
      this.#members.map(({ id, node }): MemberDisk => ({
        id,
        files: filesOfNode(node),
        logs,
        snapshots: `${DATA_DIR}/version-2`,
      })),
    );
    const [tap, checkerNode] = [new ClientTap(this.#world), this.#world.addNode("judge")];
    this.#readOnlyWork = new ReadOnlyWork(checkerNode.host, tap, this.#histories);
    this.#work = new ZnodesWork({
      world: this.#world,
      tap,
      histories: this.#histories,
      members: this.#members,
      checkerNode,
      draw: drawn,
    });
  }

  all(): Promise<Outcome> {
    return this.#work.expectLiveness(this.#all());
  }

  async #all(): Promise<Outcome> {
    const world = this.#world;
    for (const member of this.#members) this.#startMember(member);
    this.#work.start();
    if (this.#draw.readOnlyMode) this.#readOnlyWork.start();
    const injector = new MemberFaultInjector(this.#faultContext());
    injector.begin(this.#plan);
    // By then even the longest fault that starts last has ended.
    await world.run({ untilMs: FAULTS_UNTIL_MS + 9000 });
    injector.heal();
    this.#onSync.length = 0;
    const healedMs = world.nowMs;
    await this.#work.converge();
    const convergedWithinMs = world.nowMs - healedMs;
    await this.#work.checkSessionExpiry();
    const readOnlySessions = this.#readOnlyWork.check();
    const seen = await this.#work.finalChecks({
      restart: () => this.#restartAll(),
      staleMsMax: staleMsMax(this.#draw, this.#plan),
    });
    return {
      ...seen,
      hash: world.hash,
      events: world.events,
      endedMs: world.nowMs,
      faults: Object.fromEntries(injector.injected),
      synchronizations: this.#synchronizations,
      convergedWithinMs,
      readOnlySessions,
    };
  }

  /** Whether a member's failure is expected, because its disk returned an injected I/O error. */
  #isExpectedDiskFailure(name: string, reason: Error): boolean {
    const node = this.#members.find((member) => member.node.name === name)?.node;
    return (
      node !== undefined &&
      node.disk.options.syncErrorsPerMillion > 0 &&
      [reason, reason.cause].some((error) => errorCode(error) === "EIO")
    );
  }

  #startMember({ id, node, isVoter }: Member): void {
    const { host } = node;
    const tapped = tapQuorum(
      host,
      { id, quorumPort: QUORUM_PORT },
      {
        epoch: (leader) => (this.#leader = leader),
        sync: (begin) => {
          this.#synchronizations[begin.kind] += 1;
          if (begin.kind === "snap") this.#histories.snapshotSent(begin.leader, begin.learner, begin.zxid);
          for (const listener of this.#onSync.splice(0)) listener(begin);
        },
      },
    );
    const lines = [
      ...this.#draw.settings,
      `readonlymode.enabled=${this.#draw.readOnlyMode}`,
      `dataDir=${DATA_DIR}`,
      ...(this.#draw.separateLogs ? ["dataLogDir=/logs"] : []),
      `clientPort=${CLIENT_PORT}`,
      ...this.#members.map(
        (member) => `server.${member.id}=${member.node.name}:${QUORUM_PORT}:3888${member.isVoter ? "" : ":observer"}`,
      ),
    ];
    const files = {
      main: parseProperties(lines.join("\n"), "zoo.cfg"),
      origin: "zoo.cfg",
      myId: String(id),
      dynamic: undefined,
    };
    // The promise never settles if the process is killed during startup.
    QuorumMember.start(tapped, readMemberConfig(files).config)
      .then((member) => {
        this.#invariants.watch(node, member, isVoter);
        return this.#readOnlyWork.watch(node, member);
      })
      .catch((error: unknown) => host.fail(toError(error)));
  }

  #faultContext(): FaultContext {
    const member = (id: number): Member =>
      must(
        this.#members.find((one) => one.id === id),
        `member ${id}`,
      );
    return {
      world: this.#world,
      members: this.#members.map(({ node }) => node),
      clients: this.#work.clients,
      leader: () => (this.#leader === undefined ? undefined : member(this.#leader).node),
      restart: (node) => this.#restart(node),
      powerLoss: (node) => node.powerLoss(),
      onSync: (listener) => this.#onSync.push(listener),
      memberOf: (id) => member(id).node,
      burst: (dice, count) => this.#work.burst(dice, count),
    };
  }

  #restart(node: SimNode): void {
    const member = this.#members.find((one) => one.node === node);
    if (member === undefined) {
      this.#work.restart(node);
      return;
    }
    node.start();
    this.#startMember(member);
  }

  #restartAll(): void {
    const { lastStart } = this.#draw;
    if (lastStart === "none") return;
    for (const { node } of this.#members) {
      if (lastStart === "power") node.powerLoss();
      else node.kill();
    }
    for (const { node } of this.#members) this.#restart(node);
  }
}
