import { timeText } from "../../../lib/text/wording.ts";
import { noteDamage, problemLine, scanCopies, type FileProblem } from "../../backup/check.ts";
import {
  readCredentials,
  withProblems,
  type GroupConfig,
  type Manifest,
  type TopicCopy,
} from "../../backup/format/manifest.ts";
import { metadataAt, type BackupMetadata } from "../../backup/format/metadata.ts";
import { possibleLosses } from "../../backup/losses.ts";
import { wasDescribed } from "../../backup/topic-configs.ts";
import { transactionChoiceLines } from "../../backup/transaction-choices.ts";
import { summarizeWholeCut, wholeCutLine } from "../../backup/transactions.ts";
import { isFragment } from "../../backup/unfinished-restores.ts";
import type { RestoreWay } from "../../rules/policies.ts";
import { must } from "../../../lib/assert.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { PROTECTED_CONFIG } from "../../../kafka/protocol/extensions.ts";
import { copyRestoreId } from "../../../kafka/marks/marks.ts";
import { requirePlausibleCuts } from "./arrivals.ts";
import { chooseCopies } from "./choose-copies.ts";
import { noticeDeleted, noticePruned } from "./deleted-records.ts";
import { findFragmentProblems } from "./fragments.ts";
import {
  copiedEndAt,
  copyAtMoment,
  endsAtRun,
  findMoment,
  judgeMoment,
  requireChosenEnds,
  streamsStateOf,
  withoutLaterParts,
  type Moment,
} from "./moment.ts";
import { refusal } from "./refusal.ts";
import { SelectedRecords } from "./selected-records.ts";
import {
  NO_ACCESS,
  positionsOf,
  type Backup,
  type RestoreOptions,
  type SelectedTopic,
  type Selection,
} from "./selection.ts";
import { configsOfShareGroups, withRestorableGroups } from "./share-groups.ts";
import { withSnapshots } from "./snapshots.ts";
import { describeTransactions, findSplit, type Split } from "./split-transactions.ts";

/** Reads and verifies everything that will be restored. Throws ERR_BACKUP_DAMAGED or ERR_BACKUP_INCOMPLETE. */
export async function selectTopics(backup: Backup, way: RestoreWay): Promise<Selection> {
  const { reader, manifest, options } = backup;
  const { host } = reader;
  const nothing = { way, manifest, options, topics: [], access: NO_ACCESS };
  if (options.topics?.length === 0) return nothing;
  const earlier = await earlierMetadata(backup);
  const described = earlier?.manifest.topics.filter((topic) => wasDescribed(topic) && !isFragment(manifest, topic));
  const earlierTopics = new Map(described?.map((topic) => [topic.number, topic]));
  const moment = await findMoment(backup);
  const chosen = await chooseCopies({ ...backup, options: { ...options, untilMs: moment?.untilMs } });
  requireChosenEnds(backup, chosen);
  const rewound = chosen.map((copy) => copyAtMoment(moment, copy));
  const copies = withRestorableGroups(reader, rewound).map((copy) => {
    const { configs, inherited } = earlierTopics.get(copy.number) ?? copy;
    if (options.newName === undefined) return { ...copy, configs, inherited };
    // A topic under another name is a scratch copy, which must be easy to delete.
    const unprotected = Object.fromEntries(Object.entries(configs).filter(([key]) => key !== PROTECTED_CONFIG));
    return { ...copy, configs: unprotected, inherited, groups: [], zookeeperGroups: undefined };
  });
  const state = options.newName === undefined ? streamsStateOf(manifest) : new Set();
  const selected = new Map(copies.map((copy) => [copy, selectTopic(backup, way, copy, moment, state.has(copy.name))]));
  // A whole run lacks nothing, whatever became of later ones.
  const judged = moment?.endsWithRun === true ? withProblems(manifest, []) : manifest;
  const { problems, hasTransactions } = await scanCopies(
    host,
    options,
    judged,
    copies,
    (copy, index) => must(selected.get(copy)?.partitions[index], "the partition's records").visit,
  );
  const credentials =
    options.topics === undefined && earlier === undefined
      ? await readCredentials(host.disk, options.directory, manifest).catch(noteDamage(problems))
      : [];
  pushAll(problems, await findFragmentProblems(backup, chosen));
  const topics = withoutLaterParts(backup, [...selected.values()], earlier);
  const split = await findSplit(backup, topics);
  const choices = options.wholeTransactions === undefined ? split : undefined;
  if (choices === undefined && problems.some(({ kind }) => kind === "incomplete")) offerWholeCut(backup);
  judge(backup, problems, choices);
  if (moment?.endsWithRun === false && options.hasAcceptedCuts !== true) await requirePlausibleCuts(backup, topics);
  if (moment !== undefined) judgeMoment(reader, moment, topics, chosen);
  for (const line of possibleLosses(manifest, copies)) reader.notice(line);
  if (hasTransactions) reader.notice(describeTransactions(backup, topics, split));
  for (const { copy, partitions } of topics) noticeDeleted(reader, copy.name, partitions);
  if (moment !== undefined) for (const { copy, partitions } of topics) noticePruned(reader, copy.name, partitions);
  if (options.skipDeleted !== false)
    for (const [index, topic] of topics.entries()) topics[index] = await withSnapshots(reader, topic);
  const version = earlier?.manifest ?? manifest;
  const clusterDefaults = version.clusterDefaults?.configs;
  if (options.newName !== undefined) {
    reader.notice(`Topic ${options.newName} gets neither the original's ACLs nor its groups' offsets.`);
    return { ...nothing, topics, clusterDefaults };
  }
  const { users, acls, quotas } = version;
  const groupConfigs = selectGroupConfigs(
    manifest,
    version,
    topics.map(({ copy }) => copy),
    options,
  );
  const access = { users, acls, quotas, groupConfigs, credentials: earlier?.credentials ?? credentials ?? [] };
  return { ...nothing, topics, clusterDefaults, access };
}

function offerWholeCut({ reader, manifest, options }: Backup): void {
  const hasChosenState = (options.untilMs ?? options.untilOffsets ?? options.copy) !== undefined;
  if (options.wholeTransactions === true || hasChosenState) return;
  const cut = summarizeWholeCut(manifest, reader.host.clock.wallMs());
  if (cut !== undefined) reader.notice(`${wholeCutLine(cut)} To restore that cut, add --whole-transactions.`);
}

/** A share group that is newer than the selected `version` gets its newest configs. */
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
async function earlierMetadata({ reader, manifest, options }: Backup): Promise<BackupMetadata | undefined> {
  const { directory, topics, untilMs = Infinity } = options;
  const times = manifest.versions;
  const sinceMs = times.findLast((ms) => ms <= untilMs) ?? must(times[0], "the first version");
  if (sinceMs === times.at(-1)) return undefined;
  const version = `are restored in their version of ${timeText(sinceMs)}.`;
  reader.notice(
    topics === undefined
      ? `Configs, users, ACLs and quotas ${version} A restore with --metadata-only adds the later ones.`
      : `The settings of topics that are gone ${version}`,
  );
  return metadataAt(reader.host.disk, directory, manifest, sinceMs);
}

function selectTopic(
  { manifest, options }: Backup,
  way: RestoreWay,
  copy: TopicCopy,
  moment: Moment | undefined,
  isStreamsState: boolean,
): SelectedTopic {
  const groups = Map.groupBy(positionsOf(copy, options), ({ partition }) => partition);
  const { newName, skipDeleted = true } = options;
  return {
    name: newName ?? copy.name,
    directory: options.directory,
    copy,
    restoreId: copyRestoreId(manifest, copy),
    way,
    partitions: copy.partitions.map(
      (stored, index) =>
        new SelectedRecords(groups.get(index) ?? [], moment?.untilMs, {
          ...stored,
          skipDeleted,
          copiedEnd: moment && copiedEndAt(moment, copy, index),
          endsWithRun: moment && endsAtRun(moment, copy, isStreamsState),
          chosenEnd: options.untilOffsets?.[`${copy.name}-${index}`],
        }),
    ),
  };
}

/** Names every obstacle at once. */
function judge({ reader, options }: Backup, problems: readonly FileProblem[], split: Split | undefined): void {
  const lines = problems.map(problemLine);
  if (problems.some(({ kind }) => kind === "damaged"))
    throw refusal(
      "the backup is damaged. Replace these files, or restore other topics with --topic:",
      lines,
      "ERR_BACKUP_DAMAGED",
    );
  const needsConsent = problems.length > 0 && options.allowIncomplete !== true;
  if (split !== undefined) {
    const choices =
      options.untilOffsets === undefined
        ? transactionChoiceLines(split, reader.host.clock.wallMs())
        : ["--no-whole-transactions cuts at your offsets. Or replace them with --until TIME --whole-transactions."];
    const consent = needsConsent
      ? ["The last backup did not finish, so its state also needs --allow-incomplete:", ...lines]
      : [];
    const reason = `a transaction may be split: ${split.reason}. Choose what to restore:`;
    throw refusal(reason, [...choices, ...consent], "ERR_BACKUP_INCOMPLETE");
  }
  const unfinished = "the last backup did not finish. Run it again, or restore what it holds with --allow-incomplete:";
  if (needsConsent) throw refusal(unfinished, lines, "ERR_BACKUP_INCOMPLETE");
  for (const line of lines) reader.notice(line);
}
