import type { Decoded } from "../../codec/schema.ts";
import type { Random } from "../../host/random.ts";
import { repeated } from "../../lib/repeated.ts";
import { runSteps, type Steps } from "../../lib/async/steps.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import type { createTopicsRequest } from "../protocol/messages/create-topics.ts";
import { topicNameProblem } from "../protocol/topic-name.ts";
import { encodeConfig, type EntityConfig } from "../znodes/config.ts";
import { paths } from "../znodes/paths.ts";
import { sendOne, create, setData, unexpected, ZkCode, type Step, type ZkRequest } from "../znodes/requests.ts";
import { assign, encodeTopic, type TopicZnode } from "../znodes/topic.ts";
import { placeReplicas, type Candidate, type RackRule } from "./assignment.ts";
import { placeDefaultReplicas } from "./default-replicas.ts";
import { namesInEither, TopicMap, type TopicNames } from "./topic-names.ts";

export type CreatableTopic = Decoded<typeof createTopicsRequest>["topics"][number];

export interface TopicRules extends RackRule {
  /** Live brokers, by ascending id. */
  readonly brokers: readonly Candidate[];
  /** All topics in the cluster, including those being deleted. */
  readonly topics: TopicNames;
  /** num.partitions and default.replication.factor, for a -1 in the request. */
  readonly numPartitions: number;
  readonly replicationFactor: number;
  /** If this is given, `replicationFactor` is only a minimum, and a -1 follows the cluster's size. See `ClusterBrokers`. */
  readonly absent?: readonly Candidate[] | undefined;
  readonly validateOnly: boolean;
  readonly random: Pick<Random, "below">;
  mayCreate(topic: string): boolean;
  /** Validates a topic's config and returns the problem, if any. */
  problemOf(config: EntityConfig, topic: string): string | undefined;
}

export type TopicPlan =
  | { readonly kind: "refused"; readonly name: string; readonly errorCode: ErrorCode; readonly message: string }
  | {
      readonly kind: "create";
      readonly name: string;
      readonly config: EntityConfig;
      /** By partition. */ readonly replicas: readonly (readonly number[])[];
    };

/** As numPartitions or replicationFactor: use the broker's default or the explicit assignment. */
const unset = -1;

/** Limit for a topic's znode: jute.maxbuffer is 1 MiB, and ZooKeeper disconnects a client that sends more. */
export const topicBytesMax = 1_000_000;
/** More partitions than this cannot fit, even with the shortest encoding. */
export const partitionsMax = topicBytesMax / '"0":[1],'.length;
/** The topic's znode and its config are written in one request. */
const topicAndConfigBytesMax = 1_040_000;

/** A few bytes of a request can ask for any number of partitions, and each must be placed. */
export const NEW_PARTITIONS_MAX = 250_000;
export const tooManyPartitions = `the topics of one request may have ${NEW_PARTITIONS_MAX} partitions in all; split the request`;

/**
 * Validates each topic of a CreateTopics request and assigns its replicas, in request order. The first failed check
 * determines the error: duplicate name, authorization, existence, null config value, counts together with an
 * assignment, counts, name, collision, assignment, config.
 * Source: KafkaApis.scala (handleCreateTopicsRequest), AdminManager.scala, AdminZkClient.scala.
 */
export function planTopics(requested: readonly CreatableTopic[], rules: TopicRules): TopicPlan[] {
  const twice = repeated(requested.map(({ name }) => name));
  return runSteps(planTopicsInSteps(requested, rules, ({ name }) => twice.has(name)));
}

export function* planTopicsInSteps(
  requested: readonly CreatableTopic[],
  rules: TopicRules,
  isRepeated: (topic: CreatableTopic) => boolean,
): Steps<TopicPlan[]> {
  const added = new TopicMap<true>();
  const topics = namesInEither(rules.topics, added);
  const plans: TopicPlan[] = [];
  const budget = { partitions: NEW_PARTITIONS_MAX };
  for (const topic of requested) {
    const before = budget.partitions;
    const plan = isRepeated(topic)
      ? reject(topic, ErrorCode.INVALID_REQUEST, "the request names the topic more than once")
      : planTopic(topic, topics, rules, budget);
    // Topics in one request must not collide with each other either, unless they are only validated.
    if (plan.kind === "create" && !rules.validateOnly) added.set(topic.name, true);
    plans.push(plan);
    yield 5 + topic.configs.length + before - budget.partitions;
  }
  return plans;
}

/**
 * Writes the topic and its config atomically; the controller does the rest. Returns TOPIC_ALREADY_EXISTS if another
 * request won the race, whose config is then kept.
 */
export function* createTopic(plan: TopicPlan & { kind: "create" }): Step<ErrorCode> {
  const topic = create(paths.topic(plan.name), encodeTopic(znodeOf(plan.replicas)));
  const configPath = paths.config("topics", plan.name);
  const data = encodeConfig(plan.config);
  for (let write = create(configPath, data); ;) {
    const request: ZkRequest = { op: "multi", ops: [topic, write] };
    const reply = yield* sendOne(request);
    if (reply.code === ZkCode.OK) return ErrorCode.NONE;
    const [created, written] = reply.results;
    if (created?.code === ZkCode.NODE_EXISTS) return ErrorCode.TOPIC_ALREADY_EXISTS;
    // A config znode may be left over from a topic that was never created, and may be removed concurrently.
    if (write.op === "create" && written?.code === ZkCode.NODE_EXISTS) write = setData(configPath, data);
    else if (write.op === "setData" && written?.code === ZkCode.NO_NODE) write = create(configPath, data);
    else throw unexpected(request, reply);
  }
}

function planTopic(
  topic: CreatableTopic,
  topics: TopicNames,
  rules: TopicRules,
  budget: { partitions: number },
): TopicPlan {
  if (!rules.mayCreate(topic.name))
    return reject(topic, ErrorCode.TOPIC_AUTHORIZATION_FAILED, "not authorized to create the topic");
  if (topics.has(topic.name)) return reject(topic, ErrorCode.TOPIC_ALREADY_EXISTS, `topic ${topic.name} exists`);
  const nulls = topic.configs.filter((config) => config.value === null).map((config) => config.name);
  if (nulls.length > 0) return reject(topic, ErrorCode.INVALID_REQUEST, `configs without a value: ${nulls.join(", ")}`);
  const manual = topic.assignments.length > 0;
  if (manual && (topic.numPartitions !== unset || topic.replicationFactor !== unset)) {
    return reject(
      topic,
      ErrorCode.INVALID_REQUEST,
      "a replica assignment can't be combined with a partition count or replication factor",
    );
  }
  const counted = topic.numPartitions === unset ? rules.numPartitions : topic.numPartitions;
  const partitions = manual ? topic.assignments.length : counted;
  if (partitions > partitionsMax) return reject(topic, ErrorCode.INVALID_PARTITIONS, tooLarge);
  if (partitions > budget.partitions) return reject(topic, ErrorCode.POLICY_VIOLATION, tooManyPartitions);
  budget.partitions -= Math.max(partitions, 0);
  let replicas: readonly (readonly number[])[] = [];
  if (!manual) {
    const placed = place(partitions, topic.replicationFactor, rules);
    if ("failure" in placed) return reject(topic, placementErrors[placed.failure.reason], placed.failure.message);
    replicas = placed.replicas;
  }
  const nameProblem = topicNameProblem(topic.name);
  if (nameProblem !== undefined) return reject(topic, ErrorCode.INVALID_TOPIC_EXCEPTION, nameProblem);
  const colliding = topics.colliding(topic.name);
  if (colliding.length > 0)
    return reject(
      topic,
      ErrorCode.INVALID_TOPIC_EXCEPTION,
      `the name collides with ${colliding.join(", ")}: '.' and '_' are equivalent in metric names`,
    );
  if (manual) {
    const assigned = new Map(topic.assignments.map(({ partitionIndex, brokerIds }) => [partitionIndex, brokerIds]));
    const problem = assignmentProblem(assigned);
    if (problem !== undefined) return reject(topic, ErrorCode.INVALID_REPLICA_ASSIGNMENT, problem);
    replicas = [...assigned].toSorted(([a], [b]) => a - b).map(([, brokers]) => brokers);
  }
  const topicBytes = encodedBytes(replicas);
  if (topicBytes > topicBytesMax) return reject(topic, ErrorCode.INVALID_PARTITIONS, tooLarge);
  const config = new Map(topic.configs.map(({ name, value }) => [name, value ?? ""]));
  const configProblem = rules.problemOf(config, topic.name);
  if (configProblem !== undefined) return reject(topic, ErrorCode.INVALID_CONFIG, configProblem);
  if (topicBytes + encodeConfig(config).length > topicAndConfigBytesMax)
    return reject(topic, ErrorCode.INVALID_CONFIG, "the config is larger than ZooKeeper accepts");
  return { kind: "create", name: topic.name, config, replicas };
}

function place(partitions: number, requested: number, rules: TopicRules): ReturnType<typeof placeReplicas> {
  const { brokers, absent, onePerRack, replicationFactor, random } = rules;
  if (requested !== unset) return placeReplicas(brokers, partitions, requested, { random }, rules);
  if (absent === undefined) return placeReplicas(brokers, partitions, replicationFactor, { random }, rules);
  return placeDefaultReplicas({ brokers, absent, onePerRack }, partitions, replicationFactor, { random });
}

export const tooLarge = "more partitions than a znode can hold";

/** The length of the topic's znode. Encoding the widest topic would hold the event loop. */
export function encodedBytes(replicas: readonly (readonly number[])[]): number {
  let bytes = encodeTopic(znodeOf([])).length + Math.max(0, replicas.length - 1);
  for (const [partition, brokers] of replicas.entries()) bytes += `"${partition}":[${brokers.join()}]`.length;
  return bytes;
}

function znodeOf(replicas: readonly (readonly number[])[]): TopicZnode {
  return { partitions: new Map(replicas.map((brokers, partition) => [partition, assign(brokers)])), rest: {} };
}

export const placementErrors = {
  partitions: ErrorCode.INVALID_PARTITIONS,
  replication: ErrorCode.INVALID_REPLICATION_FACTOR,
  racks: ErrorCode.UNKNOWN_SERVER_ERROR,
} as const;

/** The brokers need not be alive. */
function assignmentProblem(assigned: ReadonlyMap<number, readonly number[]>): string | undefined {
  const lists = [...assigned.values()];
  const size = lists[0]?.length;
  if (lists.some((replicas) => replicas.length !== size)) return "every partition needs the same number of replicas";
  if (size === 0) return "a partition needs a replica";
  if (lists.some((replicas) => new Set(replicas).size !== replicas.length || replicas.some((replica) => replica < 0)))
    return "a partition's replicas must be different brokers";
  for (let partition = 0; partition < assigned.size; partition++)
    if (!assigned.has(partition)) return `partition ${partition} is missing`;
  return undefined;
}

function reject(topic: CreatableTopic, errorCode: ErrorCode, message: string): TopicPlan {
  return { kind: "refused", name: topic.name, errorCode, message };
}
