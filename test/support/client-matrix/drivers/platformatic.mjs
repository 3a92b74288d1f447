// The client matrix's driver for @platformatic/kafka.
// Usage: platformatic.mjs <create|produce|consume|committed|administer> <options as JSON>
// `produce` reads one {"key", "value"} JSON object per line. `consume` prints one JSON object per event
// until SIGTERM. `administer` sets a group's offsets, lists, describes and deletes the group, and prints
// the results.
import { text } from "node:stream/consumers";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { CACHE } from "../../harness/cache.ts";

const installed = createRequire(resolve(CACHE, "platformatic/package.json")).resolve("@platformatic/kafka");
const { Admin, Consumer, NetworkError, ProduceAcks, Producer, stringDeserializers, stringSerializers } = await import(
  installed
);

const [command, json] = process.argv.slice(2);
const options = JSON.parse(json);
// Retries must outlast the 6 s that it takes to detect a dead leader.
const client = {
  clientId: "platformatic",
  bootstrapBrokers: options.bootstrap.split(","),
  retries: 100,
  retryDelay: 250,
};

function tell(event, fields) {
  console.log(JSON.stringify({ event, ...fields }));
}

async function withAdmin(use) {
  const admin = new Admin(client);
  await use(admin);
  await admin.close();
}

// The client acknowledges a revocation at once, but still delivers what a pending fetch returns. Until that fetch ends,
// the partition has two readers.
function trackFetches(consumer) {
  const pending = new Set();
  const fetch = consumer.fetch.bind(consumer);
  consumer.fetch = (request, callback) => {
    pending.add(request);
    fetch(request, (...result) => {
      pending.delete(request);
      callback(...result);
    });
  };
  return () =>
    [...pending].flatMap(({ topics }) =>
      topics.flatMap(({ partitions }) => partitions.map(({ partition }) => partition)),
    );
}

// When a leader dies, the client retries the pending fetch on the new leader, and also starts another fetch there. It would
// deliver the records of both, with Apache's brokers too. So drop a response for an offset that the stream has left.
function dropStaleResponses(consumer, stream) {
  const fetch = consumer.fetch.bind(consumer);
  consumer.fetch = (request, callback) =>
    fetch(request, (error, response) => {
      const stale = request.topics
        .flatMap(({ partitions }) => partitions)
        .filter(
          ({ partition, fetchOffset }) => fetchOffset !== stream.offsetsToFetch.get(`${options.topic}:${partition}`),
        )
        .map(({ partition }) => partition);
      for (const topic of response?.responses ?? [])
        topic.partitions = topic.partitions.filter(({ partitionIndex }) => !stale.includes(partitionIndex));
      callback(error, response);
    });
}

// The client keeps a coordinator that has crashed and left the metadata, until that broker returns. An ordinary network error
// makes it look for the new one. docs/operate/troubleshooting.md gives users the same workaround.
function forgetMissingCoordinator(consumer) {
  const get = consumer.connections.get.bind(consumer.connections);
  consumer.connections.get = (broker, callback) => {
    if (broker !== undefined) return get(broker, callback);
    consumer.clearMetadata();
    callback(new NetworkError("The broker has left the cluster.", { canRetry: true }));
  };
}

const commands = {
  create: () =>
    withAdmin((admin) =>
      admin.createTopics({ topics: [options.topic], partitions: options.partitions, replicas: options.replicas }),
    ),

  async produce() {
    const messages = (await text(process.stdin))
      .trimEnd()
      .split("\n")
      .map((line) => ({ topic: options.topic, ...JSON.parse(line) }));
    const producer = new Producer({ ...client, serializers: stringSerializers });
    await producer.send({ messages, acks: ProduceAcks.ALL, compression: options.codec });
    await producer.close();
  },

  async consume() {
    const consumer = new Consumer({
      ...client,
      groupId: options.group,
      deserializers: stringDeserializers,
      ...(options.consumerProtocol
        ? { groupProtocol: "consumer" }
        : { sessionTimeout: 6000, rebalanceTimeout: 10_000, heartbeatInterval: 500 }),
      maxWaitTime: 300,
    });
    if (!options.expectsNoCrash) forgetMissingCoordinator(consumer);
    let assigned = [];
    consumer.on("consumer:group:rebalance", () => tell("revoked", { partitions: assigned.splice(0) }));
    consumer.on("consumer:group:join", ({ assignments }) => {
      assigned = assignments?.find(({ topic }) => topic === options.topic)?.partitions ?? [];
      tell("assigned", { partitions: assigned });
    });
    // With the consumer protocol, it has no event for a change of the assignment.
    if (options.consumerProtocol) {
      const fetching = trackFetches(consumer);
      consumer.on("consumer:heartbeat:end", () =>
        tell("assigned", {
          partitions: [...new Set([...(consumer.assignments?.[0]?.partitions ?? []), ...fetching()])],
        }),
      );
    }
    const stream = await consumer.consume({
      topics: [options.topic],
      mode: "committed",
      fallbackMode: "earliest",
      autocommit: 200,
    });
    dropStaleResponses(consumer, stream);
    stream.on("autocommit", (error, offsets) => {
      if (error) tell("error", { message: String(error) });
      // This client takes the last consumed offset, and adds one when it commits.
      else
        tell("committed", {
          offsets: Object.fromEntries((offsets ?? []).map(({ partition, offset }) => [partition, Number(offset)])),
        });
    });
    stream.on("error", (error) => tell("error", { message: String(error) }));
    stream.on("data", ({ partition, offset, key, value }) =>
      tell("record", { partition, offset: Number(offset), key: key ?? null, value }),
    );
    process.once("SIGTERM", () => void consumer.close(true).then(() => process.exit(0)));
  },

  committed: () =>
    withAdmin(async (admin) => {
      const [group] = await admin.listConsumerGroupOffsets({ groups: [options.group] });
      const stored = group.topics.find(({ name }) => name === options.topic)?.partitions ?? [];
      console.log(
        JSON.stringify(
          Object.fromEntries(
            stored.map(({ partitionIndex, committedOffset }) => [partitionIndex, Number(committedOffset)]),
          ),
        ),
      );
    }),

  administer: () =>
    withAdmin(async (admin) => {
      const { groupId, topic } = options;
      const listed = async () => (await admin.listGroups()).has(groupId);
      await admin.alterConsumerGroupOffsets({
        groupId,
        topics: [
          {
            name: topic,
            partitionOffsets: [
              { partition: 0, offset: 5n },
              { partition: 1, offset: 7n },
              { partition: 2, offset: 9n },
            ],
          },
        ],
      });
      await admin.deleteConsumerGroupOffsets({ groupId, topics: [{ name: topic, partitionIndexes: [2] }] });
      const before = await listed();
      const groups = await admin.describeGroups({ groups: [groupId], includeAuthorizedOperations: true });
      await admin.deleteGroups({ groups: [groupId] });
      console.log(JSON.stringify({ listed: before, state: groups.get(groupId).state, listedStill: await listed() }));
    }),
};

await commands[command]();
