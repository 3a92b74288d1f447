import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { aclsThroughBrokers } from "../../src/admin/acls.ts";
import { ClusterAdmin } from "../../src/kafka/client/admin/cluster-admin.ts";
import { GroupAdmin } from "../../src/kafka/client/admin/group-admin.ts";
import { alterReassignments, listReassignments } from "../../src/kafka/client/admin/reassignments.ts";
import { brokerError, isControllerMoving } from "../../src/kafka/client/kafka-client.ts";
import { filterToFields } from "../../src/kafka/protocol/acl-fields.ts";
import type { Acl } from "../../src/kafka/protocol/acls.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { createTopics } from "../../src/kafka/protocol/messages/create-topics.ts";
import { describeAcls } from "../../src/kafka/protocol/messages/describe-acls.ts";
import { electLeaders } from "../../src/kafka/protocol/messages/elect-leaders.ts";
import { incrementalAlterConfigs } from "../../src/kafka/protocol/messages/incremental-alter-configs.ts";
import { metadata } from "../../src/kafka/protocol/messages/metadata.ts";
import { must } from "../../src/lib/assert.ts";
import { forEach } from "../../src/lib/async/for-each.ts";
import { BROKERS } from "../busy/scenario.ts";
import { BROKER_WITH_COMPACT_METRICS } from "./cluster.ts";
import { batches, type Operator } from "./operator.ts";
import { movedAway } from "./partitions.ts";

/** One row of the table. */
export interface Action {
  /** Names its saved cell and its profiles. */
  readonly id: string;
  readonly title: string;
  /** It is selected with the action before it, and runs only if that one has finished. */
  readonly isSecondHalf?: true;
  readonly isOursOnly?: true;
  /** Resolves when the cluster has settled. A scrape returns its bytes. */
  run(operator: Operator): Promise<number | void>;
}

export const ACTIONS: readonly Action[] = [
  { id: "create", title: "Create the topics", run: createAll },
  { id: "check", title: "Only check that all partitions are served", run: (operator) => operator.settle() },
  { id: "idle", title: "Idle for 5 s", run: () => sleep(5000) },
  { id: "one-topic", title: "Create, alter and delete one topic", run: oneTopic },
  { id: "ensure", title: "1,000 clients make sure that their topic exists", run: ensureTopics },
  { id: "metadata", title: "100 clients ask for all metadata", run: allMetadata },
  { id: "scrape", title: "Scrape a broker", isOursOnly: true, run: (operator) => scrape(operator, 1) },
  {
    id: "scrape-compact",
    title: "Scrape one with `odradek.metrics.compact`",
    isSecondHalf: true,
    isOursOnly: true,
    run: (operator) => scrape(operator, BROKER_WITH_COMPACT_METRICS),
  },
  { id: "move", title: "Move a tenth of the partitions, and back", run: moveTenth },
  { id: "acls", title: "Create an ACL for each topic", run: addAcls },
  { id: "delete-acls", title: "Delete the ACLs", isSecondHalf: true, run: removeAcls },
  { id: "groups", title: "Commit for a group for every tenth topic, and list the groups", run: commitAndList },
  { id: "shutdown", title: "Shut a broker down", run: (operator) => stop(operator, "plain", "SIGTERM") },
  { id: "start", title: "Start it", isSecondHalf: true, run: bringBack },
  { id: "kill-controller", title: "Kill the controller", run: (operator) => stop(operator, "controller", "SIGKILL") },
  { id: "return-controller", title: "Start it", isSecondHalf: true, run: bringBack },
  { id: "configs", title: "Alter the configs of all topics", run: alterAll },
  { id: "kill", title: "Kill a broker", run: (operator) => stop(operator, "plain", "SIGKILL") },
  { id: "return", title: "Start it, after those config changes", isSecondHalf: true, run: bringBack },
  { id: "delete", title: "Delete half of the topics", run: deleteHalf },
];

const TOPIC_RESOURCE = 2;
const SET_CONFIG = 0;
const PREFERRED_ELECTION = 0;
const RETENTION = { name: "retention.ms", value: "86400000" } as const;
/** Apache Kafka 2.7.1 at times never reports that a deletion is complete. */
const DELETION_MS_MAX = 60_000;
/** More connections at once would overflow a listener's backlog. */
const AT_ONCE = 32;

function expectCodes(what: string, codes: readonly number[], expected: readonly number[] = [ErrorCode.NONE]): void {
  const wrong = codes.find((code) => !expected.includes(code));
  if (wrong !== undefined) throw brokerError(`failed to ${what}`, wrong);
}

function everyTenth<T>(items: readonly T[]): T[] {
  return items.filter((_, index) => index % 10 === 0);
}

/** Returns the error codes. */
function requestTopics(
  { client, cluster, limitMs }: Operator,
  names: readonly string[],
  channel = "",
): Promise<number[]> {
  const { partitions: numPartitions, replicas: replicationFactor } = cluster.size;
  const topics = names.map((name) => ({ name, numPartitions, replicationFactor, assignments: [], configs: [] }));
  const request = { topics, timeoutMs: limitMs, validateOnly: false };
  return client.retry(
    { again: (codes) => codes.some(isControllerMoving), onAgain: () => client.forgetController() },
    async () => {
      const { response } = await client.send("controller", createTopics, () => request, { channel });
      return response.topics.map(({ errorCode }) => errorCode);
    },
  );
}

async function create(operator: Operator, names: readonly string[]): Promise<void> {
  // A request is repeated if the controller changes.
  const expected = [ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS];
  for (const batch of batches(names)) expectCodes("create a topic", await requestTopics(operator, batch), expected);
  await operator.settle(names);
}

async function alter({ client }: Operator, names: readonly string[]): Promise<void> {
  const configs = [{ ...RETENTION, configOperation: SET_CONFIG }];
  for (const batch of batches(names)) {
    const resources = batch.map((resourceName) => ({ resourceType: TOPIC_RESOURCE, resourceName, configs }));
    const { response } = await client.send("controller", incrementalAlterConfigs, () => ({
      resources,
      validateOnly: false,
    }));
    expectCodes(
      "alter a topic",
      response.responses.map(({ errorCode }) => errorCode),
    );
  }
}

async function remove(operator: Operator, names: readonly string[]): Promise<void> {
  const admin = new ClusterAdmin(operator.client, { timeoutMs: DELETION_MS_MAX });
  const expected = [ErrorCode.NONE, ErrorCode.REQUEST_TIMED_OUT, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION];
  for (const batch of batches(names))
    expectCodes(
      "delete a topic",
      Array.from((await admin.deleteTopics(batch)).values(), ({ code }) => code),
      expected,
    );
  await operator.untilTopics(names, ({ errorCode }) => errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
}

async function createAll(operator: Operator): Promise<void> {
  await create(operator, operator.topics);
  await operator.untilStored(operator.topics.length);
}

async function oneTopic(operator: Operator): Promise<void> {
  for (const step of [create, alter, remove]) await step(operator, ["single"]);
}

async function deleteHalf(operator: Operator): Promise<void> {
  const names = operator.topics.filter((_, index) => index % 2 === 0);
  await remove(operator, names);
  await operator.untilStored(operator.topics.length - names.length);
}

/** Opens all connections first, so that the requests arrive together. */
async function atOnce(
  { client }: Operator,
  count: number,
  brokers: readonly number[],
  request: (index: number, broker: number, channel: string) => Promise<void>,
): Promise<void> {
  const clients = Array.from({ length: count }, (_, index) => ({
    from: must(brokers[index % brokers.length], "a broker"),
    channel: `client-${index}`,
  }));
  await forEach(clients, AT_ONCE, async (options) => void (await client.metadata([], options)));
  await Promise.all(clients.map(({ from, channel }, index) => request(index, from, channel)));
}

async function ensureTopics(operator: Operator): Promise<void> {
  const { topics } = operator;
  await atOnce(operator, 1000, [await operator.controller()], async (index, _, channel) => {
    const codes = await requestTopics(operator, [must(topics[index % topics.length], "a topic")], channel);
    expectCodes("find an existing topic", codes, [ErrorCode.TOPIC_ALREADY_EXISTS]);
  });
}

async function allMetadata(operator: Operator): Promise<void> {
  const request = {
    topics: null,
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  };
  await atOnce(operator, 100, BROKERS, async (_, broker, channel) => {
    const { response } = await operator.client.send(broker, metadata, () => request, { channel });
    if (response.topics.length < operator.topics.length)
      throw new Error(`Broker ${broker} lists only ${response.topics.length} topics`);
  });
}

async function alterAll(operator: Operator): Promise<void> {
  await alter(operator, operator.topics);
  // Apache Kafka describes a topic from ZooKeeper, but a broker from memory. Changes are applied in order, so a last
  // change to the brokers shows when they have applied those to the topics.
  const admin = new ClusterAdmin(operator.client);
  const last = { kind: "set", name: "max.connections", value: "1000000" } as const;
  expectCodes("alter the brokers", [(await admin.alterConfigs({ type: "broker", name: "" }, [last])).code]);
  await operator.untilEachBroker(async (broker) => {
    const [result] = await admin.describeConfigs([{ type: "broker", name: String(broker) }], {
      synonyms: false,
      keys: [last.name],
    });
    return result?.entries[0]?.value === last.value;
  });
}

async function moveTenth(operator: Operator): Promise<void> {
  const { client, limitMs } = operator;
  const names = everyTenth(operator.topics);
  const { topics } = await client.metadata(names);
  const home = new Map(topics.map(({ name, partitions }) => [name, partitions]));
  for (const place of [movedAway, (replicas: readonly number[]): readonly number[] => replicas]) {
    const targets = new Map(
      names.flatMap((topic) =>
        must(home.get(topic), `the partitions of ${topic}`).map(({ partitionIndex: partition, replicaNodes }) => [
          `${topic}-${partition}`,
          { topic, partition, replicas: place(replicaNodes) },
        ]),
      ),
    );
    const failures = await alterReassignments(client, [...targets.values()], limitMs);
    expectCodes(
      "move a partition",
      failures.map(({ code }) => code),
    );
    await operator.settle(names, ({ name, partitions }) =>
      partitions.every(({ partitionIndex, replicaNodes }) =>
        isDeepStrictEqual(replicaNodes, targets.get(`${name}-${partitionIndex}`)?.replicas),
      ),
    );
    await operator.until(async () => (await listReassignments(client, limitMs)).length === 0);
  }
  await operator.untilStored(operator.topics.length);
}

function aclOf(name: string): Acl {
  const entry = { principal: `User:owner-of-${name}`, host: "*", operation: "All", permission: "Allow" } as const;
  return { resourceType: "Topic", name, patternType: "Literal", ...entry };
}

async function addAcls(operator: Operator): Promise<void> {
  for (const batch of batches(operator.topics)) await aclsThroughBrokers(operator.client).add(batch.map(aclOf));
  await untilAcls(operator, 1);
}

async function removeAcls(operator: Operator): Promise<void> {
  for (const batch of batches(operator.topics)) await aclsThroughBrokers(operator.client).remove(batch.map(aclOf));
  await untilAcls(operator, 0);
}

/** Polls the last topic's ACL, and only then lists them all. */
async function untilAcls(operator: Operator, perTopic: number): Promise<void> {
  const { client, topics } = operator;
  const last = filterToFields(aclOf(must(topics.at(-1), "a topic")));
  const all = { ...last, resourceNameFilter: null, principalFilter: null };
  await operator.untilEachBroker(async (broker) => {
    const count = async (filter: typeof last): Promise<number> => {
      const { response } = await client.send(broker, describeAcls, () => filter);
      expectCodes("list ACLs", [response.errorCode]);
      return response.resources.length;
    };
    return (await count(last)) === perTopic && (await count(all)) === perTopic * topics.length;
  });
}

async function commitAndList(operator: Operator): Promise<void> {
  const admin = new GroupAdmin(operator.client);
  const names = everyTenth(operator.topics);
  await forEach(names, AT_ONCE, async (topic) => {
    const offsets = Array.from({ length: operator.cluster.size.partitions }, (_, partition) => ({
      topic,
      partition,
      offset: 0,
    }));
    expectCodes("commit an offset", await admin.resetOffsets(`readers-of-${topic}`, offsets));
  });
  await operator.until(async () => (await admin.list()).length === names.length);
}

async function scrape({ cluster }: Operator, broker: number): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${cluster.metricsPorts[broker - 1]}/metrics`, {
    headers: { "accept-encoding": "identity" },
  });
  if (!response.ok) throw new Error(`Broker ${broker} answers a scrape with status ${response.status}`);
  return (await response.arrayBuffer()).byteLength;
}

async function stop(operator: Operator, victim: "plain" | "controller", signal: "SIGTERM" | "SIGKILL"): Promise<void> {
  const controller = await operator.controller();
  const plain = must(
    BROKERS.find((id) => id !== controller),
    "another broker",
  );
  await operator.cluster.stop(victim === "controller" ? controller : plain, signal);
  await operator.settle();
}

/** Also moves its leaderships back, so that the next fault finds the cluster as the last one did. */
export async function bringBack(operator: Operator): Promise<void> {
  const { client, cluster, limitMs } = operator;
  cluster.startBrokers();
  await operator.settle();
  const request = { electionType: PREFERRED_ELECTION, topicPartitions: null, timeoutMs: limitMs };
  await operator.until(async () => {
    client.forgetController();
    const { response } = await client.send("controller", electLeaders, () => request);
    const results = [response, ...response.replicaElectionResults.flatMap(({ partitionResult }) => partitionResult)];
    return results.every(
      ({ errorCode }) => errorCode === ErrorCode.NONE || errorCode === ErrorCode.ELECTION_NOT_NEEDED,
    );
  });
  await operator.settle(operator.topics, ({ partitions }) =>
    partitions.every(({ leaderId, replicaNodes }) => leaderId === replicaNodes[0]),
  );
}
