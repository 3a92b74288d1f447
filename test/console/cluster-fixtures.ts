import { throwIfFailed } from "../../src/admin/admin.ts";
import { producerPerfTest } from "../../src/cli/kafka/producer-perf-test.ts";
import { PrintedToolIo } from "../support/commands/tool-io.ts";
import type { ConsoleUnderTest } from "./harness.ts";

/** Arranges what the Overview, Brokers and ZooKeeper pages show, without the console. */

export async function createTopic(
  { admin }: ConsoleUnderTest,
  name: string,
  assignment: number[][],
  configs: Record<string, string> = {},
): Promise<void> {
  throwIfFailed(await admin.cluster.createTopic({ name, assignment, configs: new Map(Object.entries(configs)) }));
}

/** Three replicas for each partition, with the leaders in turn. */
export function evenly(partitions: number): number[][] {
  return Array.from({ length: partitions }, (_, index) => [0, 1, 2].map((step) => ((index + step) % 3) + 1));
}

/** Writes records of 500 bytes, spread over the partitions. */
export function produce(
  { admin, ready }: ConsoleUnderTest,
  topic: string,
  count: number,
  perSecond = -1,
): Promise<number> {
  const line =
    `--topic ${topic} --num-records ${count} --record-size 500 --throughput ${perSecond} ` +
    `--producer-props bootstrap.servers=${ready.kafka.join()} acks=1 batch.size=2000`;
  return producerPerfTest(line.split(" "), new PrintedToolIo(admin.client.host));
}
