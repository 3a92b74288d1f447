import { isOperational } from "../../src/lib/error.ts";
import { toBrokerId } from "../../src/kafka/protocol/ids.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { createPartitions } from "../../src/kafka/protocol/messages/create-partitions.ts";
import { createTopics } from "../../src/kafka/protocol/messages/create-topics.ts";
import { incrementalAlterConfigs } from "../../src/kafka/protocol/messages/incremental-alter-configs.ts";
import { deleteTopics } from "../../src/kafka/protocol/messages/delete-topics.ts";
import { produce } from "../../src/kafka/protocol/messages/produce.ts";
import { buildBatch } from "../../src/kafka/records/build.ts";
import { Violation } from "../zookeeper/violation.ts";
import { orUndefined, type ClusterClient } from "./client.ts";
import { valueOf } from "./producers.ts";

export interface TopicSpec {
  readonly name: string;
  readonly partitions: number;
  readonly replicas: number;
  /** Replicas by partition, the preferred leader first. If absent, the controller assigns them. */
  readonly assignments?: readonly (readonly number[])[] | undefined;
  readonly settings?: Readonly<Record<string, string>>;
}

const RETRY_MS = 100;
const ADMIN_TIMEOUT_MS = 3000;

/** Errors from a controller that is busy or has changed, or when too few brokers are alive. */
const TRANSIENT = new Set<number>([
  ErrorCode.NOT_CONTROLLER,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.INVALID_REPLICATION_FACTOR,
  ErrorCode.REASSIGNMENT_IN_PROGRESS,
]);

const GROWN_OR_GONE = new Set<number>([
  ErrorCode.NONE,
  ErrorCode.INVALID_PARTITIONS,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.INVALID_TOPIC_EXCEPTION,
]);
/** The most partitions that are added to the permanent topic in a run. */
const GROWTH_MAX = 2;
const TOPIC_RESOURCE = 2;

/** Retries CreateTopics until the topic exists. Returns false if `isOver` ends the retries first. */
export async function ensureTopic(
  client: ClusterClient,
  topic: TopicSpec,
  isOver: () => boolean = () => false,
): Promise<boolean> {
  const configs = Object.entries(topic.settings ?? {}).map(([name, value]) => ({ name, value }));
  const assignments = topic.assignments?.map((brokerIds, partitionIndex) => ({
    partitionIndex,
    brokerIds: brokerIds.map(toBrokerId),
  }));
  const creatable = {
    name: topic.name,
    numPartitions: assignments ? -1 : topic.partitions,
    replicationFactor: assignments ? -1 : topic.replicas,
    assignments: assignments ?? [],
    configs,
  };
  return untilDone(client, isOver, async (controller) => {
    const response = await client.send(controller, createTopics, 4, {
      topics: [creatable],
      timeoutMs: ADMIN_TIMEOUT_MS,
    });
    const code = response.topics[0]?.errorCode ?? -1;
    return code === ErrorCode.NONE || code === ErrorCode.TOPIC_ALREADY_EXISTS ? "done" : check("CreateTopics", code);
  });
}

/** Retries DeleteTopics until the controller has accepted it, or no longer knows the topic. */
export async function removeTopic(
  client: ClusterClient,
  name: string,
  isOver: () => boolean = () => false,
): Promise<boolean> {
  return untilDone(client, isOver, async (controller) => {
    const response = await client.send(controller, deleteTopics, 5, {
      topics: [],
      topicNames: [name],
      timeoutMs: ADMIN_TIMEOUT_MS,
    });
    const code = response.responses[0]?.errorCode ?? -1;
    return code === ErrorCode.NONE || code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      ? "done"
      : check("DeleteTopics", code);
  });
}

/** Retries CreatePartitions until the topic has `count` partitions or no longer exists. */
export async function growTopic(
  client: ClusterClient,
  name: string,
  count: number,
  isOver: () => boolean,
): Promise<boolean> {
  return untilDone(client, isOver, async (controller) => {
    const response = await client.send(controller, createPartitions, 2, {
      topics: [{ name, count, assignments: null }],
      timeoutMs: ADMIN_TIMEOUT_MS,
      validateOnly: false,
    });
    const code = response.results[0]?.errorCode ?? -1;
    return GROWN_OR_GONE.has(code) ? "done" : check("CreatePartitions", code);
  });
}

/** One attempt, which may fail. */
export async function setTopicConfig(
  client: ClusterClient,
  broker: number,
  topic: string,
  name: string,
  value: string,
): Promise<void> {
  const resources = [
    { resourceType: TOPIC_RESOURCE, resourceName: topic, configs: [{ name, value, configOperation: 0 }] },
  ];
  await orUndefined(client.send(broker, incrementalAlterConfigs, 1, { resources, validateOnly: false }));
}

function check(what: string, code: number): "again" {
  if (!TRANSIENT.has(code)) throw new Violation("topics", `${what} failed with error ${code}`);
  return "again";
}

async function untilDone(
  client: ClusterClient,
  isOver: () => boolean,
  ask: (controller: number) => Promise<"done" | "again">,
): Promise<boolean> {
  while (!isOver()) {
    try {
      await client.describe(client.anyBroker(), []);
      if (client.controllerId >= 0 && (await ask(client.controllerId)) === "done") return true;
    } catch (error) {
      if (!isOperational(error)) throw error;
    }
    await client.pause(RETRY_MS);
  }
  return false;
}

/** Creates, writes to, grows and deletes topics under a few reused names. Also grows one permanent topic. */
export class TopicChurn {
  readonly names: readonly string[] = ["passing-a", "passing-b"];
  made = 0;
  deleted = 0;
  /** The acknowledged number of partitions added to the permanent topic. */
  grown = 0;
  readonly #permanent: TopicSpec;
  readonly #client: ClusterClient;
  readonly #pauseMsMax: number;
  readonly #brokers: number;
  #over = false;
  #running: Promise<void> | undefined;

  constructor(
    client: ClusterClient,
    options: { readonly brokers: number; readonly pauseMsMax: number; readonly permanent: TopicSpec },
  ) {
    this.#permanent = options.permanent;
    this.#client = client;
    this.#brokers = options.brokers;
    this.#pauseMsMax = options.pauseMsMax;
  }

  start(): void {
    this.#running = this.#run();
    this.#running.catch((error: unknown) => this.#client.host.fail(error as Error));
  }

  /** Resolves when no request is in flight. Topics may remain. */
  async stop(): Promise<void> {
    this.#over = true;
    await this.#running;
    await this.#client.close();
  }

  async #run(): Promise<void> {
    const client = this.#client;
    const { draws } = client;
    const isOver = (): boolean => this.#over;
    while (!this.#over) {
      const counted: TopicSpec = {
        name: draws.pick(this.names),
        partitions: draws.between(1, 4),
        replicas: draws.between(1, this.#brokers),
      };
      // Only an explicit assignment gives replicas to a broker that is down.
      const everywhere = Array.from({ length: this.#brokers }, (_, index) => index + 1);
      const assignments = Array.from({ length: counted.partitions }, () => everywhere);
      const topic = counted.replicas === this.#brokers && draws.chance(2, 3) ? { ...counted, assignments } : counted;
      if (await ensureTopic(client, topic, isOver)) this.made += 1;
      if (draws.chance(2, 3)) await this.#write(topic);
      await client.pause(draws.below(this.#pauseMsMax + 1));
      if (draws.chance(1, 4)) await growTopic(client, topic.name, topic.partitions + 1, isOver);
      if (
        this.grown < GROWTH_MAX &&
        draws.chance(1, 4) &&
        (await growTopic(client, this.#permanent.name, this.#permanent.partitions + this.grown + 1, isOver))
      )
        this.grown += 1;
      if (await removeTopic(client, topic.name, isOver)) this.deleted += 1;
      client.forget(topic.name);
    }
  }

  /** The outcome is ignored, since the metadata may be that of an earlier topic with this name. */
  async #write({ name, partitions }: TopicSpec): Promise<void> {
    await this.#client.refresh(name);
    for (let partition = 0; partition < partitions; partition++) {
      const leader = this.#client.partition(name, partition)?.leader ?? -1;
      if (leader < 0) continue;
      const batch = buildBatch([
        {
          key: null,
          value: valueOf(name, this.made, this.#client.draws.between(20, 3000)),
          timestamp: this.#client.host.clock.wallMs(),
        },
      ]);
      await orUndefined(
        this.#client.send(leader, produce, 8, {
          transactionalId: null,
          acks: -1,
          timeoutMs: 500,
          topicData: [{ name, partitionData: [{ index: partition, records: [batch] }] }],
        }),
      );
    }
  }
}
