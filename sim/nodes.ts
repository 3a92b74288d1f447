import type { SimNode } from "../src/host/sim/node.ts";
import { withTripwires } from "../src/host/sim/tripwires.ts";
import { must } from "../src/lib/assert.ts";
import type { RunOptions } from "./hunting.ts";
import { checkEveryReplica } from "./kafka/check-every-replica.ts";
import { BROKER_SESSION_MS_MAX } from "./kafka/draw.ts";
import { BrokerTrouble, FAULT_KINDS as BROKER_KINDS } from "./kafka/faults.ts";
import { GROUP_AMBUSHES, GROUP_TOPICS, GroupsWork, type GroupsOutcome } from "./kafka/groups-work.ts";
import { KeyedWork } from "./kafka/keyed-work.ts";
import { maintain, MAINTENANCE_KINDS } from "./kafka/maintenance.ts";
import { MOVE_AMBUSHES, MovesWork } from "./kafka/moves-work.ts";
import { mayBeUnclean, RECORD_TOPICS, RecordsWork, type RecordsOutcome } from "./kafka/records-work.ts";
import { Stage } from "./kafka/stage.ts";
import { STORAGE_KINDS, StorageTrouble, type StorageScene } from "./kafka/storage-faults.ts";
import { KEYED_TOPIC } from "./kafka/stored-logs.ts";
import {
  TRANSACTION_AMBUSHES,
  TRANSACTION_TOPICS,
  TransactionsWork,
  type TransactionsOutcome,
} from "./kafka/transactions-work.ts";
import {
  drawNodes,
  drawRounds,
  faultsOf,
  MEMBER_KINDS,
  type FaultKind,
  type NodesDraw,
  type NodesFault,
} from "./nodes-draw.ts";
import { partOf, planEndMs } from "./trouble.ts";
import { ClientTap } from "./zookeeper/client-tap.ts";
import { staleMsMax } from "./zookeeper/draw.ts";
import { MemberTrouble, type Scene as MemberScene } from "./zookeeper/faults.ts";
import type { SyncBegin } from "./zookeeper/quorum-tap.ts";
import { ZnodesWork, type ZnodesOutcome } from "./zookeeper/znodes-work.ts";

/**
 * The `nodes` world: each machine runs a ZooKeeper member and a broker in one process, under all workloads at once:
 * producers, readers, consumer groups, transactions, reassignments and ZooKeeper clients. Each round of faults is
 * followed by healing and convergence. At the end, everything that clients observed is checked against the disks. The
 * brokers' own ZooKeeper sessions are checked like those of any other client.
 */

export interface Outcome {
  readonly hash: string;
  readonly events: number;
  /** Simulated time. */
  readonly endedMs: number;
  readonly nodes: number;
  readonly rounds: number;
  readonly faults: Readonly<Record<string, number>>;
  readonly records: RecordsOutcome;
  readonly groups: GroupsOutcome;
  readonly transactions: TransactionsOutcome;
  readonly moves: { readonly completed: number; readonly cancelled: number };
  readonly znodes: ZnodesOutcome;
  /** Records acknowledged and read, offset commits, and ZooKeeper client requests. */
  readonly operationsPerSecond: number;
}

/** How long the workloads run undisturbed before each round of faults. */
const CALM_MS = 1500;
/** The minimum simulated length of a run. */
const RUN_MS_MIN = 20_000;

export function runNodes(seed: string, options: RunOptions<FaultKind> = {}): Promise<Outcome> {
  return withTripwires(() => new Run(seed, drawNodes(seed), options).all());
}

class Run {
  readonly #draw: NodesDraw;
  readonly #rounds: readonly (readonly NodesFault[])[];
  readonly #minutes: number;
  readonly #stage: Stage;
  readonly #records: RecordsWork;
  readonly #keyed: KeyedWork;
  readonly #groups: GroupsWork;
  readonly #transactions: TransactionsWork;
  readonly #moves: MovesWork;
  readonly #znodes: ZnodesWork;
  readonly #onSync: ((begin: SyncBegin) => void)[] = [];
  readonly #happened = new Map<string, number>();

  constructor(seed: string, drawn: NodesDraw, options: RunOptions<FaultKind>) {
    this.#draw = drawn;
    this.#minutes = options.minutes ?? 0;
    const rounds = drawRounds(seed, this.#minutes);
    const plan = partOf(rounds.flat(), options);
    this.#rounds = rounds.map((_, index) => plan.filter(({ round = 0 }) => round === index));
    const topics = [...RECORD_TOPICS, ...GROUP_TOPICS, ...TRANSACTION_TOPICS, KEYED_TOPIC];
    this.#stage = new Stage({
      seed,
      ...drawn,
      topics,
      mayBeUnclean: (topic) => mayBeUnclean(drawn.records, topic),
      print: options.print,
      onEvent: options.onEvent,
      tap: (world) => new ClientTap(world),
    });
    const { world, cluster, judge, tap } = this.#stage;
    cluster.onSync = (begin) => {
      for (const hear of this.#onSync.splice(0)) hear(begin);
    };
    this.#records = new RecordsWork(this.#stage, drawn.records);
    this.#keyed = new KeyedWork(this.#stage);
    this.#groups = new GroupsWork(this.#stage, drawn.groups);
    this.#transactions = new TransactionsWork(this.#stage, drawn.transactions);
    this.#moves = new MovesWork(this.#stage, topics);
    this.#znodes = new ZnodesWork({
      world,
      tap: must(tap, "tap"),
      histories: cluster.histories,
      members: cluster.members.map((node) => ({ node, isVoter: true })),
      judge,
      othersSessionMs: BROKER_SESSION_MS_MAX,
      draw: drawn.znodes,
    });
  }

  async all(): Promise<Outcome> {
    const { world, convergence } = this.#stage;
    this.#znodes.start();
    await this.#records.makeTopics();
    await this.#groups.prepare();
    await this.#transactions.prepare();
    await this.#keyed.prepare();
    this.#records.start();
    this.#keyed.start();
    this.#groups.start();
    this.#transactions.start();
    if (this.#draw.lost !== undefined) await this.#replace(this.#draw.lost);
    let rounds = 0;
    for (const plan of this.#rounds) {
      if (rounds > 0 && world.nowMs >= this.#minutes * 60_000) break;
      this.#moves.start();
      await this.#round(plan);
      rounds += 1;
    }
    this.#groups.windDown();
    await this.#maintain();
    this.#transactions.windDown();
    await this.#keyed.rest();
    await this.#records.rest();
    await this.#znodes.alive(this.#znodes.calm(() => this.#endWorkloads()));
    await world.run({ untilMs: RUN_MS_MIN });
    await convergence.quiet();
    await checkEveryReplica(this.#stage);
    return this.#lastLook(rounds);
  }

  async #endWorkloads(): Promise<void> {
    await this.#groups.comeTogether(() => this.#transactions.finish());
    await this.#stage.convergence.quiet();
    await this.#groups.leave();
    await this.#transactions.compact();
  }

  /**
   * Replaces a machine as an operator would, once the cluster has failed over. Later faults may hit it while it is
   * still empty. The last in-sync replica of a partition keeps its disk, since no cluster survives that loss.
   */
  async #replace(id: number): Promise<void> {
    const { world, cluster, convergence } = this.#stage;
    await convergence.agreed({ preferred: false });
    await world.run({ forMs: CALM_MS });
    const node = cluster.node(id);
    world.net.isolate(node);
    node.kill();
    if (await convergence.goesOnWithout(id)) {
      node.replace();
      this.#happened.set("replace", 1);
    }
    world.net.heal();
    cluster.restart(node);
  }

  /** Injects one round of faults, heals them, and waits for convergence and client progress. */
  async #round(plan: readonly NodesFault[]): Promise<void> {
    const { world, cluster, convergence } = this.#stage;
    const storage = new StorageTrouble(this.#storageScene());
    // These need a working cluster, so they get a head start.
    storage.begin(faultsOf(plan, STORAGE_KINDS), world.nowMs);
    await world.run({ forMs: CALM_MS });
    const startMs = world.nowMs;
    const brokers = new BrokerTrouble(
      this.#stage.scene({
        leader: () => this.#records.leader,
        coordinator: () => this.#groups.coordinator,
        ambushes: [...GROUP_AMBUSHES, ...TRANSACTION_AMBUSHES, ...MOVE_AMBUSHES],
      }),
    );
    const members = new MemberTrouble(this.#memberScene());
    this.#transactions.expectFaults(plan.map(({ atMs }) => startMs + atMs));
    brokers.begin(faultsOf(plan, BROKER_KINDS), startMs);
    members.begin(faultsOf(plan, MEMBER_KINDS), startMs);
    await world.run({ untilMs: startMs + planEndMs(plan) });
    this.#stage.endAmbushes();
    this.#onSync.length = 0;
    storage.end();
    members.heal();
    brokers.heal();
    for (const [kind, count] of [...brokers.happened, ...members.happened, ...storage.happened])
      this.#happened.set(kind, (this.#happened.get(kind) ?? 0) + count);
    await convergence.until("shutdowns complete", () =>
      cluster.stopping ? "a node that is shutting down" : undefined,
    );
    await this.#moves.rest();
    await this.#recover();
  }

  async #maintain(): Promise<void> {
    for (const fault of faultsOf(this.#rounds.flat(), MAINTENANCE_KINDS)) {
      await this.#records.endChurn();
      if (await maintain(this.#storageScene(), fault)) this.#happened.set(fault.kind, 1);
      await this.#recover();
    }
  }

  async #recover(): Promise<void> {
    await this.#stage.convergence.agreed({ preferred: true });
    await this.#znodes.alive(this.#znodes.converge());
    await this.#records.progress();
    await this.#transactions.progress();
  }

  #storageScene(): StorageScene {
    return { stage: this.#stage, synced: this.#draw.synced, burst: () => this.#keyed.burst() };
  }

  #memberScene(): MemberScene {
    const { world, cluster } = this.#stage;
    const powerLoss = (node: SimNode): void => {
      if (this.#draw.synced) node.powerLoss();
      else node.kill();
    };
    return {
      world,
      members: cluster.members,
      clients: this.#znodes.clients,
      leader: () => cluster.quorumLeader,
      powerLoss,
      forgetUnsynced: powerLoss,
      restart: (node) => (cluster.machines.includes(node) ? cluster.restart(node) : this.#znodes.restart(node)),
      onSync: (hear) => this.#onSync.push(hear),
      memberOf: (id) => cluster.node(id),
      burst: (dice, count) => this.#znodes.burst(dice, count),
    };
  }

  /** Stops the brokers cleanly, and checks their disks against everything that clients observed. */
  async #lastLook(rounds: number): Promise<Outcome> {
    const { world, convergence, judgeClient } = this.#stage;
    const [starts, znodes] = [convergence.starts(), convergence.znodes()];
    this.#records.check(convergence.checkLogs(znodes, starts));
    this.#transactions.checkReplicas();
    this.#stage.endLooking();
    await world.settle(judgeClient.close());
    await convergence.stopAll();
    this.#stage.lastCopies.check();
    convergence.checkLogs(znodes, starts);
    convergence.znodes();
    const groups = this.#groups.check();
    const members = await this.#znodes.alive(
      this.#znodes.lastLook({
        restart: () => undefined,
        staleMsMax: staleMsMax(this.#draw.znodes, this.#rounds.flat()),
      }),
    );
    const records = this.#records.outcome;
    const operations = records.acknowledged + records.read + groups.commits + groups.read + members.operations;
    return {
      hash: world.hash,
      events: world.events,
      endedMs: world.nowMs,
      nodes: this.#draw.shape.brokers,
      rounds,
      faults: Object.fromEntries(this.#happened),
      records,
      groups,
      transactions: this.#transactions.outcome,
      moves: { completed: znodes.movesCompleted, cancelled: znodes.movesCancelled },
      znodes: members,
      operationsPerSecond: Math.round(operations / (world.nowMs / 1000)),
    };
  }
}
