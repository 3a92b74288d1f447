import { readdirSync } from "node:fs";
import { realHost } from "../src/host/real/host.ts";
import { BrokerConnection } from "../src/kafka/client/broker-connection.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { metadata } from "../src/kafka/protocol/messages/metadata.ts";
import { eventually } from "../test/support/processes.ts";
import type { Contestant } from "./contestants/contestant.ts";
import { replicasOf } from "./settings.ts";

/** 3,000 partitions, on a slow disk. */
const TOPIC_MS_MAX = 600_000;
const REQUEST_MS_MAX = 60_000;

/** The newest that Kafka 2.7.1 serves. */
const METADATA_VERSION = 9;

const host = realHost({ logLevel: "silent" });

async function requestTopic(contestant: Contestant, name: string, partitions: number): Promise<void> {
  const { code, message } = await contestant.admin.createTopic({
    name,
    partitions,
    replicationFactor: replicasOf(contestant.topology),
    configs: new Map([["file.delete.delay.ms", "1000"]]),
  });
  if (code !== 0) throw new Error(`${contestant.name} refuses topic ${name}: error ${code} ${message ?? ""}`);
}

/** Resolves when every broker knows a leader of every partition, and all replicas are in sync. */
export async function createTopic(contestant: Contestant, name: string, partitions: number): Promise<void> {
  const replicationFactor = replicasOf(contestant.topology);
  await createPartitionsEverywhere(contestant, name, partitions);
  await eventually(
    `${contestant.name}: every replica of ${name} is in sync`,
    async () => {
      const topic = (await contestant.admin.topics({ internal: false })).find((each) => each.name === name);
      return (
        topic?.partitions.length === partitions &&
        topic.partitions.every(({ leader, isr }) => leader >= 0 && isr.length === replicationFactor)
      );
    },
    TOPIC_MS_MAX,
  );
}

/** Resolves when each broker, asked alone, knows a leader of every partition. */
export async function createPartitionsEverywhere(
  contestant: Contestant,
  name: string,
  partitions: number,
): Promise<void> {
  const brokers = await Promise.all(contestant.bootstrap.split(",").map(connectTo));
  try {
    await requestTopic(contestant, name, partitions);
    const knows = async (broker: BrokerConnection): Promise<boolean> => {
      const answer = await broker.send(metadata, METADATA_VERSION, {
        topics: [{ name }],
        allowAutoTopicCreation: false,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      });
      const known = answer.topics[0]?.partitions ?? [];
      return known.length === partitions && known.every(({ leaderId }) => leaderId >= 0);
    };
    await Promise.all(
      brokers.map((broker) =>
        eventually(`every broker of ${contestant.name} has every leader of ${name}`, () => knows(broker), TOPIC_MS_MAX),
      ),
    );
  } finally {
    for (const broker of brokers) broker.close();
  }
}

export function connectTo(address: string): Promise<BrokerConnection> {
  const [name = "", port] = address.split(":");
  const timeouts = { connectTimeoutMs: 5000, requestTimeoutMs: REQUEST_MS_MAX };
  return BrokerConnection.connect(host, { host: name, port: Number(port), clientId: "bench", ...timeouts });
}

/** Resolves when the topic's files are gone and its name is free, so that nothing is left to slow the next case. */
export async function deleteTopic(contestant: Contestant, name: string): Promise<void> {
  const outcome = (await contestant.admin.deleteTopics([name])).get(name);
  if (outcome?.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return;
  if (outcome?.code !== 0) throw new Error(`${contestant.name} does not delete topic ${name}: error ${outcome?.code}`);
  await eventually(
    `${contestant.name}: the files of ${name} are gone`,
    () =>
      contestant.logDirs.every(
        (directory) =>
          !readdirSync(directory).some((entry) => entry.startsWith(`${name}-`) || entry.startsWith(`${name}.`)),
      ),
    TOPIC_MS_MAX,
  );
  // The controller removes it last, after the brokers have confirmed.
  const free = async (): Promise<boolean> =>
    (await contestant.admin.createTopic({ name, partitions: 1, replicationFactor: 1 }, { validateOnly: true })).code ===
    0;
  await eventually(`${contestant.name} has forgotten ${name}`, free, TOPIC_MS_MAX);
}

/** A topic for one run, whose replicas are all in sync. */
export function withTopic<T>(
  contestant: Contestant,
  name: string,
  partitions: number,
  use: () => Promise<T>,
): Promise<T> {
  return withoutTopicAfter(contestant, name, async () => {
    await createTopic(contestant, name, partitions);
    return use();
  });
}

/** Creates such a topic for one run, and deletes it even if the run fails. */
async function withoutTopicAfter<T>(contestant: Contestant, name: string, use: () => Promise<T>): Promise<T> {
  let used: T;
  try {
    used = await use();
  } catch (error) {
    // A cleanup error must not hide the run's own.
    await deleteTopic(contestant, name).catch(() => undefined);
    throw error;
  }
  await deleteTopic(contestant, name);
  return used;
}
