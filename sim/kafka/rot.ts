import type { SimNode } from "../../src/host/sim/node.ts";
import { parseSegmentFile } from "../../src/kafka/log/files/names.ts";
import { BATCH_HEADER_BYTES, wholeBatchSize } from "../../src/kafka/records/batch.ts";
import { must } from "../../src/lib/assert.ts";
import { filesOfNode } from "../stored-files.ts";
import { LOG_DIRECTORY } from "./cluster-world.ts";

/**
 * Flips a bit in the records of the latest closed segment of the topic's first partition that lies before the recovery
 * point: the one that whoever lags is most likely to read. Behind that point a start would take the damage for a torn
 * write and cut the log there, as Apache's does. Returns what puts a whole copy back, which no broker does by itself;
 * undefined where there is no such segment.
 */
export function rotClosedSegment(node: SimNode, topic: string, dice: number): (() => void) | undefined {
  const files = filesOfNode(node);
  const directory = `${LOG_DIRECTORY}/${topic}-0`;
  const checkpoint = files.read(`${LOG_DIRECTORY}/recovery-point-offset-checkpoint`)?.toString() ?? "";
  const recoveryPoint = Number(new RegExp(`^${topic} 0 (\\d+)$`, "m").exec(checkpoint)?.[1] ?? 0);
  const begun = files.list(directory).flatMap(({ name }) => {
    const segment = parseSegmentFile(name);
    return segment?.kind === "log" && segment.stage === "live" && segment.offset <= recoveryPoint
      ? [`${directory}/${name}`]
      : [];
  });
  const path = begun.toSorted().at(-2);
  if (path === undefined) return undefined;
  const whole = must(files.read(path), path);
  const batchBytes = wholeBatchSize(whole, 0, whole.length);
  if (batchBytes <= BATCH_HEADER_BYTES) return undefined;
  node.disk.corrupt(path, BATCH_HEADER_BYTES + (dice % (batchBytes - BATCH_HEADER_BYTES)));
  const rotten = must(files.read(path), path).subarray(0, batchBytes);
  return () => {
    // The batch may have been truncated away meanwhile.
    if (files.read(path)?.subarray(0, batchBytes).equals(rotten) === true)
      node.disk.files.file(path).content.write(whole.subarray(0, batchBytes), 0);
  };
}
