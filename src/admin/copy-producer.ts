import type { KafkaClient } from "../kafka/client/kafka-client.ts";
import { Producer } from "../kafka/client/producer.ts";

/** For a command that writes existing records again. It leaves their size limit to the topic. */
export function copyProducer(client: KafkaClient, timeoutMs: number): Producer {
  return new Producer(client, {
    acks: -1,
    codec: 0,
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
