import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { dumpLog } from "../apache/apache-kafka.ts";
import type { ClusterBroker } from "../clusters/kafka-cluster.ts";

const TOPIC = "__consumer_offsets";

/**
 * Decodes a broker's offsets topic with Apache's DumpLogSegments. Returns the last value of each key that
 * is not deleted, such as `offset_commit::group=g,partition=t-0` → `offset=5`.
 */
export async function storedGroups(
  classPath: string,
  broker: ClusterBroker,
  partitions: number,
): Promise<Map<string, string>> {
  const { code, stdout, stderr } = await dumped(classPath, broker, partitions);
  expect({ code, stderr }).toMatchObject({ code: 0 });
  // Compaction leaves gaps in the offsets.
  expect(stdout + stderr).not.toMatch(/Exception|Mismatch|isvalid: false/);
  const values = new Map<string, string>();
  for (const [, key = "", payload = ""] of stdout.matchAll(/ key: (\S+::.*?) payload: (.*)$/gm)) {
    if (payload === "<DELETE>") values.delete(key);
    else values.set(key, payload);
  }
  return values;
}

/** Runs DumpLogSegments on the segments, and retries if the log cleaner removed one meanwhile. */
async function dumped(classPath: string, broker: ClusterBroker, partitions: number): ReturnType<typeof dumpLog> {
  for (;;) {
    const segments = Array.from({ length: partitions }, (_, partition) => broker.segments(TOPIC, partition)).flat();
    const answer = await dumpLog(classPath, "--offsets-decoder", "--files", segments.join(","));
    if (answer.code === 0 || segments.every((path) => existsSync(path))) return answer;
  }
}

/** The log cleaner's checkpoint for each partition of the offsets topic. */
export function cleanedOffsets(broker: ClusterBroker): Map<number, number> {
  const path = join(broker.logDir, "cleaner-offset-checkpoint");
  if (!existsSync(path)) return new Map();
  const entries = readFileSync(path, "utf8").matchAll(/^__consumer_offsets (\d+) (\d+)$/gm);
  return new Map(Array.from(entries, ([, partition, offset]) => [Number(partition), Number(offset)]));
}
