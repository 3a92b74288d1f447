import { PROTECTION_KEY } from "../../../kafka/protocol/extensions.ts";

const INTERNAL_PARTITIONS_KEYS = ["offsets.topic.num.partitions", "transaction.state.log.num.partitions"];

/**
 * The broker configs of a cluster for tests, before the user's own. Creating and removing 50 partitions for each internal
 * topic would take much of a short test's time. One for each node still lets every broker coordinate. Their number can
 * never change, so a cluster that keeps its data gets the usual one.
 */
export function testSettings(nodes: number, isTemporary: boolean): Record<string, boolean | number> {
  const partitions = isTemporary ? INTERNAL_PARTITIONS_KEYS.map((key) => [key, nodes] as const) : [];
  return { [PROTECTION_KEY]: false, ...Object.fromEntries(partitions) };
}
