import { must } from "../../lib/assert.ts";
import { ignoreCodes } from "../../lib/error.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { readAssignments, readInBatches } from "./operations.ts";
import { paths } from "./paths.ts";
import { getData, listChildren, type Step } from "./requests.ts";
import { decodePartitionState } from "./topic.ts";

export interface EarlierIsr extends TopicPartition {
  readonly isr: readonly number[];
}

/**
 * For a broker that has not registered yet. Returns the ISRs that it is in, of these partitions or of all. Nothing is committed
 * without it while it stays in them, so their members keep every committed record even if the controller removes them for booting late.
 */
export function* readEarlierIsrs(brokerId: number, of: readonly TopicPartition[] | "all"): Step<EarlierIsr[]> {
  const partitions = of === "all" ? yield* readPartitionsOf(brokerId) : of;
  const statePaths = partitions.map(({ topic, partition }) => paths.partitionState(topic, partition));
  const replies = yield* readInBatches(statePaths.map((path) => getData(path)));
  return partitions.flatMap(({ topic, partition }, index) => {
    const { data, stat } = must(replies[index], "reply");
    const isr = stat === undefined ? [] : isrIn(must(statePaths[index], "path"), data);
    return isr.includes(brokerId) ? { topic, partition, isr } : [];
  });
}

/** The controller reports a state that cannot be read. */
function isrIn(path: string, data: Buffer | null): readonly number[] {
  try {
    return decodePartitionState(path, data, 0).isr;
  } catch (error) {
    return ignoreCodes("ERR_ZNODE")(error) ?? [];
  }
}

function* readPartitionsOf(brokerId: number): Step<TopicPartition[]> {
  const assignments = yield* readAssignments(yield* listChildren(paths.topics));
  return [...assignments].flatMap(([topic, partitions]) =>
    [...partitions].flatMap(([partition, { replicas }]) => (replicas.includes(brokerId) ? { topic, partition } : [])),
  );
}
