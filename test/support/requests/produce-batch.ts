import type { BrokerConnection } from "../../../src/kafka/client/connection/broker-connection.ts";
import { produce } from "../../../src/kafka/protocol/messages/produce.ts";
import { Codec } from "../../../src/kafka/records/batch.ts";
import { buildBatch, type RecordToWrite } from "../../../src/kafka/records/build.ts";

/** The newest that Kafka 2.7.1 serves. */
const PRODUCE_VERSION = 8;

/** Sends one batch to partition 0 with acks=all, and returns the error code. */
export async function produceBatch(
  leader: BrokerConnection,
  topic: string,
  records: readonly RecordToWrite[],
  codec: keyof typeof Codec = "none",
): Promise<number> {
  const { responses } = await leader.send(produce, PRODUCE_VERSION, {
    transactionalId: null,
    acks: -1,
    timeoutMs: 30_000,
    topicData: [
      { name: topic, partitionData: [{ index: 0, records: [buildBatch(records, { codec: Codec[codec] })] }] },
    ],
  });
  return responses[0]?.partitionResponses[0]?.errorCode ?? -1;
}
