import { randomUUID } from "node:crypto";
import type { StateKind } from "../../src/host/state-limits.ts";
import type { BrokerConnection } from "../../src/kafka/client/connection/broker-connection.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { buildBatch } from "../../src/kafka/records/build.ts";
import type { ZooKeeperClient } from "../../src/zookeeper/client/client.ts";

export const CLIENTS_AT_ONCE = 20;
export const TOPIC = "events";
export const PARTITIONS = Array.from({ length: 50 }, (_, index) => index);

export interface Clients {
  readonly kafka: BrokerConnection;
  readonly zookeeper: ZooKeeperClient;
  /** The connection stays open until the end of the row. */
  readonly connect: () => Promise<BrokerConnection>;
  readonly openSession: () => ZooKeeperClient;
}

export interface Growth {
  readonly name: string;
  readonly kind: StateKind;
  /** The entries that one call of `add` makes, if not one. */
  readonly entries?: number;
  /** How many calls of `add` show what an entry costs. */
  readonly sample: number;
  /** Apache's default limit, or 0 if Kafka 2.7.1 has no such state. */
  readonly apacheMax?: number;
  /** Does what one careless client does. Resolves with false if it is refused. */
  add(clients: Clients): Promise<boolean>;
}

export const isInZooKeeper = ({ kind }: Growth): boolean => kind === "znodes" || kind === "watches";

const newName = (): string => `job-${randomUUID()}`;
const WATCHED = Array.from({ length: 2000 }, () => `/${newName()}`);

export function initProducer(kafka: BrokerConnection, transactionalId: string | null) {
  return kafka.send(apis.initProducerId, 4, { transactionalId, transactionTimeoutMs: 900_000 });
}

export async function produce(kafka: BrokerConnection, producerId: number, baseSequence: number): Promise<boolean> {
  const records = [
    buildBatch([{ key: null, value: null, timestamp: Date.now() }], { producerId, producerEpoch: 0, baseSequence }),
  ];
  const topicData = [{ name: TOPIC, partitionData: PARTITIONS.map((index) => ({ index, records })) }];
  const { responses } = await kafka.send(apis.produce, 8, {
    transactionalId: null,
    acks: -1,
    timeoutMs: 30_000,
    topicData,
  });
  return responses[0]?.partitionResponses.every(({ errorCode }) => errorCode === 0) === true;
}

export async function commit(kafka: BrokerConnection, groupId: string, indexes = [0]): Promise<boolean> {
  const partitions = indexes.map((partitionIndex) => ({ partitionIndex, committedOffset: 1, committedMetadata: "" }));
  const { topics } = await kafka.send(apis.offsetCommit, 8, { groupId, topics: [{ name: TOPIC, partitions }] });
  return topics[0]?.partitions[0]?.errorCode === 0;
}

export async function createTopic(kafka: BrokerConnection, name: string, numPartitions: number): Promise<boolean> {
  const topics = [{ name, numPartitions, replicationFactor: 1, assignments: [], configs: [] }];
  return (
    (await kafka.send(apis.createTopics, 4, { topics, timeoutMs: 60_000, validateOnly: false })).topics[0]
      ?.errorCode === 0
  );
}

async function runProducer(kafka: BrokerConnection, batches: number): Promise<boolean> {
  const { errorCode, producerId } = await initProducer(kafka, null);
  let isAccepted = errorCode === 0;
  for (let sequence = 0; isAccepted && sequence < batches; sequence++)
    isAccepted = await produce(kafka, producerId, sequence);
  return isAccepted;
}

async function heartbeat(kafka: BrokerConnection, groupId: string, memberEpoch: number): Promise<boolean> {
  const request = {
    groupId,
    memberId: groupId,
    memberEpoch,
    rebalanceTimeoutMs: 60_000,
    subscribedTopicNames: [TOPIC],
    topicPartitions: [],
  };
  return (await kafka.send(apis.consumerGroupHeartbeat, 1, request)).errorCode === 0;
}

export const GROWTHS: readonly Growth[] = [
  {
    name: "open transaction",
    sample: 2000,
    kind: "open_transactions",
    async add({ kafka }) {
      const id = newName();
      const { producerId, producerEpoch } = await initProducer(kafka, id);
      const { resultsByTopicV3AndBelow } = await kafka.send(apis.addPartitionsToTxn, 2, {
        transactions: [],
        v3AndBelowTransactionalId: id,
        v3AndBelowProducerId: producerId,
        v3AndBelowProducerEpoch: producerEpoch,
        v3AndBelowTopics: [{ name: TOPIC, partitions: PARTITIONS }],
      });
      return resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode === 0;
    },
  },
  {
    name: "transactional id",
    sample: 7000,
    kind: "transactional_ids",
    add: async ({ kafka }) => (await initProducer(kafka, newName())).errorCode === 0,
  },
  {
    name: "producer entry, one batch",
    sample: 600,
    kind: "producers",
    entries: PARTITIONS.length,
    add: ({ kafka }) => runProducer(kafka, 1),
  },
  {
    name: "producer entry, five batches",
    sample: 600,
    kind: "producers",
    entries: PARTITIONS.length,
    add: ({ kafka }) => runProducer(kafka, 5),
  },
  {
    name: "classic member",
    sample: 2000,
    kind: "group_members",
    async add({ kafka }) {
      const groupId = newName();
      const protocols = [{ name: "range", metadata: Buffer.alloc(30) }];
      const { errorCode, memberId, generationId } = await kafka.send(apis.joinGroup, 0, {
        groupId,
        memberId: "",
        sessionTimeoutMs: 900_000,
        protocolType: "consumer",
        protocols,
      });
      const assignments = [{ memberId, assignment: Buffer.alloc(220) }];
      if (errorCode === 0) await kafka.send(apis.syncGroup, 0, { groupId, memberId, generationId, assignments });
      return errorCode === 0;
    },
  },
  {
    name: "consumer protocol member",
    sample: 2000,
    apacheMax: 0,
    kind: "group_members",
    add: ({ kafka }) => heartbeat(kafka, newName(), 0),
  },
  { name: "empty group", sample: 7000, kind: "groups", add: ({ kafka }) => commit(kafka, newName()) },
  {
    name: "empty consumer protocol group",
    sample: 2000,
    apacheMax: 0,
    kind: "groups",
    async add({ kafka }) {
      const id = newName();
      return (await heartbeat(kafka, id, 0)) && (await heartbeat(kafka, id, -1)) && commit(kafka, id);
    },
  },
  {
    name: "offset",
    sample: 1000,
    kind: "groups",
    entries: PARTITIONS.length,
    add: ({ kafka }) => commit(kafka, newName(), PARTITIONS),
  },
  {
    name: "partition",
    sample: 100,
    kind: "partitions",
    entries: 10,
    add: ({ kafka }) => createTopic(kafka, newName(), 10),
  },
  {
    name: "fetch session",
    sample: 500,
    apacheMax: 1000,
    kind: "fetch_sessions",
    async add({ kafka }) {
      const partitions = PARTITIONS.map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1 }));
      const request = { maxWaitMs: 0, minBytes: 0, topics: [{ topic: TOPIC, partitions }], forgottenTopicsData: [] };
      const { sessionId } = await kafka.send(apis.fetch, 11, { ...request, sessionEpoch: 0 });
      await kafka.send(apis.fetch, 11, { ...request, sessionId, sessionEpoch: 1 });
      return sessionId !== 0;
    },
  },
  {
    name: "connection",
    sample: 1500,
    kind: "connections",
    async add({ connect }) {
      await (await connect()).send(apis.heartbeat, 0, { groupId: "", memberId: "", generationId: 0 });
      return true;
    },
  },
  {
    name: "ACL",
    sample: 40,
    kind: "acls",
    entries: 250,
    async add({ kafka }) {
      const grant = { resourceType: 2, host: "*", operation: 3, permissionType: 3 };
      const creations = Array.from({ length: 25 }, newName).flatMap((resourceName) =>
        Array.from({ length: 10 }, () => ({ ...grant, resourceName, principal: `User:${newName()}` })),
      );
      return (await kafka.send(apis.createAcls, 2, { creations })).results[0]?.errorCode === 0;
    },
  },
  {
    name: "watch",
    sample: 80,
    kind: "watches",
    entries: WATCHED.length,
    async add({ zookeeper, openSession }) {
      if (!(await zookeeper.getData(WATCHED.at(-1) ?? "")).ok)
        await Promise.all(WATCHED.map((path) => zookeeper.create(path, null)));
      const session = openSession();
      return (await Promise.all(WATCHED.map((path) => session.getData(path, () => undefined)))).every(({ ok }) => ok);
    },
  },
  {
    name: "znode",
    sample: 40000,
    kind: "znodes",
    add: async ({ zookeeper }) => (await zookeeper.create(`/${newName()}`, Buffer.alloc(100))).ok,
  },
];
