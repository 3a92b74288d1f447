import type { SimNode } from "../../src/host/sim/node.ts";
import { withTripwires } from "../../src/host/sim/tripwires.ts";
import { World } from "../../src/host/sim/world.ts";
import { must } from "../../src/lib/assert.ts";
import { ZooKeeperClient, type Session } from "../../src/zookeeper/client/client.ts";
import { epochOf, ZXID_ZERO } from "../../src/zookeeper/protocol/ids.ts";
import { ClusterWorld } from "../kafka/cluster-world.ts";
import { CLIENT_PORT } from "./client-tap.ts";
import type { SyncBegin } from "./quorum-tap.ts";
import { Violation } from "./violation.ts";

/** With 500 ms ticks, a silent peer is dropped after 2 s, and a quorum has 10 s to form. */
const SETTINGS = ["tickTime=500", "initLimit=20", "syncLimit=4", "maxClientCnxns=0", "minSessionTimeout=1000"];

/** The harness for scripted ZooKeeper scenarios: three members and a client node, healthy at the start and the end. */
export class EnsembleScenario {
  readonly world: World;
  readonly syncs: SyncBegin[] = [];
  readonly #cluster: ClusterWorld;

  private constructor(seed: string, settings: readonly string[], members: number, initialMembers: number) {
    this.world = new World({ seed, eventsMax: 1_000_000, expected: () => false });
    this.#cluster = new ClusterWorld(this.world, {
      members,
      initialMembers,
      brokers: 0,
      clients: 1,
      chroot: "",
      memberSettings: [...SETTINGS, ...settings],
      brokerSettings: [],
    });
    this.#cluster.onSync = (begin) => this.syncs.push(begin);
  }

  /**
   * When `script` starts, every member is serving and /value is "first". `settings` are lines of zoo.cfg. Members
   * beyond `initialMembers` stay off until `grow`.
   */
  static play(
    script: (scenario: EnsembleScenario) => Promise<void>,
    {
      seed = "1",
      settings = [],
      members = 3,
      initialMembers = 3,
    }: {
      readonly seed?: string;
      readonly settings?: readonly string[];
      readonly members?: number;
      readonly initialMembers?: number;
    } = {},
  ): Promise<void> {
    return withTripwires(async () => {
      const scenario = new EnsembleScenario(seed, settings, members, initialMembers);
      const client = scenario.client();
      await scenario.world.settle(client.create("/value", Buffer.from("first")));
      await scenario.world.settle(client.close());
      await scenario.#allServe();
      await script(scenario);
    });
  }

  /** The members that are currently configured in the ensemble. */
  get members(): readonly SimNode[] {
    return this.#cluster.members.slice(0, this.#cluster.ensembleSize);
  }

  get roles(): readonly [leader: SimNode, one: SimNode, other: SimNode] {
    const leader = must(this.#cluster.quorumLeader, "leader");
    const [one, other] = this.members.filter((member) => member !== leader);
    return [leader, must(one, "follower"), must(other, "another follower")];
  }

  get clientNode(): SimNode {
    return must(this.#cluster.clients[0], "client");
  }

  /** The epoch of the newest transaction on any disk. */
  get epoch(): number {
    const histories = [...this.#cluster.histories.all().values()];
    return Math.max(...histories.map((history) => epochOf(history.at(-1)?.header.zxid ?? ZXID_ZERO)));
  }

  member(id: number): SimNode {
    return must(this.#cluster.members[id - 1], `member ${id}`);
  }

  idOf(member: SimNode): number {
    return this.#cluster.members.indexOf(member) + 1;
  }

  /** A client of the given members, by default all. */
  client(
    members: readonly SimNode[] = this.members,
    options: {
      readonly sessionTimeoutMs?: number;
      readonly session?: Session;
      readonly heartbeat?: boolean;
      readonly on?: SimNode;
    } = {},
  ): ZooKeeperClient {
    const connect = members.map(({ name }) => `${name}:${CLIENT_PORT}`).join(",");
    const { host } = options.on ?? this.clientNode;
    const client = new ZooKeeperClient(host, {
      connect,
      sessionTimeoutMs: options.sessionTimeoutMs ?? 8000,
      session: options.session,
      heartbeat: options.heartbeat ?? false,
    });
    client.start();
    return client;
  }

  async connected(client: ZooKeeperClient): Promise<Session> {
    await this.world.settle(client.whenConnected());
    return must(client.session, "session");
  }

  /** The number of transactions on a member's disk. */
  logged(member: SimNode): number {
    return must(this.#cluster.histories.all().get(this.idOf(member)), "history").length;
  }

  /** Polls every 20 ms instead of after every event, because conditions read whole disks. */
  async until(what: string, holds: () => boolean, withinMs = 30_000): Promise<void> {
    const endMs = this.world.nowMs + withinMs;
    while (!holds()) {
      if (this.world.nowMs > endMs) throw new Violation("timeout", what);
      await this.world.run({ forMs: 20 });
    }
  }

  restart(member: SimNode): void {
    this.#cluster.restart(member);
  }

  /**
   * Grows the ensemble to `count` members. The new member starts first, then the others restart one by one with the new
   * zoo.cfg, the leader last.
   */
  async grow(count: number): Promise<void> {
    const leader = this.#cluster.quorumLeader;
    const old = this.members.filter((member) => member !== leader);
    this.#cluster.ensembleSize = count;
    this.restart(this.member(count));
    await this.#serves(this.member(count));
    for (const member of [...old, must(leader, "leader")]) {
      member.kill();
      this.restart(member);
      await this.#serves(member);
    }
  }

  async read(path: string, members?: readonly SimNode[]): Promise<string | undefined> {
    const client = this.client(members);
    await this.world.settle(client.sync(path));
    const read = await this.world.settle(client.getData(path));
    await this.world.settle(client.abandon());
    return read.ok ? String(read.value.data) : undefined;
  }

  /** Heals all faults, checks that all members have the same history, and returns their common /value. */
  async finish(): Promise<string | undefined> {
    const { histories } = this.#cluster;
    const members = this.members;
    this.world.net.heal();
    for (const member of members) {
      member.disk.options.syncMs = [0.1, 1];
      member.disk.options.latencyMs = [0.02, 0.2];
      member.disk.thaw();
      member.resume();
      this.restart(member);
    }
    await this.#allServe();
    const values: (string | undefined)[] = [];
    for (const member of members) values.push(await this.read("/value", [member]));
    await this.until(
      "one history",
      () =>
        new Set([...histories.all().values()].map((history) => history.map(({ header }) => header.zxid).join()))
          .size === 1,
    );
    if (new Set(values).size !== 1) throw new Violation("equal trees", `/value is ${values.join(", ")}`);
    return values[0];
  }

  async #allServe(): Promise<void> {
    for (const member of this.members) await this.#serves(member);
  }

  async #serves(member: SimNode): Promise<void> {
    const client = this.client([member]);
    await this.world.settle(client.sync("/"));
    await this.world.settle(client.close());
  }
}
