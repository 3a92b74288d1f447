import { assert, must } from "../../src/lib/assert.ts";
import { Prng } from "../../src/lib/prng.ts";
import { planEndMs, type Fault } from "../fault-plan.ts";
import { isDiskError } from "../kafka/cluster-world.ts";
import { Scenario, type ScenarioOptions } from "../kafka/scenario.ts";
import { ensureTopic } from "../kafka/topic-churn.ts";
import type { RunOptions, RunResult } from "../seed-runner.ts";
import type { DrawnCluster } from "./draw.ts";
import { FAULTS, type Damage, type TwinKind } from "./faults.ts";
import { Workload, type Acknowledgement } from "./workload.ts";

export interface SideOptions extends Pick<RunOptions, "print" | "onEvent"> {
  readonly seed: string;
  readonly drawn: DrawnCluster;
  readonly plan: readonly Fault<TwinKind>[];
  readonly hasSafeguards: boolean;
}

export interface PartitionOutcome {
  readonly leaders: readonly number[];
  readonly acknowledged: readonly (Acknowledgement & { readonly isLost: boolean })[];
}

/** What one side of a twin run did. */
export interface Side extends RunResult {
  /** The controller, the leaders and the replicas' directories before the first fault. */
  readonly placement: string;
  readonly damage: readonly Damage[];
  /** When the producers were told to stop. */
  readonly stoppedMs: number;
  readonly partitions: ReadonlyMap<string, PartitionOutcome>;
}

/** Both sides keep the same timetable, however long their brokers take to start. */
export const WRITES_FROM_MS = 4000;
const FAULTS_FROM_MS = 5000;
/** A safeguard may act just after the fault has ended. */
const AFTERMATH_MS = 8000;
const DIRECTORY_FAILED = "Log directory failed; its logs are offline until the broker restarts";
const RESERVE_BYTES = 4_000_000;
/** A follower that keeps up never needs its leader's disk, which would be a matter of chance. One that lags does. */
const TAIL_BYTES_MAX = 30_000;

export async function playSide(options: SideOptions): Promise<Side> {
  let side: Side | undefined;
  await Scenario.play(scenarioOptions(options), async (scenario) => {
    side = await play(scenario, options);
  });
  return must(side, "an outcome");
}

const reserveBytesOf = ({ hasSafeguards }: SideOptions): number => (hasSafeguards ? RESERVE_BYTES : 0);

function scenarioOptions(options: SideOptions): ScenarioOptions {
  const { seed, drawn, hasSafeguards, print, onEvent } = options;
  const { partitions, flushes, ...shape } = drawn;
  return {
    ...shape,
    seed,
    shipped: true,
    // Chance would decide which files a hung disk has to open again.
    keepsFilesOpen: true,
    tailBytesMax: TAIL_BYTES_MAX,
    settings: [
      `odradek.fast.failover.enable=${hasSafeguards}`,
      `odradek.disk.reserve.bytes=${reserveBytesOf(options)}`,
      ...(flushes ? ["log.flush.interval.messages=1"] : []),
    ],
    topics: partitions.map(({ topic }) => topic),
    unclean: partitions.filter(({ unclean }) => unclean).map(({ topic }) => topic),
    // Without a reserve, a broker exits when its last directory is full.
    expected: ({ reason }) => !hasSafeguards && isDiskError(reason),
    onEvent,
    ...(print && { print: (line) => print(`${hasSafeguards ? "ours" : "stand-in"} ${line}`) }),
  };
}

async function play(scenario: Scenario, options: SideOptions): Promise<Side> {
  const { world } = scenario;
  const { drawn, plan } = options;
  const placement = await createTopics(scenario, drawn);
  assert(world.nowMs <= WRITES_FROM_MS, `the cluster was ready only after ${world.nowMs} ms`);
  await world.run({ untilMs: WRITES_FROM_MS });
  const workload = new Workload(scenario, drawn.partitions);
  const damage: Damage[] = [];
  for (const fault of plan) {
    await world.run({ untilMs: FAULTS_FROM_MS + fault.atMs });
    damage.push(inject(scenario, fault, reserveBytesOf(options)));
  }
  await world.run({ untilMs: FAULTS_FROM_MS + planEndMs(plan) });
  heal(scenario);
  await scenario.run(AFTERMATH_MS);
  const stoppedMs = world.nowMs;
  await world.settle(workload.stop());
  if (!options.hasSafeguards) await restartBrokersWithFailedDirectories(scenario);
  const logs = await scenario.finish();
  const partitions = new Map<string, PartitionOutcome>();
  for (const { topic, leaders, acknowledged } of workload.histories.values()) {
    const kept = new Set(logs.get(`${topic}-0`));
    partitions.set(topic, {
      leaders,
      acknowledged: acknowledged.map((one) => ({ ...one, isLost: !kept.has(one.value) })),
    });
  }
  return { placement, damage, stoppedMs, partitions, hash: world.hash, events: world.events, endedMs: world.nowMs };
}

/** Creates them one by one, so that both sides choose the same directories. Returns the placement. */
async function createTopics(scenario: Scenario, { partitions }: DrawnCluster): Promise<string> {
  const placement = [`controller ${await scenario.controller()}`];
  for (const { topic, replicas, inSyncMin, unclean } of partitions) {
    const settings = { "min.insync.replicas": String(inSyncMin), "unclean.leader.election.enable": String(unclean) };
    const spec = { name: topic, partitions: 1, replicas: replicas.length, assignments: [replicas], settings };
    await scenario.world.settle(ensureTopic(scenario.client, spec));
    await scenario.until("a topic is created", () =>
      replicas.every((id) => (scenario.replica(id, topic)?.leaderEpoch ?? -1) >= 0),
    );
    const directories = replicas.map((id) => `${id}:${scenario.directoryOf(id, topic)}`);
    placement.push(`${topic} led by ${scenario.leader(topic)} on ${directories.join()}`);
  }
  return placement.join("\n");
}

function inject({ world, cluster }: Scenario, { kind, forMs, dice }: Fault<TwinKind>, reserveBytes: number): Damage {
  const draws = new Prng(must(dice[0], "die"));
  const [victim, ...others] = draws.shuffle(cluster.brokerIds.map((id) => ({ id, broker: cluster.node(id) })));
  const damage = FAULTS[kind]({ world, cluster, draws, victim: must(victim, "victim"), others, forMs, reserveBytes });
  return { ...damage, description: `${kind} ${damage.description} from ${world.nowMs} to ${world.nowMs + forMs} ms` };
}

function heal({ world, cluster }: Scenario): void {
  world.net.heal();
  for (const node of cluster.machines) {
    node.disk.thaw();
    node.disk.volumes.clear();
    node.resume();
    cluster.restart(node);
  }
}

/** A failed directory returns only with a restart. */
async function restartBrokersWithFailedDirectories(scenario: Scenario): Promise<void> {
  for (const id of scenario.cluster.brokerIds)
    if (scenario.logLines(DIRECTORY_FAILED, id).length > 0) {
      await scenario.stop(id);
      scenario.start(id);
    }
}
