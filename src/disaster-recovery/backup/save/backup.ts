import type { Admin } from "../../../admin/admin.ts";
import { readLosses } from "../../../admin/losses.ts";
import { GROUP_METADATA_TOPIC } from "../../../kafka/protocol/internal-topics.ts";
import { assertSeesGaps } from "../../../kafka/protocol/tool-client-ids.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { someOf } from "../../../lib/text/wording.ts";
import type { AgeReport } from "../age-report.ts";
import { contentsOf, isComplete, type Contents } from "../check.ts";
import {
  encodeJson,
  USERS,
  writeJson,
  type Manifest,
  type MetadataVersion,
  type TopicCopy,
} from "../format/manifest.ts";
import { newestVersion } from "../format/metadata.ts";
import { lastWholeCut, presentCut } from "../format/whole-cut.ts";
import { whatIsGone } from "../version-summaries.ts";
import {
  fragmentLine,
  deferredOffsetsLine,
  heldCopies,
  holdLines,
  tombstonesLines,
  topicsWithGaps,
} from "../losses.ts";
import { appliedPart } from "../prune/applied.ts";
import { ageFiles } from "../prune/expiry.ts";
import { planPruning } from "../prune/plan.ts";
import { shrink, type Pruned } from "../prune/prune.ts";
import { selectorOf } from "../selection.ts";
import { currentFragments } from "../unfinished-restores.ts";
import { hasCopiedTransactions, lastWholeRunMs, type Transactions } from "../transactions.ts";
import { Meter, Transfer, type TransferOptions } from "../transfer.ts";
import { readAccess, updateAccess, type Access } from "./access.ts";
import { readDynamicConfigs, updateDynamicConfigs } from "./broker-configs.ts";
import { compactedMeanwhile } from "./compacted-meanwhile.ts";
import { readConfigs, type TopicConfigs } from "./configs.ts";
import { Copier, type Work } from "./copy-partition.ts";
import { takeCut } from "./cut.ts";
import { readGroupConfigs } from "./group-configs.ts";
import { rememberLastRun } from "./history.ts";
import { dropOversizedCut, stageOffsets } from "./offsets.ts";
import { readingOf, type Reading } from "./reading.ts";
import { Store, type Upkeep } from "./store.ts";
import { surveyTopics } from "./topics.ts";
import { correctFutureVersion, keepReplacedVersion, loadStoredVersion } from "./versions.ts";
import { warnOfHidden } from "./visibility.ts";
import { takeWholeCut, type WholeCut } from "./whole-cut.ts";
import { readZooKeeperGroups, stageZooKeeperGroups } from "./zookeeper-groups.ts";

export interface BackupOptions extends TransferOptions, Upkeep {
  readonly ageReport?: AgeReport | undefined;
  /** Pauses transactions for a moment, so that the run copies each one whole or not at all. */
  readonly wholeTransactions?: boolean | undefined;
  readonly onReading?: (reading: Reading) => void;
  /** Gets the names of the topics outside a move's selection, and of all groups. */
  readonly onUnselected?: (topics: readonly string[], groups: ReadonlySet<string>) => void;
}

export interface BackupResult {
  readonly startedMs: number;
  /** Whether the run has copied all records and groups that the cluster had when it began. */
  readonly reachedCut: boolean;
  /** A broker has no way to pause transactions, so a later run will not get a whole cut either. */
  readonly cannotPause: boolean;
  /** What this run added. */
  readonly copied: { readonly records: number; readonly bytes: number };
  /** Missing unless the run was complete and had `keepMs`. */
  readonly pruned: Pruned | undefined;
  /** When the last complete run began, which may be this one. */
  readonly completeMs: number | undefined;
  readonly contents: Contents;
  /** Missing if no run has copied a transactional record. */
  readonly transactions: Transactions | undefined;
  readonly notices: readonly string[];
  readonly problems: readonly string[];
}

/**
 * Adds to the backup what the cluster has committed since the last run. What the cluster does not deliver becomes a
 * problem, and the rest is still copied. Rejects if the directory cannot be used or written.
 */
export async function backUp(admin: Admin, options: BackupOptions): Promise<BackupResult> {
  assertSeesGaps(admin.client);
  const { clusterId, brokers } = await admin.cluster.cluster();
  const store = await Store.open(admin.client.host, options.directory, clusterId, options);
  try {
    const { manifest } = store;
    const transfer = new Transfer(admin, { ...options, isSelected: selectorOf(manifest.selection) });
    const { notices, problems } = transfer;
    const { keepMs } = options;
    const previousMs = manifest.startedMs;
    const { copied, configs, reachedCut, cannotPause } = await copyCluster(
      transfer,
      store,
      brokers.map(({ id }) => id),
      options,
    );
    const elapsedMs = manifest.startedMs - previousMs;
    const { appliedCopies: applied } = options;
    const wholePlan = planPruning(manifest, configs.settings.values(), options.topics);
    const plan = applied === undefined ? wholePlan : appliedPart(wholePlan, manifest, configs, applied);
    const isRunComplete = problems.length === 0 && isComplete(manifest);
    const mayPrune = isRunComplete || applied !== undefined;
    if (isRunComplete) manifest.completeMs = oldestVisitMs(manifest, options);
    if (mayPrune) ageFiles(plan.copies, elapsedMs, keepMs);
    const mayBeIdle = options.savesIdleRuns === true && copied.bytes === 0;
    const wasIdle = mayBeIdle && (await store.saveIfIdle());
    if (!wasIdle) await store.checkpoint();
    if (isRunComplete) await options.ageReport?.complete("local", manifest.startedMs);
    await options.ageReport?.reportWholeCut(lastWholeRunMs(manifest), cannotPause);
    const run = { ...options, transfer, store, plan, configs, copiedBytes: copied.bytes, elapsedMs };
    const pruned = mayPrune ? await shrink(run) : undefined;
    const held = heldCopies(manifest, options.topics);
    if (keepMs !== undefined || options.ageReport !== undefined)
      for (const line of held.flatMap((one) => holdLines(one, store.root))) transfer.notice(line);
    const visited = manifest.topics.filter(({ seenMs }) => seenMs === manifest.startedMs);
    for (const line of tombstonesLines(visited)) transfer.notice(line);
    await options.ageReport?.reportLosses(
      held.map(({ copy }) => copy.name),
      topicsWithGaps(manifest),
    );
    const transactions = hasCopiedTransactions(manifest) ? manifest.transactions : undefined;
    return {
      startedMs: manifest.startedMs,
      reachedCut,
      cannotPause,
      copied,
      pruned,
      completeMs: manifest.completeMs,
      transactions,
      contents: contentsOf(manifest),
      notices,
      problems,
    };
  } finally {
    await store.close();
  }
}

/** A run with `--topic` leaves the backup's other topics as old as they were. */
function oldestVisitMs({ topics, startedMs }: Manifest, options: TransferOptions): number {
  if (options.topics === undefined) return startedMs;
  const current = topics.filter(({ retiredMs }) => retiredMs === undefined);
  return current.reduce((oldestMs, { seenMs }) => Math.min(oldestMs, seenMs), startedMs);
}

async function copyCluster(
  transfer: Transfer,
  store: Store,
  brokers: readonly number[],
  options: BackupOptions,
): Promise<Pick<BackupResult, "copied" | "reachedCut" | "cannotPause"> & { configs: TopicConfigs }> {
  const { manifest } = store;
  const { disk, clock } = transfer.admin.client.host;
  const stored = await loadStoredVersion(disk, store);
  await correctFutureVersion(disk, store, clock.wallMs());
  await rememberLastRun(transfer, store, options);
  manifest.wholeCut = lastWholeCut(manifest);
  manifest.startedMs = clock.wallMs();
  const zookeeperGroups = await readZooKeeperGroups(transfer, manifest);
  const { cut, doubt, cannotPause = false } = await takeRequestedCut(transfer, manifest, options);
  pushAll(transfer.problems, cut.groups.problems);
  options.onUnselected?.(cut.topology.unselected, cut.groups.read);
  // Each waits for its timeout if ZooKeeper is down.
  const [configs, access, groupConfigs, dynamicConfigs, losses] = await Promise.all([
    readConfigs(transfer, cut.topics),
    readAccess(transfer, manifest),
    readGroupConfigs(transfer, manifest, cut.groups.shareGroups),
    readDynamicConfigs(
      transfer,
      brokers.filter((id) => !cut.topology.silent.includes(id)),
    ),
    // Any topic's name will do. Only the rate is wanted, which a take-over does not use.
    options.feedsStandby === true
      ? undefined
      : readLosses(transfer.admin.client, [GROUP_METADATA_TOPIC]).catch(ignoreOperational),
  ]);
  if (losses?.fastestRate !== undefined) manifest.fastestRate = losses.fastestRate;
  const copiesBefore = manifest.topics.length;
  const { copies, work, isComplete: hasAllTopics } = await surveyTopics(transfer, manifest, cut, configs);
  options.onReading?.(readingOf(manifest.startedMs, cut, zookeeperGroups, { copies, isComplete: hasAllTopics }));
  const keepsEnds = work.length === 0 && manifest.topics.length === copiesBefore;
  const staysWhole = keepsEnds && manifest.transactions?.whole === true;
  if (!staysWhole) manifest.transactions = { whole: false, reason: doubt ?? "the last run did not finish" };
  manifest.groupConfigs = groupConfigs.groups;
  // A broker lists the configured groups from its cache. The quotas show that the brokers reach ZooKeeper.
  if (groupConfigs.isComplete && access.quotas !== undefined)
    manifest.readMs = { ...manifest.readMs, groupConfigs: manifest.startedMs };
  updateDynamicConfigs(transfer, manifest, dynamicConfigs, access.quotas !== undefined);
  await saveMetadata(transfer, store, stored, access);
  await warnOfHidden(transfer, manifest);
  const acceptOffsets = stageOffsets(transfer, manifest, copies, cut);
  dropOversizedCut(transfer, manifest);
  const acceptZooKeeperGroups = stageZooKeeperGroups(copies, zookeeperGroups);
  const blocked = cut.blocked.map(({ topic, partition }) => `${topic}-${partition}`);
  if (blocked.length > 0)
    transfer.problems.push(
      `Records behind an open transaction were not copied from ${someOf(blocked)}. Wait longer with --timeout, or ` +
        "find the transaction with odradek transactions list.",
    );
  addReport(transfer, manifest);

  const { copied, withGaps } = await copyRecords(transfer, store, work);
  const incomplete = copies.flatMap(incompleteLines);
  const hasAllRecords = hasAllTopics && blocked.length === 0 && incomplete.length === 0;
  if (hasAllRecords) {
    acceptOffsets();
    acceptZooKeeperGroups();
    if (doubt === undefined) {
      const reason = await compactedMeanwhile(transfer, withGaps);
      manifest.transactions = reason === undefined ? { whole: true } : { whole: false, reason };
      // The manifest itself is then the last whole cut, until the next run begins.
      if (cut.groups.problems.length === 0 && presentCut(manifest) !== undefined) manifest.wholeCut = undefined;
    }
  }
  const fragments = currentFragments(manifest).filter((fragment) => copies.includes(fragment));
  const deferred = deferredOffsetsLine(copies, options.omitsRestoreAdvice);
  pushAll(transfer.problems, [...incomplete, ...deferred, ...fragments.map(fragmentLine)]);
  return { copied, configs, reachedCut: hasAllRecords && cut.groups.problems.length === 0, cannotPause };
}

async function takeRequestedCut(transfer: Transfer, manifest: Manifest, options: BackupOptions): Promise<WholeCut> {
  const isLeftOut = ({ name, retiredMs }: TopicCopy): boolean =>
    retiredMs === undefined && options.topics?.includes(name) === false;
  if (manifest.topics.some(isLeftOut))
    return {
      cut: await takeCut(transfer, manifest),
      doubt: "the last run had --topic, and they may include other topics",
    };
  const means = { mayPause: options.wholeTransactions === true, needsPause: options.feedsStandby === true };
  return takeWholeCut(transfer, manifest, means);
}

async function saveMetadata(transfer: Transfer, store: Store, stored: MetadataVersion, access: Access): Promise<void> {
  const { disk } = transfer.admin.client.host;
  const credentials = await updateAccess(transfer, store.manifest, access, stored.credentials);
  const found = newestVersion(store.manifest, credentials ?? stored.credentials);
  const replacedMs = await keepReplacedVersion(disk, store, stored, found);
  const gone = whatIsGone(stored, found);
  if (replacedMs !== undefined && gone.length > 0)
    transfer.notice(
      `Gone from the cluster since the last run: ${gone.join(", ")}. The backup keeps them. To bring them back, run ` +
        `odradek restore ${store.root} --metadata-only --until ${new Date(replacedMs).toISOString()}`,
    );
  if (credentials === undefined) return;
  const encoded = encodeJson(credentials);
  const present = await disk.readFile(`${store.root}/${USERS}`, encoded.length).catch(ignoreOperational);
  if (present?.equals(encoded) !== true) await writeJson(disk, store.root, USERS, encoded);
}

async function copyRecords(
  transfer: Transfer,
  store: Store,
  work: readonly Work[],
): Promise<{ copied: BackupResult["copied"]; withGaps: Work[] }> {
  if (work.length === 0) return { copied: { records: 0, bytes: 0 }, withGaps: [] };
  await store.checkpoint();
  const offsets = work.reduce((sum, { copy, end }) => sum + end - copy.next, 0);
  const meter = new Meter("copying", work.length, offsets, transfer.options.onProgress);
  const copier = new Copier(transfer, store, meter);
  try {
    await copier.copyAll(work);
  } catch (error) {
    await store.checkpoint().catch(ignoreOperational);
    throw error;
  }
  return { copied: { records: copier.records, bytes: meter.bytes }, withGaps: [...copier.withGaps] };
}

function incompleteLines({ name, partitions }: TopicCopy): string[] {
  return partitions.flatMap(({ complete, next, reason }, index) =>
    complete ? [] : `${name}-${index} is copied only up to offset ${next}: ${reason}.`,
  );
}

/** A run with `--topic` does not clear what earlier runs reported for other topics. */
function addReport({ options, problems, warnings, unread }: Transfer, manifest: Manifest): void {
  const topics = options.topics === undefined ? null : [...options.topics];
  const current = manifest.topics.filter(({ retiredMs }) => retiredMs === undefined).map(({ name }) => name);
  // The warnings come in the order of the brokers' responses, which must not make an idle run look like a change.
  manifest.reports = [
    ...manifest.reports.filter(
      (report) => topics !== null && (report.topics ?? current).some((name) => !topics.includes(name)),
    ),
    { topics, problems: [...problems], warnings: warnings.toSorted(), unread: { ...unread } },
  ].filter((report) => report.problems.length + report.warnings.length > 0);
}
