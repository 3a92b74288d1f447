import { Kafka, logLevel, Partitioners } from "kafkajs";

const GROUP = "shouters";

/**
 * Copies "words" to "shouts" in upper case. Each result and the offset of its input are committed in one transaction.
 * `crashed` resolves with the error that ends the processor.
 */
export async function startProcessor(brokers) {
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { initialRetryTime: 50, retries: 10 } });
  // A new producer with the same transactional id aborts the transaction that its predecessor left open.
  const producer = kafka.producer({
    transactionalId: "shouter",
    maxInFlightRequests: 1,
    createPartitioner: Partitioners.DefaultPartitioner,
  });
  const consumer = kafka.consumer({
    groupId: GROUP,
    maxWaitTimeInMs: 100,
    retry: { restartOnFailure: async () => false },
  });
  const crashed = new Promise((resolve) => consumer.on(consumer.events.CRASH, ({ payload }) => resolve(payload.error)));
  await producer.connect();
  await consumer.subscribe({ topic: "words", fromBeginning: true });
  await consumer.run({
    autoCommit: false,
    eachMessage: async ({ topic, partition, message }) => {
      const transaction = await producer.transaction();
      await transaction.send({ topic: "shouts", messages: [{ value: message.value.toString().toUpperCase() }] });
      const offset = String(Number(message.offset) + 1);
      await transaction.sendOffsets({
        consumerGroupId: GROUP,
        topics: [{ topic, partitions: [{ partition, offset }] }],
      });
      await transaction.commit();
    },
  });
  const stop = async () => {
    await consumer.disconnect();
    await producer.disconnect();
  };
  return { crashed, stop };
}
