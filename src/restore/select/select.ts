import { must } from "../../lib/assert.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import { OperationalError } from "../../lib/error.ts";
import { joined } from "../../lib/text/printable.ts";
import { someOf } from "../../lib/text/wording.ts";
import { noteDamage, problemLine, scanCopies, type FileProblem } from "../../backup/check.ts";
import {
  readCredentials,
  type GroupConfig,
  type GroupOffset,
  type Manifest,
  type TopicCopy,
} from "../../backup/format/manifest.ts";
import { metadataAt, versionTimes, type BackupMetadata } from "../../backup/format/metadata.ts";
import { possibleLosses } from "../../backup/losses.ts";
import { isFragment, producerIdOf } from "../../backup/unfinished-restores.ts";
import { wasDescribed } from "../../backup/topic-configs.ts";
import type { BackupReader, TransferOptions } from "../../backup/transfer.ts";
import type { StoredAccess } from "../plan/access.ts";
import { chooseCopies, type CopySelection } from "./choose-copies.ts";
import { noticeDeleted, noticePruned } from "./deleted-records.ts";
import { findFragmentProblems } from "./fragments.ts";
import { PartitionPlan } from "./selected-records.ts";
import { configsOfShareGroups, withRestorableGroups } from "./share-groups.ts";

export interface RestoreOptions extends TransferOptions, CopySelection {
  /** Restores the only topic in `topics` under this name, without its groups and ACLs. */
  readonly newName?: string | undefined;
  /** Leaves out the records that retention or a client had deleted from the source. */
  readonly skipDeleted?: boolean | undefined;
  /** Moves groups without members forwards to the backup's offsets. */
  readonly advanceGroups?: boolean | undefined;
  readonly allowIncomplete?: boolean | undefined;
  /** Takes the offsets that an incomplete run read, instead of those that its records are known to cover. */
  readonly newestOffsets?: boolean | undefined;
  /** Leaves the restored topics without retention limits. */
  readonly keepRecords?: boolean | undefined;
  readonly metadataOnly?: boolean | undefined;
  /** The partitions that a refill looks at. Default: all. */
  readonly partitions?: readonly number[] | undefined;
  /** Lets a refill write old records behind newer ones. */
  readonly append?: boolean | undefined;
}

export interface TopicPlan {
  /** The topic's name in the cluster. */
  readonly name: string;
  readonly copy: TopicCopy;
  /** The same in every restore of this copy. */
  readonly producerId: number;
  readonly partitions: readonly PartitionPlan[];
  /** The topic is in use, and only gets back what it has lost. */
  readonly isRefill: boolean;
}

export interface RestorePlan {
  readonly topics: readonly TopicPlan[];
  readonly access: StoredAccess;
}

const NO_ACCESS: StoredAccess = { manifest: { users: [], acls: [], quotas: [] }, credentials: [] };

/** Reads and verifies everything that will be restored. Throws ERR_BACKUP_DAMAGED or ERR_BACKUP_INCOMPLETE. */
export async function planRestore(
  reader: BackupReader,
  manifest: Manifest,
  options: RestoreOptions,
): Promise<RestorePlan> {
  const { host } = reader;
  if (options.topics?.length === 0) return { topics: [], access: NO_ACCESS };
  const earlier = await earlierMetadata(reader, manifest, options);
  const described = earlier?.manifest.topics.filter((topic) => wasDescribed(topic) && !isFragment(manifest, topic));
  const earlierTopics = new Map(described?.map((topic) => [topic.number, topic]));
  const chosen = await chooseCopies(reader, manifest, options);
  const copies = withRestorableGroups(reader, chosen).map((copy) => {
    const { configs, inherited } = earlierTopics.get(copy.number) ?? copy;
    return { ...copy, configs, inherited, groups: options.newName === undefined ? copy.groups : [] };
  });
  const plans = new Map(copies.map((copy) => [copy, planOf(manifest, copy, options)]));
  const problems = await scanCopies(
    host,
    options,
    manifest,
    copies,
    (copy, index) => must(plans.get(copy)?.partitions[index], "the partition's plan").visit,
  );
  const credentials =
    options.topics === undefined && earlier === undefined
      ? await readCredentials(host.disk, options.directory, manifest).catch(noteDamage(problems))
      : [];
  pushAll(problems, await findFragmentProblems(host, manifest, chosen, options));
  judge(reader, problems, options);
  for (const line of possibleLosses(manifest, copies)) reader.notice(line);
  const topics = [...plans.values()];
  for (const { copy, partitions } of topics) noticeDeleted(reader, copy.name, partitions);
  if (options.untilMs !== undefined)
    for (const { copy, partitions } of topics) noticePruned(reader, copy.name, partitions);
  const late = topics.flatMap(({ copy, partitions }) =>
    partitions.flatMap(({ hasLateRecords }, index) => (hasLateRecords ? `${copy.name}-${index}` : [])),
  );
  if (late.length > 0)
    reader.notice(
      `The timestamps of ${someOf(late)} are out of order. A partition ends before its first record after --until, ` +
        "so some older records behind that one are left out.",
    );
  if (options.newName !== undefined) {
    reader.notice(`Topic ${options.newName} gets neither the original's ACLs nor its groups' offsets.`);
    return { topics, access: NO_ACCESS };
  }
  const version = earlier ?? { manifest, credentials: credentials ?? [] };
  const groupConfigs = selectGroupConfigs(manifest, version, copies, options);
  return { topics, access: { ...version, manifest: { ...version.manifest, groupConfigs } } };
}

/** Offsets have no versions, so a share group may be newer than the selected `version`. It then gets its newest configs. */
function selectGroupConfigs(
  manifest: Manifest,
  version: StoredAccess,
  copies: readonly TopicCopy[],
  { topics }: RestoreOptions,
): GroupConfig[] {
  const { groupConfigs = [] } = version.manifest;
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
  const times = await versionTimes(disk, directory, manifest);
  const sinceMs = times.findLast((ms) => ms <= untilMs) ?? must(times[0], "the first version");
  if (sinceMs === times.at(-1)) return undefined;
  reader.notice(
    `Configs, users, ACLs and quotas are restored in their version of ${new Date(sinceMs).toISOString()}. ` +
      "A restore with --metadata-only adds the later ones.",
  );
  return metadataAt(disk, directory, manifest, sinceMs);
}

export function storedOffset(group: GroupOffset, { newestOffsets }: RestoreOptions): GroupOffset {
  return newestOffsets === true && group.newer !== undefined ? { ...group, offset: group.newer, metadata: "" } : group;
}

function planOf(manifest: Manifest, copy: TopicCopy, options: RestoreOptions): TopicPlan {
  const groups = copy.partitions.map((): GroupOffset[] => []);
  for (const group of copy.groups) groups[group.partition]?.push(storedOffset(group, options));
  const { newName, untilMs, skipDeleted } = options;
  return {
    name: newName ?? copy.name,
    copy,
    producerId: producerIdOf(manifest, copy),
    isRefill: false,
    partitions: groups.map(
      (ofOne, index) => new PartitionPlan(ofOne, untilMs, { ...copy.partitions[index], skipDeleted }),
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
