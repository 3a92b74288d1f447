import type { KafkaClient } from "../kafka/client/kafka-client.ts";
import { Producer } from "../kafka/client/producer/producer.ts";
import { Codec } from "../kafka/records/batch.ts";

/** For a command that writes existing records again. It leaves their size limit to the topic. */
export function copyProducer(client: KafkaClient, timeoutMs: number, codec: number = Codec.none): Producer {
  return new Producer(client, {
    acks: -1,
    codec,
    lingerMs: 5,
    batchBytes: 16 * 1024,
    bufferBytes: 8 * 1024 * 1024,
    recordBytesMax: 2 ** 30,
    retries: Infinity,
    giveUpAfterMs: timeoutMs,
    retryBackoffMs: 100,
    requestTimeoutMs: timeoutMs,
    metadataTimeoutMs: timeoutMs,
    metadataMaxAgeMs: 60_000,
    idempotent: true,
  });
}
