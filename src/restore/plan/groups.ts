import type { OffsetToCommit } from "../../kafka/client/group-offsets.ts";
import { partitionName } from "../../admin/partitions.ts";
import { must } from "../../lib/assert.ts";
import { isOperational, toError } from "../../lib/error.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { someOf } from "../../lib/text/wording.ts";
import type { StoredGroup } from "../../backup/format/manifest.ts";
import { REQUESTS_AT_ONCE, type Transfer } from "../../backup/transfer.ts";
import { commitOffsets, committedOffsets, hasMembers } from "../client/group-requests.ts";
import { offsetOf } from "./placement.ts";
import type { RestoreOptions } from "../select/select.ts";
import { shareGroupsIn } from "../select/share-groups.ts";
import type { PlacedTopic } from "./topics.ts";

interface TranslatedOffset extends OffsetToCommit {
  /** Whether an incomplete backup run held back an offset of the group in this partition. */
  readonly wasHeldBack: boolean;
  /** Whether the partition still lacked records when this run began. */
  readonly wasUnfilled: boolean;
}

/** Commits the translated offsets that groups lack, or are to advance to. Returns the number of groups that got one. */
export async function restoreGroups(
  transfer: Transfer,
  topics: readonly PlacedTopic[],
  options: RestoreOptions,
): Promise<number> {
  const byGroup = new Map<string, TranslatedOffset[]>();
  for (const { plan, placements } of topics) {
    for (const { group, partition, offset: position, metadata, newer } of plan.partitions.flatMap(
      ({ groups }) => groups,
    )) {
      const offsets = byGroup.get(group) ?? [];
      byGroup.set(group, offsets);
      const placement = must(placements[partition], "the partition's placement");
      const offset = offsetOf(placement, position);
      const wasUnfilled = placement.found.end < placement.end;
      offsets.push({ topic: plan.name, partition, offset, metadata, wasHeldBack: newer !== undefined, wasUnfilled });
    }
  }
  const shareGroups = shareGroupsIn(topics.map(({ plan }) => plan.copy));
  let [restored, done] = [0, 0];
  await forEach([...byGroup], REQUESTS_AT_ONCE, async ([group, offsets]) => {
    const stored: StoredGroup = shareGroups.has(group) ? { group, share: true } : { group };
    try {
      if (await restoreGroup(transfer, stored, offsets, options)) restored++;
    } catch (error) {
      if (!isOperational(error)) throw error;
      transfer.problems.push(`Group ${group} was not restored: ${toError(error).message}.`);
    }
    transfer.options.onGroups?.(++done, byGroup.size);
  });
  return restored;
}

async function restoreGroup(
  transfer: Transfer,
  stored: StoredGroup,
  offsets: readonly TranslatedOffset[],
  options: RestoreOptions,
): Promise<boolean> {
  const committed = await committedOffsets(transfer, stored);
  const existing = new Map(committed.map((one) => [partitionName(one), one.offset]));
  const presentOf = (one: OffsetToCommit): OffsetToCommit["offset"] => existing.get(partitionName(one)) ?? one.offset;
  const missing = offsets.filter((one) => !existing.has(partitionName(one)));
  const behind = offsets.filter((one) => presentOf(one) < one.offset);
  const ahead = offsets.filter((one) => presentOf(one) > one.offset);
  if (ahead.length > 0) reportAhead(transfer, stored, ahead);
  const wanted = [...missing, ...(await selectToAdvance(transfer, stored, behind, options))];
  return wanted.length > 0 && commitOffsets(transfer, stored, wanted);
}

/** A share group that begins in a half-filled partition starts at its end, by default. That looks the same as progress. */
function reportAhead(transfer: Transfer, stored: StoredGroup, ahead: readonly TranslatedOffset[]): void {
  const mayHaveSkipped = stored.share === true && ahead.some(({ wasUnfilled }) => wasUnfilled);
  if (!mayHaveSkipped) return transfer.notice(keptLine(stored, ahead));
  transfer.problems.push(
    `Share group ${stored.group} began before the restore ended, and may have skipped records of ` +
      `${someOf(ahead.map(partitionName))}. Stop its consumers, delete its offsets in those topics with ` +
      "odradek groups delete GROUP --offsets --topic TOPIC, and restore again.",
  );
}

/** Tells the user why, if the group stays behind any of the backup's offsets. */
async function selectToAdvance(
  transfer: Transfer,
  stored: StoredGroup,
  behind: readonly TranslatedOffset[],
  { advanceGroups, newestOffsets }: RestoreOptions,
): Promise<readonly TranslatedOffset[]> {
  if (behind.length === 0) return [];
  if (advanceGroups === true) {
    if (!(await hasMembers(transfer, stored))) return behind;
    transfer.notice(`Group ${stored.group} has members, so it is not advanced.`);
    return [];
  }
  const isRequested = ({ wasHeldBack }: TranslatedOffset): boolean => wasHeldBack && newestOffsets === true;
  const kept = behind.filter((one) => !isRequested(one));
  if (kept.length > 0) transfer.notice(`${keptLine(stored, kept)} To move it forwards, add --advance-groups.`);
  return behind.filter(isRequested);
}

function keptLine({ group }: StoredGroup, offsets: readonly OffsetToCommit[]): string {
  return `Group ${group} already has other offsets for ${someOf(offsets.map(partitionName))}, and keeps them.`;
}
