import { withTripwires } from "../src/host/sim/tripwires.ts";
import { GROUP_METADATA_TOPIC } from "../src/kafka/protocol/internal-topics.ts";
import { checkHistory } from "./backups/check-history.ts";
import { checkRestores } from "./backups/check-restores.ts";
import { BackupOperator } from "./backups/operator.ts";
import { partOf, planEndMs } from "./fault-plan.ts";
import { checkFloors } from "./floors.ts";
import { BrokerFaultInjector, type FaultKind } from "./kafka/faults.ts";
import { drawGroups } from "./kafka/group-draw.ts";
import { GROUP_AMBUSHES } from "./kafka/groups-work.ts";
import { Harness } from "./kafka/harness.ts";
import { drawTransactions } from "./kafka/transaction-draw.ts";
import { COPIES } from "./kafka/transaction-workload.ts";
import { TRANSACTION_AMBUSHES, TRANSACTION_TOPICS, TransactionsWork } from "./kafka/transactions-work.ts";
import type { RunOptions, RunResult } from "./seed-runner.ts";

/**
 * The `backups` world: the cluster and the faults of `groups` under the transaction workload, and an operator who backs
 * it up again and again. What each run leaves is restored into a new cluster, and checked against the history.
 */

export interface Outcome extends RunResult {
  /** How each run ended. */
  readonly runs: readonly string[];
  readonly restores: number;
  readonly prunedRecords: number;
  /** How many runs were not whole, after one that was. */
  readonly tornRuns: number;
}

export function runBackups(seed: string, options: RunOptions<FaultKind> = {}): Promise<Outcome> {
  return withTripwires(() => run(seed, options));
}

async function run(seed: string, { print, onEvent, ...part }: RunOptions<FaultKind>): Promise<Outcome> {
  const drawn = drawGroups(seed);
  const transactions = { ...drawTransactions(seed), copiers: 2, pauseMsMax: 400 };
  // A replica that is away while markers expire misses them, as in Kafka.
  const brokerSettings = [
    ...drawn.shape.brokerSettings,
    ...transactions.brokerSettings,
    "log.cleaner.delete.retention.ms=86400000",
  ];
  const topics = [...TRANSACTION_TOPICS, GROUP_METADATA_TOPIC];
  const shape = { ...drawn.shape, brokerSettings };
  // As on a real host. With smaller pooled buffers, the tail cache's evictions depend on memory that runs share.
  const options = { ...drawn.world, pooledBytesMin: 4096 };
  const harness = new Harness({
    ...drawn,
    world: options,
    seed,
    shape,
    topics,
    mayBeUnclean: () => false,
    print,
    onEvent,
  });
  const { world, convergence } = harness;
  const work = new TransactionsWork(harness, transactions);
  const operator = new BackupOperator(harness, work.history);
  await work.prepare();
  await operator.prepare();
  work.start();
  harness.startMetadataRefresh(COPIES.topic);

  const leaderOf = (topic: string) => (): number | undefined =>
    convergence.running.find(({ partitions }) => partitions.some((one) => one.topic === topic && one.isLeader))?.id;
  const ambushes = [...GROUP_AMBUSHES, ...TRANSACTION_AMBUSHES];
  const faults = new BrokerFaultInjector(
    harness.faultContext({ leader: leaderOf(COPIES.topic), coordinator: leaderOf(GROUP_METADATA_TOPIC), ambushes }),
  );
  const plan = partOf(drawn.plan, part);
  const endMs = world.nowMs + planEndMs(plan);
  faults.begin(plan, world.nowMs);
  while (world.nowMs < endMs) await operator.backUp();
  harness.endAmbushes();
  faults.heal();
  await operator.backUp();
  await convergence.agreed({ preferred: true });
  await work.progress();
  work.windDown();
  await work.finish();
  await operator.complete();

  await checkHistory(seed, operator.runs);
  const restores = await checkRestores(seed, work.history, operator.runs);
  const done = { restores, "records to back up": operator.runs.at(-1)?.records.length ?? 0 };
  checkFloors({ plan, injected: faults.injected, work: done }, part);
  const runs = operator.runs.map(({ ending }) => ending);
  const prunedRecords = operator.runs.reduce((sum, { pruned }) => sum + (pruned?.records ?? 0), 0);
  const tornRuns = operator.runs.filter(
    ({ isWhole }, index, all) => isWhole !== true && all.slice(0, index).some((one) => one.isWhole === true),
  ).length;
  return { hash: world.hash, events: world.events, endedMs: world.nowMs, runs, restores, prunedRecords, tornRuns };
}
