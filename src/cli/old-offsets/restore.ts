import type { Admin } from "../../admin/admin.ts";
import { partitionName } from "../../admin/partitions.ts";
import type { StoredGroup } from "../../disaster-recovery/backup/format/manifest.ts";
import { orFailure } from "../../disaster-recovery/backup/save/attempts.ts";
import { mapGroups } from "../../kafka/client/admin/group-admin.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { UsageError } from "../../lib/error.ts";
import { someOf } from "../../lib/text/wording.ts";
import {
  commitInParts,
  committedOffsets,
  hasMembers,
  reasonOf,
} from "../../disaster-recovery/restore/survey/group-requests.ts";
import { hasOffsetsTopic } from "../../disaster-recovery/restore/survey/groups.ts";
import { GROUP_REFUSALS } from "../../disaster-recovery/restore/plan/groups.ts";
import type { DryRunOptions } from "../options/dry-run.ts";
import { planOffsets, type GroupSurvey, type OldOffset, type PlannedOffset } from "./plan.ts";

export interface RestoreOffsetsOptions extends DryRunOptions {
  readonly group?: readonly string[];
  readonly overwrite?: boolean;
}

export interface GroupOutcome {
  readonly group: string;
  /** Empty if the coordinator could not be asked. */
  readonly offsets: readonly PlannedOffset[];
  /** Why the offsets with the verdict `restore` were not restored. */
  readonly failure: string | undefined;
}

/** Commits the old offsets that the groups lack. A group's failure does not stop the others. */
export async function restoreOffsets(
  admin: Admin,
  found: readonly OldOffset[],
  options: RestoreOffsetsOptions,
): Promise<GroupOutcome[]> {
  const { overwrite = false, dryRun = false } = options;
  const byGroup = selectGroups(found, options.group);
  if (byGroup.length === 0) return [];
  const ends = await endOffsets(admin, found);
  // Looking for a coordinator creates the offsets topic, which a dry run must not do.
  const mayAsk = !dryRun || (await hasOffsetsTopic(admin));
  const restoreGroup = async (group: string, old: readonly OldOffset[]): Promise<GroupOutcome> => {
    const stored: StoredGroup = old.some(({ isShare }) => isShare) ? { group, share: true } : { group };
    const committed = mayAsk ? await committedOffsets(admin, stored) : [];
    const offsets = planOffsets(old, { committed, ends }, { overwrite });
    const wanted = offsets.filter(({ verdict }) => verdict === "restore").map((planned) => planned.old);
    if (wanted.length === 0 || !mayAsk) return { group, offsets, failure: undefined };
    if (dryRun)
      return { group, offsets, failure: (await hasMembers(admin, stored)) ? GROUP_REFUSALS.hasMembers : undefined };
    const code = await commitInParts(admin, stored, wanted);
    return { group, offsets, failure: code === undefined ? undefined : reasonOf(code) };
  };
  return mapGroups(byGroup, async ([group, old]) => {
    const outcome = await orFailure(restoreGroup(group, old));
    return outcome instanceof Error ? { group, offsets: [], failure: outcome.message } : outcome;
  });
}

/** Sorted by group and partition. Throws ERR_USAGE for a named group that has no old offsets. */
function selectGroups(found: readonly OldOffset[], names: readonly string[] | undefined): [string, OldOffset[]][] {
  const inOrder = found.toSorted((a, b) => a.topic.localeCompare(b.topic) || a.partition - b.partition);
  const byGroup = Map.groupBy(inOrder, ({ group }) => group);
  const absent = names?.filter((name) => !byGroup.has(name)) ?? [];
  if (absent.length > 0)
    throw new UsageError(
      `--group: found no old offsets of ${someOf(absent)}. Run this with --dry-run and without --group to list the groups`,
    );
  return [...byGroup].filter(([group]) => names?.includes(group) ?? true).toSorted(([a], [b]) => (a < b ? -1 : 1));
}

async function endOffsets({ client, cluster }: Admin, found: readonly OldOffset[]): Promise<GroupSurvey["ends"]> {
  const partitions = [...new Map(found.map((old) => [partitionName(old), old])).values()];
  const { topics } = await client.metadata([...new Set(partitions.map(({ topic }) => topic))]);
  // A topic that this user may not see is not a deleted one. The commit then names the missing right.
  const hidden = new Set(
    topics.filter(({ errorCode }) => errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED).map(({ name }) => name),
  );
  const ends = new Map(
    partitions.filter(({ topic }) => hidden.has(topic)).map((one) => [partitionName(one), Infinity]),
  );
  const existing = partitions.filter((one) => !hidden.has(one.topic) && client.partition(one) !== undefined);
  for (const result of await cluster.offsets(existing, "latest", { retryTimeoutMs: 0 }))
    ends.set(partitionName(result), result.code === ErrorCode.NONE ? result.offset : Infinity);
  return ends;
}
