const { Kafka, logLevel, Partitioners } = require("kafkajs");

/** The code under test: publishes an order, keyed by its customer. */
async function placeOrder(brokers, order) {
  const producer = new Kafka({ brokers, logLevel: logLevel.NOTHING }).producer({
    createPartitioner: Partitioners.DefaultPartitioner,
    retry: { initialRetryTime: 20 },
  });
  await producer.connect();
  try {
    await producer.send({ topic: "orders", messages: [{ key: order.customer, value: JSON.stringify(order) }] });
  } finally {
    await producer.disconnect();
  }
}

module.exports = { placeOrder };
