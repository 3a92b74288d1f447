import type { Disk } from "../../host/disk.ts";
import { readFetched } from "../../kafka/client/fetch/fetched-batches.ts";
import { responseOf, type Link } from "../../kafka/client/connection/peer-link.ts";
import { decodeRecord } from "../../kafka/coordinators/group/group-records.ts";
import { scanBatches } from "../../kafka/log/segments/scan.ts";
import { GROUP_METADATA_TOPIC } from "../../kafka/protocol/internal-topics.ts";
import { listGroups } from "../../kafka/protocol/messages/list-groups.ts";
import { offsetFetch } from "../../kafka/protocol/messages/offset-fetch.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { forEach } from "../../lib/async/for-each.ts";
import type { Long } from "../../lib/bytes/long.ts";
import { nameOf } from "./elections.ts";

/** Finds how far groups have read. Where no replica is left, only that tells how far a partition had come. */

/** A group may commit any number, but no partition has come this far. */
const PLAUSIBLE_OFFSET_MAX = 2 ** 50;
const WINDOW_BYTES = 1024 * 1024;
const GROUPS_AT_ONCE = 50;

export class HighestOffsets {
  /** By the partition's name. */
  readonly found: Record<string, number> = {};

  add(at: TopicPartition, offset: Long): void {
    const name = nameOf(at);
    if (offset > (this.found[name] ?? 0) && offset <= PLAUSIBLE_OFFSET_MAX) this.found[name] = Number(offset);
  }

  /** From a segment of `__consumer_offsets`, as far as it can be read. */
  async addSegment(disk: Disk, path: string): Promise<void> {
    const file = await disk.open(path, "read");
    try {
      await scanBatches(file, 0, file.sizeSync(), { bodies: "all", windowBytes: WINDOW_BYTES }, (buffer, at, size) => {
        const bytes = buffer.subarray(at, at + size);
        const { records } = readFetched({
          topic: GROUP_METADATA_TOPIC,
          partition: 0,
          bytes,
          from: 0,
          aborted: undefined,
        });
        for (const { key, value } of records) {
          const record = key === null ? undefined : decodeRecord(key, value);
          if (record?.kind === "offset" && record.value !== null) this.add(record, record.value.offset);
        }
      });
    } finally {
      await file.close();
    }
  }

  /** From the groups that a running broker coordinates, as far as it responds. */
  async addBroker(link: Link): Promise<void> {
    const listed = await responseOf(link.send(listGroups, 0, { statesFilter: [], typesFilter: [] }));
    await forEach(listed?.groups ?? [], GROUPS_AT_ONCE, async ({ groupId }) => {
      const response = await responseOf(link.send(offsetFetch, 2, { groupId, topics: null, groups: [] }));
      for (const { name: topic, partitions } of response?.topics ?? [])
        for (const one of partitions) this.add({ topic, partition: one.partitionIndex }, one.committedOffset);
    });
  }
}
