import type { SimNode } from "../src/host/sim/node.ts";
import { withTripwires } from "../src/host/sim/tripwires.ts";
import { must } from "../src/lib/assert.ts";
import type { RunOptions } from "./seed-runner.ts";
import { checkEveryReplica } from "./kafka/check-every-replica.ts";
import { BROKER_SESSION_MS_MAX } from "./kafka/draw.ts";
import { BrokerFaultInjector, FAULT_KINDS as BROKER_KINDS } from "./kafka/faults.ts";
import { GROUP_AMBUSHES, GROUP_TOPICS, GroupsWork, type GroupsOutcome } from "./kafka/groups-work.ts";
import { KeyedWork } from "./kafka/keyed-work.ts";
import { maintain, MAINTENANCE_KINDS } from "./kafka/maintenance.ts";
import { MOVE_AMBUSHES, MovesWork } from "./kafka/moves-work.ts";
import { mayBeUnclean, RECORD_TOPICS, RecordsWork, type RecordsOutcome } from "./kafka/records-work.ts";
import { Harness } from "./kafka/harness.ts";
import { STORAGE_KINDS, StorageFaultInjector, type StorageFaultContext } from "./kafka/storage-faults.ts";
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
import { partOf, planEndMs, type PlanPart } from "./fault-plan.ts";
import { checkFloors } from "./floors.ts";
import { ClientTap } from "./zookeeper/client-tap.ts";
import { staleMsMax } from "./zookeeper/draw.ts";
import { MemberFaultInjector, type FaultContext as MemberFaultContext } from "./zookeeper/faults.ts";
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
const WARM_UP_MS = 1500;
/** The minimum simulated length of a run. */
const RUN_MS_MIN = 20_000;

export function runNodes(seed: string, options: RunOptions<FaultKind> = {}): Promise<Outcome> {
  return withTripwires(() => new Run(seed, drawNodes(seed), options).all());
}

class Run {
  readonly #draw: NodesDraw;
  readonly #rounds: readonly (readonly NodesFault[])[];
  readonly #minutes: number;
  readonly #part: PlanPart;
  readonly #harness: Harness;
  readonly #records: RecordsWork;
  readonly #keyed: KeyedWork;
  readonly #groups: GroupsWork;
  readonly #transactions: TransactionsWork;
  readonly #moves: MovesWork;
  readonly #znodes: ZnodesWork;
  readonly #onSync: ((begin: SyncBegin) => void)[] = [];
  readonly #injected = new Map<string, number>();

  constructor(seed: string, drawn: NodesDraw, options: RunOptions<FaultKind>) {
    this.#draw = drawn;
    this.#part = options;
    this.#minutes = options.minutes ?? 0;
    const rounds = drawRounds(seed, this.#minutes);
    const plan = partOf(rounds.flat(), options);
    this.#rounds = rounds.map((_, index) => plan.filter(({ round = 0 }) => round === index));
    const topics = [...RECORD_TOPICS, ...GROUP_TOPICS, ...TRANSACTION_TOPICS, KEYED_TOPIC];
    this.#harness = new Harness({
      seed,
      ...drawn,
      topics,
      mayBeUnclean: (topic) => mayBeUnclean(drawn.records, topic),
      print: options.print,
      onEvent: options.onEvent,
      tap: (world) => new ClientTap(world),
    });
    const { world, cluster, checkerNode, tap } = this.#harness;
    cluster.onSync = (begin) => {
      for (const listener of this.#onSync.splice(0)) listener(begin);
    };
    this.#records = new RecordsWork(this.#harness, drawn.records);
    this.#keyed = new KeyedWork(this.#harness);
    this.#groups = new GroupsWork(this.#harness, drawn.groups);
    this.#transactions = new TransactionsWork(this.#harness, drawn.transactions);
    this.#moves = new MovesWork(this.#harness, topics);
    this.#znodes = new ZnodesWork({
      world,
      tap: must(tap, "tap"),
      histories: cluster.histories,
      members: cluster.members.map((node) => ({ node, isVoter: true })),
      checkerNode,
      othersSessionMs: BROKER_SESSION_MS_MAX,
      draw: drawn.znodes,
    });
  }

  async all(): Promise<Outcome> {
    const { world, convergence } = this.#harness;
    this.#znodes.start();
    await this.#records.createTopics();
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
    await this.#keyed.stop();
    await this.#records.stop();
    await this.#znodes.expectLiveness(this.#znodes.checkSessionExpiry(() => this.#endWorkloads()));
    await world.run({ untilMs: RUN_MS_MIN });
    await convergence.quiet();
    await checkEveryReplica(this.#harness);
    // The final checks read the files, and the cleaner may have begun to swap some meanwhile.
    await convergence.quiet();
    const outcome = await this.#finalChecks(rounds);
    this.#checkFloors(outcome);
    return outcome;
  }

  #checkFloors({ rounds, records, groups, transactions, znodes }: Outcome): void {
    const work = {
      "acknowledged records": records.acknowledged,
      "records read": records.read,
      "offset commits": groups.commits,
      "committed transactions": transactions.committed,
      "aborted transactions": transactions.aborted,
      cleanings: transactions.cleanings,
      "ZooKeeper requests": znodes.operations,
    };
    checkFloors({ plan: this.#rounds.slice(0, rounds).flat(), injected: this.#injected, work }, this.#part);
  }

  async #endWorkloads(): Promise<void> {
    await this.#groups.converge(() => this.#transactions.finish());
    await this.#harness.convergence.quiet();
    await this.#groups.leave();
    await this.#transactions.compact();
  }

  /**
   * Replaces a machine as an operator would, once the cluster has failed over. Later faults may hit it while it is
   * still empty. The last in-sync replica of a partition keeps its disk, since no cluster survives that loss.
   */
  async #replace(id: number): Promise<void> {
    const { world, cluster, convergence } = this.#harness;
    await convergence.agreed({ preferred: false });
    await world.run({ forMs: WARM_UP_MS });
    const node = cluster.node(id);
    world.net.isolate(node);
    node.kill();
    if (await convergence.failsOver(id)) {
      node.replace();
      this.#injected.set("replace", 1);
    }
    world.net.heal();
    cluster.restart(node);
  }

  /** Injects one round of faults, heals them, and waits for convergence and client progress. */
  async #round(plan: readonly NodesFault[]): Promise<void> {
    const { world, cluster, convergence } = this.#harness;
    // First, because it notes the disks' speed in order to restore it.
    const brokers = new BrokerFaultInjector(
      this.#harness.faultContext({
        leader: () => this.#records.leader,
        coordinator: () => this.#groups.coordinator,
        ambushes: [...GROUP_AMBUSHES, ...TRANSACTION_AMBUSHES, ...MOVE_AMBUSHES],
      }),
    );
    const storage = new StorageFaultInjector(this.#storageContext());
    // These need a working cluster, so they get a head start.
    storage.begin(faultsOf(plan, STORAGE_KINDS), world.nowMs);
    await world.run({ forMs: WARM_UP_MS });
    const startMs = world.nowMs;
    const members = new MemberFaultInjector(this.#memberContext());
    this.#transactions.expectFaults(plan.map(({ atMs }) => startMs + atMs));
    brokers.begin(faultsOf(plan, BROKER_KINDS), startMs);
    members.begin(faultsOf(plan, MEMBER_KINDS), startMs);
    await world.run({ untilMs: startMs + planEndMs(plan) });
    this.#harness.endAmbushes();
    this.#onSync.length = 0;
    storage.end();
    members.heal();
    brokers.heal();
    for (const [kind, count] of [...brokers.injected, ...members.injected, ...storage.injected])
      this.#injected.set(kind, (this.#injected.get(kind) ?? 0) + count);
    await convergence.until("shutdowns complete", () =>
      cluster.stopping ? "a node that is shutting down" : undefined,
    );
    await this.#moves.stop();
    await this.#recover();
  }

  async #maintain(): Promise<void> {
    for (const fault of faultsOf(this.#rounds.flat(), MAINTENANCE_KINDS)) {
      await this.#records.endChurn();
      if (await maintain(this.#storageContext(), fault)) this.#injected.set(fault.kind, 1);
      await this.#recover();
    }
  }

  async #recover(): Promise<void> {
    await this.#harness.convergence.agreed({ preferred: true });
    await this.#znodes.expectLiveness(this.#znodes.converge());
    await this.#records.progress();
    await this.#transactions.progress();
  }

  #storageContext(): StorageFaultContext {
    return { harness: this.#harness, synced: this.#draw.synced, burst: () => this.#keyed.burst() };
  }

  #memberContext(): MemberFaultContext {
    const { world, cluster } = this.#harness;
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
      onSync: (listener) => this.#onSync.push(listener),
      memberOf: (id) => cluster.node(id),
      burst: (dice, count) => this.#znodes.burst(dice, count),
    };
  }

  /** Stops the brokers cleanly, and checks their disks against everything that clients observed. */
  async #finalChecks(rounds: number): Promise<Outcome> {
    const { world, convergence, checkerClient } = this.#harness;
    const [starts, znodes] = [convergence.starts(), convergence.znodes()];
    this.#records.check(convergence.checkLogs(znodes, starts));
    this.#transactions.checkReplicas();
    this.#harness.stopMetadataRefresh();
    await world.settle(checkerClient.close());
    await convergence.stopAll();
    this.#harness.lastCopies.check();
    convergence.checkLogs(znodes, starts);
    convergence.znodes();
    const groups = this.#groups.check();
    const members = await this.#znodes.expectLiveness(
      this.#znodes.finalChecks({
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
      faults: Object.fromEntries(this.#injected),
      records,
      groups,
      transactions: this.#transactions.outcome,
      moves: { completed: znodes.movesCompleted, cancelled: znodes.movesCancelled },
      znodes: members,
      operationsPerSecond: Math.round(operations / (world.nowMs / 1000)),
    };
  }
}
