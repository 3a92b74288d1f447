import { Pace } from "../../host/scheduler/pace.ts";
import { mapGroups } from "../../kafka/client/admin/group-admin.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { GroupActivity } from "../../kafka/protocol/group-activity/types.ts";
import { decodeActivity } from "../../kafka/protocol/group-activity/wire.ts";
import { describeGroups } from "../../kafka/protocol/messages/describe-groups.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { errorCode, ignoreOperational, isOperational } from "../../lib/error.ts";
import type { Admin } from "../admin.ts";
import { groupOffsetRows, type OffsetRow } from "../groups.ts";
import { recordsAt, type RecordPlace } from "../records-at.ts";

export interface GroupFacts extends GroupActivity {
  readonly group: string;
  /** When the coordinator responded, by this machine's clock. The ages count back from it. */
  readonly surveyedAtMs: number;
  /**
   * `unsupported`: the coordinator is Apache's. `unavailable`: it did not respond, or refused.
   * In both cases there are no events or stalls.
   */
  readonly history: "kept" | "unsupported" | "unavailable";
}

/** A partition in which a group has records left to read. */
export interface UnreadPartition extends TopicPartition {
  readonly lag: number;
  /** False if a member has the partition, but the group has no offset in it. The whole log then counts as unread. */
  readonly isCommitted: boolean;
  /** Undefined if no member has the partition. */
  readonly clientId: string | undefined;
  readonly host: string | undefined;
  /** Undefined if the caller may not read the topic, or the read failed. */
  readonly oldest: OldestRecord | undefined;
}

export interface OldestRecord {
  readonly offset: number;
  /** By the record's timestamp, which its producer may have chosen. Undefined if it has none. */
  readonly ageMs: number | undefined;
}

/** DescribeGroups has tagged fields from version 5 on, and version 6 has an error for a group of the consumer protocol. */
const VERSIONS = { first: 5, last: 5 } as const;
const RETRY_MS = 1000;
export const UNREAD_PARTITIONS_MAX = 50;
const READS_AT_ONCE = 10;
/** How far to look past markers and aborted records. */
const FETCHES_MAX = 4;

/** One request for each group, in the order of `groupIds`. It reads no records, and no operational failure rejects it. */
export function surveyGroups(admin: Pick<Admin, "client">, groupIds: readonly string[]): Promise<GroupFacts[]> {
  return mapGroups(groupIds, async (group): Promise<GroupFacts> => {
    const activity = await askCoordinator(admin, group);
    const surveyedAtMs = admin.client.host.clock.wallMs();
    return typeof activity === "string"
      ? { group, surveyedAtMs, history: activity, events: [], stalls: [], isNewlyLoaded: false }
      : { group, surveyedAtMs, history: "kept", ...activity };
  });
}

async function askCoordinator(
  { client }: Pick<Admin, "client">,
  group: string,
): Promise<GroupActivity | "unsupported" | "unavailable"> {
  try {
    const { response } = await client.sendToCoordinator(
      group,
      describeGroups,
      () => ({ groups: [group], includeAuthorizedOperations: false, wantsActivity: true }),
      ({ groups }) => groups[0]?.errorCode ?? ErrorCode.NONE,
      { versions: VERSIONS, retryTimeoutMs: RETRY_MS },
    );
    const [described] = response.groups;
    if (described?.errorCode !== ErrorCode.NONE) return "unavailable";
    return decodeActivity(described) ?? "unsupported";
  } catch (error) {
    if (!isOperational(error)) throw error;
    return errorCode(error) === "ERR_UNSUPPORTED_VERSION" ? "unsupported" : "unavailable";
  }
}

/**
 * The group's lag as the age of its oldest unread records, on any broker. It reads from the partitions with the most lag,
 * up to UNREAD_PARTITIONS_MAX, and leaves out those that have only markers or aborted records left. Oldest first.
 */
export async function unreadPartitions(admin: Admin, group: string): Promise<UnreadPartition[]> {
  const rows = (await groupOffsetRows(admin, [group])).flatMap((view) => view.rows);
  const lagging = rows
    .flatMap(laggingPlace)
    .toSorted((a, b) => Number(b.isCommitted) - Number(a.isCommitted) || b.lag - a.lag)
    .slice(0, UNREAD_PARTITIONS_MAX);
  const starts = await admin.cluster.offsets(lagging, "earliest");
  const places = lagging.map((place, at) => {
    const offset = Math.max(place.offset, starts[at]?.offset ?? 0);
    return { ...place, offset, lag: place.isCommitted ? place.lag : place.lag - offset };
  });
  const unread = await new Pace().map(
    places,
    async ({ offset, ...place }): Promise<UnreadPartition[]> => {
      const oldest = await oldestRecord(admin, { ...place, offset }).catch(ignoreOperational);
      return oldest === "none" ? [] : [{ ...place, oldest }];
    },
    READS_AT_ONCE,
  );
  return unread.flat().toSorted((a, b) => (b.oldest?.ageMs ?? -1) - (a.oldest?.ageMs ?? -1));
}

function laggingPlace(row: OffsetRow): (RecordPlace & Omit<UnreadPartition, "oldest">)[] {
  const { topic, partition, committed, end, clientId, host } = row;
  if (topic === undefined || partition === undefined || end === undefined) return [];
  const isCommitted = committed !== undefined;
  const offset = Number(committed ?? 0);
  const isUnread = offset < end && (isCommitted || clientId !== undefined);
  return isUnread ? [{ topic, partition, offset, lag: end - offset, isCommitted, clientId, host }] : [];
}

async function oldestRecord({ client }: Admin, place: RecordPlace): Promise<OldestRecord | "none" | undefined> {
  let { offset } = place;
  for (let fetches = 0; fetches < FETCHES_MAX; fetches++) {
    const { records, next } = await recordsAt(client, { ...place, offset });
    const record = records.find(({ isAborted }) => !isAborted);
    if (record !== undefined) {
      const timestamp = Number(record.timestamp);
      const ageMs = timestamp < 0 ? undefined : Math.max(0, client.host.clock.wallMs() - timestamp);
      return { offset: record.offset, ageMs };
    }
    if (next === offset) return "none";
    offset = next;
  }
  return undefined;
}
