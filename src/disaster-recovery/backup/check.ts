import type { Host } from "../../host/host.ts";
import { batchIsTransactional } from "../../kafka/records/batch.ts";
import { OperationalError } from "../../lib/error.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { someOf } from "../../lib/text/wording.ts";
import { historyDirectory } from "./format/history.ts";
import {
  DamagedFile,
  MANIFEST,
  partitionDirectory,
  problemsOf,
  recordFilePath,
  requireManifest,
  type Manifest,
  type PartitionCopy,
  type RecordFile,
  type TopicCopy,
} from "./format/manifest.ts";
import { readVersion } from "./format/metadata.ts";
import { visitBatches, type BatchVisitor } from "./format/record-files.ts";
import { allFilesOf, bytesIn, recordsIn } from "./format/snapshots.ts";
import { fragmentLine, deferredOffsetsLine, possibleLosses } from "./losses.ts";
import { currentFragments } from "./unfinished-restores.ts";
import { summarizeWholeCut, transactionsOf, type Transactions, type WholeCutSummary } from "./transactions.ts";
import { Meter, type TransferOptions } from "./transfer.ts";

/** Reads a backup from end to end, without a cluster. */

export interface FileProblem {
  readonly kind: "damaged" | "incomplete";
  readonly file: string;
  readonly problem: string;
}

/** Records and bytes include the earlier copies of topics; the other counts do not. Only bytes include snapshots. */
export type Contents = Readonly<
  Record<"topics" | "partitions" | "records" | "bytes" | "groups" | "users" | "acls" | "quotas", number>
>;

export interface BackupSummary {
  readonly clusterId: string | null;
  readonly time: string;
  readonly contents: Contents;
}

export interface CheckResult {
  /** Missing if the manifest is damaged. */
  readonly backup?: BackupSummary;
  /** Missing if it has no transactional records. */
  readonly transactions?: Transactions;
  readonly wholeCut?: WholeCutSummary | undefined;
  readonly problems: readonly FileProblem[];
  /** What the backup may lack, although its runs copied all that they could find. */
  readonly notices: readonly string[];
}

type CheckOptions = Pick<TransferOptions, "directory" | "topics" | "onProgress">;

const FILES_AT_ONCE = 3;

export async function checkBackup(host: Host, options: CheckOptions): Promise<CheckResult> {
  const problems: FileProblem[] = [];
  const manifest = await requireManifest(host.disk, options.directory).catch(noteDamage(problems));
  if (manifest === undefined) return { problems, notices: [] };
  requireTopics(manifest, options);
  for (const sinceMs of manifest.versions)
    await readVersion(host.disk, options.directory, manifest, sinceMs).catch(noteDamage(problems));
  for (const file of manifest.history ?? [])
    await visitBatches(host, historyDirectory(options.directory), [file]).catch(noteDamage(problems));
  const copies = manifest.topics.filter(({ name }) => options.topics?.includes(name) ?? true);
  for (const fragment of currentFragments(manifest))
    if (copies.includes(fragment)) problems.push(fragmentProblem(options.directory, fragment));
  const scan = await scanCopies(host, options, manifest, copies);
  return {
    backup: summaryOf(manifest),
    ...(scan.hasTransactions && { transactions: transactionsOf(manifest) }),
    wholeCut: summarizeWholeCut(manifest, host.clock.wallMs()),
    problems: [...problems, ...scan.problems],
    notices: [...possibleLosses(manifest, copies), ...copies.flatMap(retiredLine)],
  };
}

export function fragmentProblem(root: string, fragment: TopicCopy): FileProblem {
  return { kind: "incomplete", file: `${root}/${MANIFEST}`, problem: fragmentLine(fragment) };
}

function retiredLine({ name, seenMs, retiredMs, prunedMs }: TopicCopy): string[] {
  if (retiredMs === undefined || prunedMs !== undefined) return [];
  const time = new Date(seenMs).toISOString();
  return [`Topic ${name} was deleted, recreated or truncated after ${time}. That copy lacks any later records.`];
}

/** Throws UNKNOWN_TOPIC_OR_PARTITION if the backup lacks a topic that the user named. */
export function requireTopics(manifest: Pick<Manifest, "topics">, { directory, topics = [] }: CheckOptions): void {
  const unknown = topics.filter((topic) => !manifest.topics.some(({ name }) => name === topic));
  if (unknown.length > 0)
    throw new OperationalError(
      "UNKNOWN_TOPIC_OR_PARTITION",
      `--topic ${someOf(unknown)}: ${directory} has no such topic. List its topics with odradek backup ${directory} --list`,
    );
}

/** Verifies the copies' files. A partition's visitor gets its batches in order. */
export async function scanCopies(
  host: Host,
  { directory: root, onProgress }: CheckOptions,
  manifest: Manifest,
  copies: readonly TopicCopy[],
  visitorOf?: (copy: TopicCopy, partition: number) => BatchVisitor,
): Promise<{ problems: FileProblem[]; hasTransactions: boolean }> {
  // No run can complete the copy of a topic that is gone, so that matters only to a restore of it.
  const matters = ({ retiredMs }: TopicCopy): boolean => retiredMs === undefined || visitorOf !== undefined;
  const problems = [...problemsOf(manifest), ...deferredOffsetsLine(copies.filter(matters))].map(
    (problem): FileProblem => ({
      kind: "incomplete",
      file: `${root}/${MANIFEST}`,
      problem,
    }),
  );
  const partitions = copies.flatMap((topic) => topic.partitions.map((copy, index) => ({ topic, copy, index })));
  // A restore can do without the snapshots.
  const filesOf = (copy: PartitionCopy): RecordFile[] => (visitorOf === undefined ? allFilesOf(copy) : copy.files);
  const total = bytesIn(partitions.flatMap(({ copy }) => filesOf(copy)));
  const meter = new Meter("checking", partitions.length, total, onProgress);
  let hasTransactions = false;
  await forEach(partitions, FILES_AT_ONCE, async ({ topic, copy, index }) => {
    const directory = partitionDirectory(root, topic, index);
    const visitor = visitorOf?.(topic, index);
    const visit: BatchVisitor = (buffer, at, size) => {
      hasTransactions ||= batchIsTransactional(buffer, at);
      visitor?.(buffer, at, size);
    };
    for (const file of filesOf(copy))
      await visitBatches(host, directory, [file], visit, (bytes) => meter.advance(bytes, bytes)).catch(
        noteDamage(problems),
      );
    if (!copy.complete && matters(topic))
      problems.push({
        kind: "incomplete",
        file: recordFilePath(directory, copy.files.at(-1) ?? { offset: 0 }),
        problem:
          `the backup of ${topic.name}-${index} stopped at offset ${copy.next}, before the partition's end` +
          (copy.reason === undefined ? "" : `: ${copy.reason}`),
      });
    meter.advance(0, 0, 1);
  });
  return { problems: problems.toSorted((a, b) => Number(a.file > b.file) - Number(a.file < b.file)), hasTransactions };
}

/** A `catch` handler that adds a damaged file to `problems`, and throws any other error. */
export function noteDamage(problems: FileProblem[]): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof DamagedFile)) throw error;
    problems.push({ kind: "damaged", file: error.file, problem: error.problem });
    return undefined;
  };
}

export function problemLine({ kind, file, problem }: FileProblem): string {
  return `${file} is ${kind}: ${problem}`;
}

/** Whether the current copies can be restored without `--allow-incomplete`. */
export function isComplete(manifest: Manifest): boolean {
  const current = manifest.topics.filter(({ retiredMs }) => retiredMs === undefined);
  if (problemsOf(manifest).length > 0 || deferredOffsetsLine(current).length > 0) return false;
  if (currentFragments(manifest).length > 0) return false;
  return current.every(({ partitions }) => partitions.every(({ complete }) => complete));
}

export function summaryOf(manifest: Manifest): BackupSummary {
  return {
    clusterId: manifest.clusterId,
    time: new Date(manifest.startedMs).toISOString(),
    contents: contentsOf(manifest),
  };
}

export function contentsOf({ topics, users, acls, quotas }: Manifest): Contents {
  const current = topics.filter(({ retiredMs }) => retiredMs === undefined);
  const all = topics.flatMap(({ partitions }) => partitions);
  return {
    topics: current.length,
    partitions: current.reduce((sum, { partitions }) => sum + partitions.length, 0),
    records: recordsIn(all.flatMap(({ files }) => files)),
    bytes: bytesIn(all.flatMap(allFilesOf)),
    groups: new Set(
      current.flatMap(({ groups, zookeeperGroups = [] }) => [...groups, ...zookeeperGroups].map(({ group }) => group)),
    ).size,
    users: users.filter(({ copied }) => copied).length,
    acls: acls.length,
    quotas: quotas.length,
  };
}
