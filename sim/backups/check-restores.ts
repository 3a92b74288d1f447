import { adminOf, type Admin } from "../../src/admin/admin.ts";
import { checkBackup, problemLine } from "../../src/disaster-recovery/backup/check.ts";
import { readSettings } from "../../src/disaster-recovery/backup/cluster-reads.ts";
import { MANIFEST } from "../../src/disaster-recovery/backup/format/manifest.ts";
import { restore } from "../../src/disaster-recovery/restore/client/restore.ts";
import { World } from "../../src/host/sim/world.ts";
import { fetchPartition } from "../../src/kafka/client/fetch/fetch-partition.ts";
import { isEndsGroup } from "../../src/kafka/marks/marks.ts";
import { readFetched, type ConsumedRecord } from "../../src/kafka/client/fetch/fetched-batches.ts";
import type { PartitionOffset } from "../../src/kafka/client/group-offsets.ts";
import type { TopicPartition } from "../../src/kafka/protocol/topic-partition.ts";
import { must } from "../../src/lib/assert.ts";
import { ClusterWorld } from "../kafka/cluster-world.ts";
import { kafkaClient } from "../kafka/transaction-clients.ts";
import type { TransactionHistory, Written } from "../kafka/transaction-history.ts";
import { COPIERS_GROUP, COPIES, LEDGER, TABLE } from "../kafka/transaction-workload.ts";
import { restoreDisk } from "../operators/disk-copy.ts";
import { Violation } from "../zookeeper/violation.ts";
import { EXPIRING } from "./expiring-topic.ts";
import { DIRECTORY, PARTITIONS, type BackupRun } from "./operator.ts";

interface Restored {
  /** What `--check` found. */
  readonly problems: readonly string[];
  /** Each record is at its restored offset. */
  readonly records: ReadonlyMap<TopicPartition, readonly Written[]>;
  readonly expiring: readonly string[];
  readonly groups: readonly string[];
  readonly copiers: readonly PartitionOffset[];
  readonly isCompacted: boolean;
  readonly hasWholeCut: boolean;
}

const TIMEOUT_MS = 10_000;

/**
 * Restores what each run left, and returns the number of restores. Invariants:
 * 1. A restored partition has only committed records: the first ones, each once and in order.
 * 2. No run takes a record, a group or a config away.
 * 3. A complete run has all that was committed before it began, and `--check` agrees with the run.
 * 4. Whatever the copiers' restored group has passed has its copy.
 * 5. Pruning takes only records that the cluster has deleted.
 * 6. Once a run was whole, the backup has a cut with all that this run had, whole transactions and exact offsets.
 */
export async function checkRestores(
  seed: string,
  history: TransactionHistory,
  runs: readonly BackupRun[],
): Promise<number> {
  let earlier: Restored | undefined;
  let lastWhole: BackupRun | undefined;
  let restores = 0;
  for (const [index, run] of runs.entries()) {
    const hasManifest = run.disk.some(({ path }) => path === `${DIRECTORY}/${MANIFEST}`);
    if (!hasManifest && earlier === undefined && run.ending !== "complete") continue;
    const now = await restoreInNewCluster(seed, history, run);
    const verify = (rule: string, counterexample: string | undefined): void => {
      if (counterexample !== undefined) throw new Violation(rule, `backup ${index} (${run.ending}): ${counterexample}`);
    };
    verify("a restore has the committed records in order", misplaced(history, now));
    verify("a restored group skips no work", skipped(now));
    const wasCopied = (value: string): boolean =>
      run.ending === "complete" || earlier?.expiring.includes(value) === true;
    verify(
      "pruning keeps what the cluster has",
      run.undeleted.filter(wasCopied).find((value) => !now.expiring.includes(value)),
    );
    if (earlier !== undefined)
      verify(
        "no run makes a backup less restorable",
        lacking(now, { ...earlier, records: [...earlier.records.values()].flat() }),
      );
    if (run.ending === "complete") {
      // Compaction may have removed a record before the run read it.
      const lasting = new Set(history.lastValues(TABLE));
      const records = run.records.filter((one) => one.topic !== TABLE.topic || lasting.has(one));
      verify("a complete backup is complete", now.problems[0] ?? lacking(now, { ...run, records, isCompacted: true }));
    }
    if (run.ending === "incomplete" && now.problems.length === 0)
      verify("a check repeats a run's problems", run.messages[0]);
    if (run.isWhole === true && run.ending === "complete") lastWhole = run;
    if (now.hasWholeCut) {
      const cut = await restoreInNewCluster(seed, history, run, true);
      verify("a whole cut is whole", misplaced(history, cut) ?? torn(history, cut) ?? skipped(cut) ?? repeated(cut));
      const records = lastWhole?.records.filter(({ topic }) => topic !== TABLE.topic) ?? [];
      verify("the last whole cut survives", lacking(cut, { records, groups: [], isCompacted: false }));
    } else if (lastWhole !== undefined) verify("the last whole cut survives", "there is none");
    earlier = now;
    restores++;
  }
  const { records, copiers } = must(earlier, "the last restore");
  for (const at of LEDGER)
    if ((copiers.find(({ partition }) => partition === at.partition)?.offset ?? 0) !== records.get(at)?.length)
      throw new Violation("an idle group is restored exactly", JSON.stringify(copiers));
  return restores;
}

function misplaced(history: TransactionHistory, { records }: Restored): string | undefined {
  for (const [at, restored] of records) {
    const committed = history.committed(at).toSorted((a, b) => a.offset - b.offset);
    const wrong = restored.find((one, index) =>
      at === TABLE ? one.transaction.isAtomic && !committed.includes(one) : one !== committed[index],
    );
    if (wrong !== undefined) return `${wrong.id} is in ${at.topic}-${at.partition}`;
  }
  return undefined;
}

function skipped({ records, copiers }: Restored): string | undefined {
  const copied = new Set(records.get(COPIES)?.map(({ source }) => source));
  const passed = copiers.flatMap(
    ({ partition, offset }) => records.get(must(LEDGER[partition], "a partition"))?.slice(0, Number(offset)) ?? [],
  );
  const lost = passed.find(({ id }) => !copied.has(id));
  return lost && `the copiers are past ${lost.id}, which has no copy`;
}

/** Compaction removes records from the table, so it shows only which transactions must be there. */
function torn(history: TransactionHistory, { records }: Restored): string | undefined {
  const restored = new Set([...records.values()].flat());
  const begun = new Set(Array.from(restored, ({ transaction }) => transaction));
  const missing = [...LEDGER, COPIES]
    .flatMap((at) => history.committed(at))
    .find((one) => begun.has(one.transaction) && !restored.has(one));
  return missing && `${missing.id} is missing from its transaction`;
}

function repeated({ records, copiers }: Restored): string | undefined {
  const copied = new Set(records.get(COPIES)?.map(({ source }) => source));
  const ahead = LEDGER.flatMap((at) => {
    const offset = copiers.find(({ partition }) => partition === at.partition)?.offset ?? 0;
    return records.get(at)?.slice(Number(offset)) ?? [];
  });
  const twice = ahead.find(({ id }) => copied.has(id));
  return twice && `the copiers would copy ${twice.id} again`;
}

function lacking(
  now: Restored,
  wanted: Pick<BackupRun, "records" | "groups"> & Pick<Restored, "isCompacted">,
): string | undefined {
  const records = new Set([...now.records.values()].flat());
  const missing =
    wanted.records.find((one) => !records.has(one))?.id ??
    wanted.groups.find((group) => !now.groups.includes(group)) ??
    (wanted.isCompacted && !now.isCompacted ? "cleanup.policy" : undefined);
  return missing && `${missing} is missing`;
}

async function restoreInNewCluster(
  seed: string,
  history: TransactionHistory,
  { disk }: BackupRun,
  wholeTransactions = false,
): Promise<Restored> {
  const world = new World({ seed, expected: () => false });
  const brokerSettings = [
    "offsets.topic.num.partitions=1",
    "offsets.topic.replication.factor=1",
    "log.cleaner.enable=false",
  ];
  const cluster = new ClusterWorld(world, {
    members: 1,
    brokers: 1,
    clients: 0,
    chroot: "",
    memberSettings: [],
    brokerSettings,
  });
  const node = world.addNode("operator");
  restoreDisk(node, disk);
  node.start();
  await world.run({ until: () => cluster.running(1) !== undefined, withinMs: TIMEOUT_MS });
  return world.settle(
    restoreAndRead(adminOf(kafkaClient(cluster, node, "restore"), TIMEOUT_MS), history, wholeTransactions),
  );
}

async function readPartition({ client }: Admin, at: TopicPartition): Promise<readonly ConsumedRecord[]> {
  if (client.partition(at) === undefined) return [];
  const query = { ...at, offset: 0, bytesMax: 1 << 24, readCommitted: false, channel: "" };
  const bytes = must((await fetchPartition(client, query)).bytes, "records");
  return readFetched({ ...at, bytes, from: 0, aborted: undefined }).records;
}

async function restoreAndRead(
  admin: Admin,
  history: TransactionHistory,
  wholeTransactions: boolean,
): Promise<Restored> {
  const options = { directory: DIRECTORY, timeoutMs: TIMEOUT_MS };
  const { problems, wholeCut } = await checkBackup(admin.client.host, options);
  const result = await restore(admin, {
    ...options,
    wholeTransactions,
    allowIncomplete: wholeTransactions || problems.length > 0,
  });
  if (result.problems.length > 0) throw new Violation("a backup can be restored", result.problems.join(" "));
  const records = new Map<TopicPartition, Written[]>();
  for (const at of PARTITIONS.filter((one) => admin.client.partition(one) !== undefined)) {
    const read = await readPartition(admin, at);
    records.set(
      at,
      read.map((record) => history.find("a restored cluster", record)),
    );
  }
  const table = (await readSettings(admin, [TABLE.topic])).get(TABLE.topic);
  return {
    problems: problems.map(problemLine),
    hasWholeCut: wholeCut !== undefined,
    records,
    groups: (await admin.groups.list()).map(({ groupId }) => groupId).filter((group) => !isEndsGroup(group)),
    expiring: (await readPartition(admin, EXPIRING)).map(({ value }) => String(value)),
    copiers: await admin.groups.offsets(COPIERS_GROUP),
    isCompacted: table?.overrides["cleanup.policy"]?.includes("compact") === true,
  };
}
