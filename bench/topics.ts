import { readdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { realHost } from "../src/host/real/host.ts";
import { BrokerConnection } from "../src/kafka/client/connection/broker-connection.ts";
import type { NewTopic } from "../src/kafka/client/admin/cluster-admin.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { metadata } from "../src/kafka/protocol/messages/metadata.ts";
import type { Contestant } from "./contestants/contestant.ts";
import { drive } from "./drivers/run.ts";
import { nodesOf } from "./settings.ts";

/** Thousands of partitions, on a slow disk. */
const TOPIC_MS_MAX = 300_000;
const REQUEST_MS_MAX = 60_000;
const DELETION_MS_MAX = { topic: 4000, replica: 20 } as const;

/** The newest that Kafka 2.7.1 serves. */
const METADATA_VERSION = 9;

const host = realHost({ logLevel: "silent" });

/** By default, every broker has a replica of each partition. */
export type TopicOptions = Pick<NewTopic, "replicationFactor" | "assignment" | "configs">;

/** Resolves when all replicas are in sync and every partition has taken one acks=all record. */
export async function createTopic(
  contestant: Contestant,
  name: string,
  partitions: number,
  options: TopicOptions = {},
): Promise<void> {
  const replicas = await requestTopic(contestant, name, partitions, options);
  const brokers = contestant.bootstrap.split(",");
  await untilEveryPartition(
    brokers,
    name,
    partitions,
    "is in sync",
    ({ leaderId, isrNodes }) => leaderId >= 0 && isrNodes.length === replicas,
  );
  // A follower starts to fetch a new partition up to a second late, which must not count in a measurement.
  await writeToEveryPartition(contestant.bootstrap, name);
}

/** Resolves when every broker's own metadata shows a leader for every partition. */
export async function createPartitionsEverywhere(
  contestant: Contestant,
  name: string,
  partitions: number,
  options: TopicOptions = {},
): Promise<void> {
  await requestTopic(contestant, name, partitions, options);
  await untilEveryPartition(
    contestant.bootstrap.split(","),
    name,
    partitions,
    "has a leader",
    ({ leaderId }) => leaderId >= 0,
  );
}

/** Returns the replication factor. */
async function requestTopic(
  contestant: Contestant,
  name: string,
  partitions: number,
  { replicationFactor = nodesOf(contestant.topology), assignment, configs: given = new Map() }: TopicOptions,
): Promise<number> {
  const configs = new Map(given);
  if (replicationFactor === 1) configs.set("min.insync.replicas", "1");
  const topic = { name, partitions, replicationFactor, assignment, configs };
  const { code, message } = await contestant.admin.createTopic(topic);
  if (code !== 0) throw new Error(`${contestant.name} refuses topic ${name}: error ${code} ${message ?? ""}`);
  return replicationFactor;
}

interface PartitionState {
  readonly leaderId: number;
  readonly isrNodes: readonly number[];
  readonly offlineReplicas: readonly number[];
}

/** Resolves when each of the brokers, which may still be starting, has reported that every partition `holds`. */
export async function untilEveryPartition(
  brokers: readonly string[],
  name: string,
  partitions: number,
  what: string,
  holds: (partition: PartitionState) => boolean,
): Promise<void> {
  for (const address of brokers) {
    await retried(async () => {
      const broker = await connectTo(address);
      try {
        const { topics } = await broker.send(metadata, METADATA_VERSION, {
          topics: [{ name }],
          allowAutoTopicCreation: false,
          includeClusterAuthorizedOperations: false,
          includeTopicAuthorizedOperations: false,
        });
        const known = topics[0]?.partitions ?? [];
        if (known.length !== partitions || !known.every(holds))
          throw new Error(`${address}: not every partition of ${name} ${what}`);
      } finally {
        broker.close();
      }
    });
  }
}

/** Writes one acks=all record to each partition, and repeats that until all of them succeed. */
export async function writeToEveryPartition(bootstrap: string, topic: string): Promise<void> {
  await retried(() => drive("replay", { op: "produce", bootstrap, topic, records: 1, size: 100, batch: 100 }));
}

/** Repeats a task until it succeeds. The pauses are 2 % of the time so far, so that a long wait costs little CPU. */
export async function retried<T>(task: () => Promise<T>): Promise<T> {
  const began = performance.now();
  for (;;) {
    try {
      return await task();
    } catch (error) {
      const elapsed = performance.now() - began;
      if (elapsed > TOPIC_MS_MAX) throw error;
      await sleep(Math.max(20, elapsed / 50));
    }
  }
}

export function connectTo(address: string): Promise<BrokerConnection> {
  const [name = "", port] = address.split(":");
  const timeouts = { connectTimeoutMs: 5000, requestTimeoutMs: REQUEST_MS_MAX };
  return BrokerConnection.connect(host, { host: name, port: Number(port), clientId: "bench", ...timeouts });
}

/**
 * Waits until the topic's files are gone, so that they do not slow the next round. It gives up after a while: Apache
 * 2.7.1 deletes nothing in its first 30 s, and at times never reports that a deletion is complete.
 */
export async function deleteTopic(contestant: Contestant, name: string): Promise<void> {
  const countLeft = (): number =>
    contestant.logDirs.flatMap((directory) => readdirSync(directory)).filter((entry) => entry.startsWith(`${name}-`))
      .length;
  const withinMs = DELETION_MS_MAX.topic + DELETION_MS_MAX.replica * countLeft();
  const deadline = performance.now() + withinMs;
  const code = (await contestant.adminWithin(withinMs).deleteTopics([name])).get(name)?.code;
  // A request that is repeated after a change of controller may find the topic gone.
  const isGone = code === ErrorCode.NONE || code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
  if (!isGone && code !== ErrorCode.REQUEST_TIMED_OUT)
    throw new Error(`${contestant.name} does not delete topic ${name}: error ${code}`);
  while (countLeft() > 0 && performance.now() < deadline) await sleep(20);
}

export const ROUND_TOPIC_PREFIX = "round-";
let roundTopics = 0;

/** A new topic for one run. If the run fails, the harness discards the whole cluster. */
export async function withTopic<T>(
  contestant: Contestant,
  partitions: number,
  use: (topic: string) => Promise<T>,
  options: TopicOptions = {},
): Promise<T> {
  const name = `${ROUND_TOPIC_PREFIX}${++roundTopics}`;
  await createTopic(contestant, name, partitions, options);
  const used = await use(name);
  await deleteTopic(contestant, name);
  return used;
}
