import { Pace } from "../../host/scheduler/pace.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { ignoreOperational } from "../../lib/error.ts";
import type { Admin } from "../admin.ts";
import { groupOffsetRows, type OffsetRow } from "../groups.ts";
import { recordsAt, type RecordPlace } from "../records-at.ts";

/** A partition in which a group has records left to read. */
export interface UnreadPartition extends TopicPartition {
  readonly lag: number;
  /** False if the group has no offset in the partition. The lag is then the most that it can be: the whole log. */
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

const UNREAD_PARTITIONS_MAX = 50;
const READS_AT_ONCE = 10;
/** How far to look past markers and aborted records. */
const FETCHES_MAX = 4;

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
  const unread = await new Pace().map(
    lagging,
    async ({ offset, ...place }): Promise<UnreadPartition[]> => {
      const oldest = await oldestRecord(admin, { ...place, offset }).catch(ignoreOperational);
      return oldest === "none" ? [] : [{ ...place, oldest }];
    },
    READS_AT_ONCE,
  );
  return unread.flat().toSorted((a, b) => (b.oldest?.ageMs ?? -1) - (a.oldest?.ageMs ?? -1));
}

function laggingPlace(row: OffsetRow): (RecordPlace & Omit<UnreadPartition, "oldest">)[] {
  const { topic, partition, committed, start = 0, lagMax: lag = 0, clientId, host } = row;
  const offset = Math.max(start, Number(committed ?? 0));
  return lag > 0 ? [{ topic, partition, offset, lag, isCommitted: committed !== undefined, clientId, host }] : [];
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
