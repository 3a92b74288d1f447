import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { ClusterBroker } from "../support/clusters/kafka-cluster.ts";
import type { Topic } from "./history.ts";

/** Shows how far a broker's background work is, from the files that both engines write. */

export function checkpointedOffset(logDir: string, of: "cleaner" | "replication", topic: Topic): number {
  const path = join(logDir, `${of}-offset-checkpoint`);
  const text = existsSync(path) ? readFileSync(path, "utf8") : "";
  return Number(new RegExp(`^${topic} 0 (\\d+)$`, "m").exec(text)?.[1] ?? 0);
}

/** Returns a condition: the cleaner has finished a pass since this call. */
export function watchCleaner(broker: ClusterBroker, topic: Topic): () => boolean {
  const before = checkpointedOffset(broker.logDir, "cleaner", topic);
  return () => checkpointedOffset(broker.logDir, "cleaner", topic) > before;
}

/** Returns a condition: a third of the present segments have been replaced or deleted. */
export function watchSegments(broker: ClusterBroker, topic: Topic): () => boolean {
  const before = broker.segments(topic, 0).map((path) => ({ path, inode: inodeOf(path) }));
  return () => before.filter(({ path, inode }) => inodeOf(path) !== inode).length >= before.length / 3;
}

function inodeOf(path: string): number | undefined {
  return statSync(path, { throwIfNoEntry: false })?.ino;
}
