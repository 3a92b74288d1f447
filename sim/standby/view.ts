import type { Admin } from "../../src/admin/admin.ts";
import { partitionName } from "../../src/admin/partitions.ts";
import { readBounds } from "../../src/disaster-recovery/backup/cluster-reads.ts";
import { fetchPartition } from "../../src/kafka/client/fetch/fetch-partition.ts";
import { readFetched, type ConsumedRecord } from "../../src/kafka/client/fetch/fetched-batches.ts";
import { brokerError } from "../../src/kafka/client/kafka-client.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../src/kafka/protocol/topic-partition.ts";
import { must } from "../../src/lib/assert.ts";
import { pushAll } from "../../src/lib/collections/lists.ts";
import { committedOffsets } from "../../src/disaster-recovery/restore/survey/group-requests.ts";
import { COPIERS_GROUP } from "../kafka/transaction-workload.ts";
import { QUEUE } from "./applications.ts";

export interface LogView extends TopicPartition {
  readonly start: number;
  readonly end: number;
  readonly records: readonly ConsumedRecord[];
}

/** What the tools see of a cluster, by partition name. */
export interface View {
  readonly logs: ReadonlyMap<string, LogView>;
  readonly copiers: ReadonlyMap<string, number>;
  readonly queue: ReadonlyMap<string, number>;
}

/** The topics whose names begin like this belong to other teams. */
export const NEIGHBOUR = "neighbour";

/** Leaves out the neighbours. Rejects with an operational error if a part is unavailable. */
export async function readView(admin: Admin): Promise<View> {
  const logs = new Map<string, LogView>();
  const topics = await admin.cluster.topics({ internal: false });
  for (const { name: topic, partitions } of topics.filter(({ name }) => !name.startsWith(NEIGHBOUR)))
    for (const { index: partition } of partitions)
      logs.set(partitionName({ topic, partition }), await readLog(admin, { topic, partition }));
  const positions = async (group: Parameters<typeof committedOffsets>[1]): Promise<Map<string, number>> =>
    new Map(
      (await committedOffsets(admin, group))
        .filter(({ topic }) => topic !== NEIGHBOUR)
        .map((one) => [partitionName(one), Number(one.offset)]),
    );
  return {
    logs,
    copiers: await positions({ group: COPIERS_GROUP }),
    queue: await positions({ group: QUEUE, share: true }),
  };
}

export async function readLog(admin: Admin, at: TopicPartition): Promise<LogView> {
  const { code, start, end } = must((await readBounds(admin, [at], { readCommitted: true }))[0], "bounds");
  if (code !== ErrorCode.NONE) throw brokerError(`failed to locate ${partitionName(at)}`, code);
  const records: ConsumedRecord[] = [];
  for (let from = start; from < end;) {
    const query = { ...at, offset: from, bytesMax: 1 << 20, readCommitted: true, channel: "check" };
    const { bytes = Buffer.alloc(0), aborted } = await fetchPartition(admin.client, query);
    const read = readFetched({ ...at, bytes, from, aborted });
    if (read.next === from)
      throw brokerError(`a consumer of ${partitionName(at)} is stuck at ${from}`, ErrorCode.OFFSET_NOT_AVAILABLE);
    pushAll(records, read.records);
    from = read.next;
  }
  return { ...at, start, end, records };
}
