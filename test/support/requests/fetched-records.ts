import { fetch } from "../../../src/kafka/protocol/messages/fetch.ts";
import { batchMagic, wholeBatchSize } from "../../../src/kafka/records/batch.ts";
import { RecordReader } from "../../../src/kafka/records/record-reader.ts";
import type { ClusterBroker, KafkaCluster } from "../clusters/kafka-cluster.ts";

export interface FetchedRecords {
  /** `offset key value`, for each record. */
  readonly lines: readonly string[];
  readonly magics: ReadonlySet<number>;
}

const BATCH_BYTES_MAX = 1_048_576;

/** Reads partition 0 from an offset to its end with this Fetch version. Versions below 13 use topic names. */
export async function fetchAll(
  cluster: KafkaCluster,
  broker: ClusterBroker,
  {
    topic,
    version,
    from,
    to,
    bytes: partitionMaxBytes = 20_000,
  }: { topic: string; version: number; from: number; to: number; bytes?: number },
): Promise<FetchedRecords> {
  const connection = await cluster.connect(broker);
  const reader = new RecordReader();
  const lines: string[] = [];
  const magics = new Set<number>();
  try {
    for (let next = from; next < to;) {
      const partition = { partition: 0, fetchOffset: next, partitionMaxBytes };
      const response = await connection.send(fetch, version, {
        maxWaitMs: 100,
        minBytes: 1,
        topics: [{ topic, partitions: [partition] }],
        forgottenTopicsData: [],
      });
      const answer = response.responses[0]?.partitions[0];
      if (answer === undefined || answer.errorCode !== 0)
        throw new Error(`Fetch ${version} of ${topic} from ${next}: error ${answer?.errorCode ?? response.errorCode}`);
      const bytes = Buffer.concat(answer.records ?? []);
      const before = next;
      for (
        let at = 0, size = wholeBatchSize(bytes, at, bytes.length);
        size > 0;
        at += size, size = wholeBatchSize(bytes, at, bytes.length)
      ) {
        magics.add(batchMagic(bytes, at));
        reader.open(bytes, at, size, BATCH_BYTES_MAX);
        while (reader.next()) {
          // A fetch returns whole batches, so skip the records before the requested offset.
          if (reader.offset < next) continue;
          lines.push(`${reader.offset} ${reader.key()?.toString() ?? ""} ${reader.value()?.toString() ?? ""}`);
          next = reader.offset + 1;
        }
        if (reader.problem !== undefined)
          throw new Error(`Fetch ${version} of ${topic} from ${next}: ${reader.problem.message}`);
      }
      if (next === before)
        throw new Error(`Fetch ${version} of ${topic} gives nothing from ${next} on, in ${bytes.length} bytes`);
    }
  } finally {
    connection.close();
  }
  return { lines, magics };
}
