import type { Manifest, TopicCopy } from "../format/manifest.ts";
import type { TopicConfigs } from "../save/configs.ts";
import type { PruningPlan } from "./plan.ts";

/**
 * A standby's part of the plan: the `applied` copies, of which this run must have read all. So one topic's problem
 * does not let the others fill the disk.
 */
export function appliedPart(
  plan: PruningPlan,
  { startedMs }: Manifest,
  { settings }: TopicConfigs,
  applied: ReadonlySet<number>,
): PruningPlan {
  const wasRead = ({ name, seenMs, partitions }: TopicCopy): boolean =>
    seenMs === startedMs && settings.has(name) && partitions.every(({ complete }) => complete);
  const copies = plan.copies.filter(
    ({ copy }) => applied.has(copy.number) && (copy.retiredMs !== undefined || wasRead(copy)),
  );
  return { ...plan, copies };
}
