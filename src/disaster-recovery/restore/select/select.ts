import { noteDamage, problemLine, scanCopies, type FileProblem } from "../../backup/check.ts";
import { readCredentials, type GroupConfig, type Manifest, type TopicCopy } from "../../backup/format/manifest.ts";
import { metadataAt, type BackupMetadata } from "../../backup/format/metadata.ts";
import { possibleLosses } from "../../backup/losses.ts";
import { wasDescribed } from "../../backup/topic-configs.ts";
import { summarizeWholeCut, transactionsLine, transactionsOf, wholeCutLine } from "../../backup/transactions.ts";
import type { BackupReader } from "../../backup/transfer.ts";
import { isFragment } from "../../backup/unfinished-restores.ts";
import type { RestoreWay } from "../../rules/policies.ts";
import { must } from "../../../lib/assert.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { OperationalError } from "../../../lib/error.ts";
import { joined } from "../../../lib/text/printable.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { copyRestoreId } from "../../../kafka/marks/marks.ts";
import { chooseCopies } from "./choose-copies.ts";
import { noticeDeleted, noticePruned } from "./deleted-records.ts";
import { findFragmentProblems } from "./fragments.ts";
import { SelectedRecords, type GroupPosition } from "./selected-records.ts";
import {
  NO_ACCESS,
  storedOffset,
  type RestoredEnds,
  type RestoreOptions,
  type SelectedTopic,
  type Selection,
} from "./selection.ts";
import { configsOfShareGroups, withRestorableGroups } from "./share-groups.ts";
import { withSnapshots } from "./snapshots.ts";

/**
 * Reads and verifies everything that will be restored. `findRestoredEnds` gets the topics before that, and says for each what the
 * cluster already has. Throws ERR_BACKUP_DAMAGED or ERR_BACKUP_INCOMPLETE.
 */
export async function selectTopics(
  reader: BackupReader,
  way: RestoreWay,
  manifest: Manifest,
  options: RestoreOptions,
  findRestoredEnds?: (topics: readonly SelectedTopic[]) => Promise<RestoredEnds[]>,
): Promise<Selection> {
  const { host } = reader;
  const nothing = { way, manifest, options, topics: [], access: NO_ACCESS };
  if (options.topics?.length === 0) return nothing;
  const earlier = await earlierMetadata(reader, manifest, options);
  const described = earlier?.manifest.topics.filter((topic) => wasDescribed(topic) && !isFragment(manifest, topic));
  const earlierTopics = new Map(described?.map((topic) => [topic.number, topic]));
  const chosen = await chooseCopies(reader, manifest, options);
  const copies = withRestorableGroups(reader, chosen).map((copy) => {
    const { configs, inherited } = earlierTopics.get(copy.number) ?? copy;
    return {
      ...copy,
      configs,
      inherited,
      ...(options.newName !== undefined && { groups: [], zookeeperGroups: undefined }),
    };
  });
  const restoredEnds = await findRestoredEnds?.(copies.map((copy) => selectTopic(way, manifest, copy, options)));
  const selected = new Map(
    copies.map((copy, index) => [copy, selectTopic(way, manifest, copy, options, restoredEnds?.[index])]),
  );
  const { problems, hasTransactions } = await scanCopies(host, options, manifest, copies, (copy, index) =>
    must(selected.get(copy)?.partitions[index], "the partition's records"),
  );
  const credentials =
    options.topics === undefined && earlier === undefined
      ? await readCredentials(host.disk, options.directory, manifest).catch(noteDamage(problems))
      : [];
  pushAll(problems, await findFragmentProblems(host, manifest, chosen, options));
  const mayBeTorn = hasTransactions && !transactionsOf(manifest).whole;
  const isIncomplete = problems.some(({ kind }) => kind === "incomplete");
  if (mayBeTorn || isIncomplete) offerWholeCut(reader, manifest, options);
  judge(reader, problems, options);
  for (const line of possibleLosses(manifest, copies)) reader.notice(line);
  const topics = [...selected.values()];
  if (hasTransactions) reader.notice(describeTransactions(manifest, topics));
  for (const { copy, partitions } of topics) noticeDeleted(reader, copy.name, partitions);
  if (options.untilMs !== undefined)
    for (const { copy, partitions } of topics) noticePruned(reader, copy.name, partitions);
  if (options.skipDeleted === true)
    for (const [index, topic] of topics.entries()) topics[index] = await withSnapshots(reader, topic, options);
  const late = topics.flatMap(({ copy, partitions }) =>
    partitions.flatMap(({ hasLateRecords }, index) => (hasLateRecords ? `${copy.name}-${index}` : [])),
  );
  if (late.length > 0)
    reader.notice(
      `The timestamps of ${someOf(late)} are out of order. A partition ends before its first record after --until, ` +
        "so some older records behind that one are left out.",
    );
  const version = earlier?.manifest ?? manifest;
  const clusterDefaults = version.clusterDefaults?.configs;
  if (options.newName !== undefined) {
    reader.notice(`Topic ${options.newName} gets neither the original's ACLs nor its groups' offsets.`);
    return { ...nothing, topics, clusterDefaults };
  }
  const { users, acls, quotas } = version;
  const groupConfigs = selectGroupConfigs(manifest, version, copies, options);
  const access = { users, acls, quotas, groupConfigs, credentials: earlier?.credentials ?? credentials ?? [] };
  return { ...nothing, topics, clusterDefaults, access };
}

function offerWholeCut(reader: BackupReader, manifest: Manifest, options: RestoreOptions): void {
  if (options.wholeTransactions === true || options.untilMs !== undefined || options.copy !== undefined) return;
  const cut = summarizeWholeCut(manifest, reader.host.clock.wallMs());
  if (cut !== undefined) reader.notice(`${wholeCutLine(cut)} To restore that cut, add --whole-transactions.`);
}

/** What is known of the backup holds for the restore only if that takes all current copies to their ends. */
function describeTransactions(manifest: Manifest, topics: readonly SelectedTopic[]): string {
  const doubt = "The restored transactions are not known to be whole";
  if (topics.some(({ partitions }) => partitions.some(({ cutOffset }) => cutOffset !== undefined)))
    return `${doubt}: --until may end within one.`;
  const current = new Set(
    manifest.topics.filter(({ retiredMs }) => retiredMs === undefined).map(({ number }) => number),
  );
  if (topics.some(({ copy }) => !current.has(copy.number)))
    return `${doubt}: an earlier copy of a topic may end within one.`;
  if (topics.length < current.size) return `${doubt}: --topic may leave out a part of them.`;
  return transactionsLine(transactionsOf(manifest));
}

/** Offsets have no versions, so a share group may be newer than the selected `version`. It then gets its newest configs. */
export function selectGroupConfigs(
  manifest: Pick<Manifest, "groupConfigs">,
  version: Pick<Manifest, "groupConfigs">,
  copies: readonly TopicCopy[],
  { topics }: RestoreOptions,
): GroupConfig[] {
  const { groupConfigs } = version;
  const selected = topics === undefined ? groupConfigs : configsOfShareGroups(copies, groupConfigs);
  const names = new Set(selected.map(({ group }) => group));
  const newer = configsOfShareGroups(copies, manifest.groupConfigs).filter(({ group }) => !names.has(group));
  return [...selected, ...newer];
}

/** Undefined if `--until` selects the newest version. Records can be older than the first run, whose version then counts. */
async function earlierMetadata(
  reader: BackupReader,
  manifest: Manifest,
  { directory, untilMs = Infinity }: RestoreOptions,
): Promise<BackupMetadata | undefined> {
  const { disk } = reader.host;
  const times = manifest.versions;
  const sinceMs = times.findLast((ms) => ms <= untilMs) ?? must(times[0], "the first version");
  if (sinceMs === times.at(-1)) return undefined;
  reader.notice(
    `Configs, users, ACLs and quotas are restored in their version of ${new Date(sinceMs).toISOString()}. ` +
      "A restore with --metadata-only adds the later ones.",
  );
  return metadataAt(disk, directory, manifest, sinceMs);
}

function selectTopic(
  way: RestoreWay,
  manifest: Manifest,
  copy: TopicCopy,
  options: RestoreOptions,
  restoredEnds?: RestoredEnds,
): SelectedTopic {
  const groups = copy.partitions.map((): GroupPosition[] => []);
  for (const group of copy.groups) groups[group.partition]?.push(storedOffset(group, options));
  for (const group of copy.zookeeperGroups ?? [])
    groups[group.partition]?.push({ ...group, metadata: "", inZooKeeper: true });
  const { newName, untilMs, skipDeleted } = options;
  return {
    name: newName ?? copy.name,
    copy,
    restoreId: copyRestoreId(manifest, copy),
    way,
    partitions: groups.map(
      (ofOne, index) =>
        new SelectedRecords(ofOne, untilMs, {
          ...copy.partitions[index],
          skipDeleted,
          restoredEnd: restoredEnds?.get(index),
        }),
    ),
  };
}

function judge(reader: BackupReader, problems: readonly FileProblem[], { allowIncomplete }: RestoreOptions): void {
  const refuse = (code: "ERR_BACKUP_DAMAGED" | "ERR_BACKUP_INCOMPLETE", summary: string): never => {
    throw new OperationalError(code, joined([summary, ...problems.map(problemLine)], "\n  "));
  };
  if (problems.some(({ kind }) => kind === "damaged"))
    refuse(
      "ERR_BACKUP_DAMAGED",
      "nothing was restored, because the backup is damaged. Replace these files, or restore other topics with --topic:",
    );
  if (problems.length > 0 && allowIncomplete !== true)
    refuse(
      "ERR_BACKUP_INCOMPLETE",
      "nothing was restored, because the last backup did not finish. Run it again, or restore what it holds with " +
        "--allow-incomplete:",
    );
  for (const problem of problems) reader.notice(problemLine(problem));
}
