import { adminOf, type Admin } from "../../src/admin/admin.ts";
import { checkBackup, problemLine } from "../../src/disaster-recovery/backup/check.ts";
import { locate, readSettings } from "../../src/disaster-recovery/backup/cluster-reads.ts";
import { MANIFEST } from "../../src/disaster-recovery/backup/format/manifest.ts";
import { restore } from "../../src/disaster-recovery/restore/restore.ts";
import { World } from "../../src/host/sim/world.ts";
import { fetchPartition } from "../../src/kafka/client/fetch/fetch-partition.ts";
import { MARGIN_MAX, MARGIN_STEP } from "../../src/kafka/loss/resume-offset.ts";
import { hasRestoreMark } from "../../src/kafka/marks/marks.ts";
import { readFetched, type ConsumedRecord } from "../../src/kafka/client/fetch/fetched-batches.ts";
import type { PartitionOffset } from "../../src/kafka/client/group-offsets.ts";
import type { TopicPartition } from "../../src/kafka/protocol/topic-partition.ts";
import { must } from "../../src/lib/assert.ts";
import { pushAll } from "../../src/lib/collections/lists.ts";
import { toError } from "../../src/lib/error.ts";
import { ClusterWorld } from "../kafka/cluster-world.ts";
import { toolClient } from "../kafka/transaction-clients.ts";
import type { TransactionHistory, Written } from "../kafka/transaction-history.ts";
import { COPIERS_GROUP, COPIES, LEDGER, TABLE } from "../kafka/transaction-workload.ts";
import { restoreDisk } from "../operators/disk-copy.ts";
import { Violation } from "../zookeeper/violation.ts";
import { EXPIRING } from "./expiring-topic.ts";
import { DIRECTORY, PARTITIONS, type BackupRun } from "./operator.ts";

interface Restored {
  /** What `--check` found. */
  readonly problems: readonly string[];
  readonly records: ReadonlyMap<TopicPartition, readonly Written[]>;
  readonly offsets: ReadonlyMap<Written, number>;
  readonly ends: ReadonlyMap<TopicPartition, number>;
  readonly expiring: readonly string[];
  readonly groups: readonly string[];
  readonly copiers: readonly PartitionOffset[];
  readonly isCompacted: boolean;
  readonly hasWholeCut: boolean;
}

const TIMEOUT_MS = 10_000;
const DRAIN_MS = 1000;
/** The first run is killed among the records, and the second at any step. */
const KILLED_RUNS = [
  { bytesPerSecond: 5000, withinMs: 1000 },
  { bytesPerSecond: undefined, withinMs: 300 },
];

/**
 * Restores what each run left, in restores that are killed and repeated, and returns their number. Invariants:
 * 1. A restored partition has only committed records: the first ones, each once and at its offset.
 * 2. No run takes a record, a group or a config away.
 * 3. A complete run has all that was committed before it began, and `--check` agrees with the run.
 * 4. Whatever the copiers' restored group has passed has its copy.
 * 5. Pruning takes only records that the cluster has deleted.
 * 6. Once a run was whole, the backup has a cut with all that this run had, whole transactions and exact offsets.
 * 7. A restored partition is open, and has skipped one margin, so it goes on beyond every offset that the source has used.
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
    verify("a restore keeps the offsets, and skips the gap", renumbered(now));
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
      verify(
        "a whole cut is whole",
        misplaced(history, cut) ?? renumbered(cut) ?? torn(history, cut) ?? skipped(cut) ?? repeated(cut),
      );
      const records = lastWhole?.records.filter(({ topic }) => topic !== TABLE.topic) ?? [];
      verify("the last whole cut survives", lacking(cut, { records, groups: [], isCompacted: false }));
    } else if (lastWhole !== undefined) verify("the last whole cut survives", "there is none");
    earlier = now;
    restores++;
  }
  const { ends, copiers } = must(earlier, "the last restore");
  for (const at of LEDGER)
    if (
      readBy(must(earlier, "the last restore"), at).unread.length > 0 ||
      copiers.some(({ partition, offset }) => partition === at.partition && offset > (ends.get(at) ?? 0))
    )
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

function renumbered({ offsets, ends }: Restored): string | undefined {
  // A write that is not in a transaction may have been repeated.
  const moved = [...offsets].find(
    ([one, offset]) => one.transaction.isAtomic && one.offset >= 0 && one.offset !== offset,
  );
  if (moved !== undefined) return `${moved[0].id} has offset ${moved[1]} instead of ${moved[0].offset}`;
  const [at, end] = [...ends].find(([, one]) => one < MARGIN_STEP || one >= MARGIN_MAX + MARGIN_STEP) ?? [];
  return at && `${at.topic}-${at.partition} ends at ${end}`;
}

/** The records of one of the ledger's partitions that the copiers have passed, and the others. */
function readBy({ records, offsets, copiers }: Restored, at: TopicPartition): Record<"passed" | "unread", Written[]> {
  const position = copiers.find(({ partition }) => partition === at.partition)?.offset ?? 0;
  const isPassed = (one: Written): boolean => must(offsets.get(one), "the record's offset") < position;
  const all = records.get(at) ?? [];
  return { passed: all.filter(isPassed), unread: all.filter((one) => !isPassed(one)) };
}

function skipped(restored: Restored): string | undefined {
  const copied = new Set(restored.records.get(COPIES)?.map(({ source }) => source));
  const passed = LEDGER.flatMap((at) => readBy(restored, at).passed);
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

function repeated(restored: Restored): string | undefined {
  const copied = new Set(restored.records.get(COPIES)?.map(({ source }) => source));
  const ahead = LEDGER.flatMap((at) => readBy(restored, at).unread);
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
  const adminAt = (name: string): Admin => adminOf(toolClient(cluster, node, name), TIMEOUT_MS);
  const options = { directory: DIRECTORY, timeoutMs: TIMEOUT_MS };
  const { problems, wholeCut } = await world.settle(checkBackup(node.host, options));
  const allowIncomplete = wholeTransactions || problems.length > 0;
  const selected = { ...options, wholeTransactions, allowIncomplete, skipDeleted: false, keepOffsets: true };
  const draws = world.prng(`restore ${disk.length} ${wholeTransactions}`);
  for (const [index, { bytesPerSecond, withinMs }] of KILLED_RUNS.entries()) {
    restore(adminAt(`killed-${index}`), { ...selected, bytesPerSecond }).catch((error: unknown) =>
      node.host.fail(toError(error)),
    );
    await world.run({ forMs: draws.below(withinMs) });
    node.kill();
    node.start();
  }
  // The brokers still carry out a killed run's last requests.
  await world.run({ forMs: DRAIN_MS });
  const admin = adminAt("restore");
  const result = await world.settle(restore(admin, selected));
  if (result.problems.length > 0) throw new Violation("a backup can be restored", result.problems.join(" "));
  const restored = await world.settle(readRestored(admin, history));
  return { ...restored, problems: problems.map(problemLine), hasWholeCut: wholeCut !== undefined };
}

async function readPartition(admin: Admin, at: TopicPartition): Promise<{ records: ConsumedRecord[]; end: number }> {
  const { start, end } = must((await locate({ admin }, [at]))[0], "the partition's offsets").bounds;
  const records: ConsumedRecord[] = [];
  for (let from = start; from < end;) {
    const query = { ...at, offset: from, bytesMax: 1 << 24, readCommitted: true, channel: "" };
    const bytes = must((await fetchPartition(admin.client, query)).bytes, "records");
    const read = readFetched({ ...at, bytes, from, aborted: undefined });
    pushAll(records, read.records);
    from = read.next;
  }
  return { records, end };
}

async function readRestored(
  admin: Admin,
  history: TransactionHistory,
): Promise<Omit<Restored, "problems" | "hasWholeCut">> {
  const names = (await admin.cluster.topics({ internal: false })).map(({ name }) => name);
  const settings = await readSettings(admin, names);
  for (const [name, { overrides }] of settings)
    if (hasRestoreMark(overrides)) throw new Violation("a restore opens its topics", name);
  const [records, offsets, ends] = [
    new Map<TopicPartition, Written[]>(),
    new Map<Written, number>(),
    new Map<TopicPartition, number>(),
  ];
  for (const at of PARTITIONS.filter((one) => admin.client.partition(one) !== undefined)) {
    const read = await readPartition(admin, at);
    const found = read.records.map((record) => [history.find("a restored cluster", record), record.offset] as const);
    for (const [written, offset] of found) offsets.set(written, offset);
    records.set(
      at,
      found.map(([written]) => written),
    );
    ends.set(at, read.end);
  }
  const expiring = names.includes(EXPIRING.topic) ? (await readPartition(admin, EXPIRING)).records : [];
  return {
    records,
    offsets,
    ends,
    groups: (await admin.groups.list()).map(({ groupId }) => groupId),
    expiring: expiring.map(({ value }) => String(value)),
    copiers: await admin.groups.offsets(COPIERS_GROUP),
    isCompacted: settings.get(TABLE.topic)?.overrides["cleanup.policy"]?.includes("compact") === true,
  };
}
