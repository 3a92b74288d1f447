import { errorCode, isOperational, toError } from "../../lib/error.ts";
import { forEach } from "../../lib/for-each.ts";
import type { GroupOffset, TopicCopy } from "../format/manifest.ts";
import { REQUESTS_AT_ONCE, type Transfer } from "../transfer.ts";

export interface GroupOffsets {
  readonly byTopic: ReadonlyMap<string, readonly GroupOffset[]>;
  /** The groups that were read, if there may be others. */
  readonly only: ReadonlySet<string> | undefined;
}

const OFFSETS_TOPIC = "__consumer_offsets";

export async function readGroupOffsets({ admin, problems }: Transfer): Promise<GroupOffsets> {
  const before = problems.length;
  const failed = (what: string, error: unknown): undefined => {
    if (!isOperational(error)) throw error;
    // The group was deleted meanwhile, or is a share group, which has no committed offsets.
    if (errorCode(error) !== "GROUP_ID_NOT_FOUND") problems.push(`${what}: ${toError(error).message}.`);
    return undefined;
  };
  // Asking for the topic by name would create it.
  const { topics } = await admin.client.metadata(null);
  if (topics.find(({ name }) => name === OFFSETS_TOPIC)?.partitions.some(({ leaderId }) => leaderId < 0) === true)
    problems.push(`Some groups were not copied: a partition of ${OFFSETS_TOPIC} has no leader.`);
  const listed = await admin.groups.list().catch((error: unknown) => failed("No groups were copied", error));
  const byTopic = new Map<string, GroupOffset[]>();
  const read = new Set<string>();
  await forEach([...new Set(listed?.map(({ groupId }) => groupId))], REQUESTS_AT_ONCE, async (group) => {
    const offsets = await admin.groups
      .offsets(group)
      .catch((error: unknown) => failed(`Group ${group} was not copied`, error));
    if (offsets !== undefined) read.add(group);
    for (const { topic, partition, offset, metadata } of offsets ?? []) {
      if (offset < 0) continue;
      const ofTopic = byTopic.get(topic) ?? [];
      byTopic.set(topic, ofTopic);
      ofTopic.push({ group, partition, offset: Math.min(Number(offset), Number.MAX_SAFE_INTEGER), metadata });
    }
  });
  return { byTopic, only: problems.length > before ? read : undefined };
}

/** A group that could not be read keeps the offsets of the run before. */
export function updateGroups(copy: TopicCopy, { byTopic, only }: GroupOffsets): void {
  const kept = only === undefined ? [] : copy.groups.filter(({ group }) => !only.has(group));
  const read = (byTopic.get(copy.name) ?? []).filter(({ partition }) => partition < copy.partitions.length);
  copy.groups = [...kept, ...read];
}
