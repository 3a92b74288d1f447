import { hasRestoreMark, restoreIdOf } from "../admin/retention/restore-ids.ts";
import type { TopicSettings } from "./cluster-reads.ts";
import type { Manifest, TopicCopy } from "./format/manifest.ts";

/** What a restore leaves in a cluster, by which later restores and backups recognize its work. */

/** The same in every restore of this copy. */
export function producerIdOf({ id }: Manifest, { number }: TopicCopy): number {
  return restoreIdOf(`${id} ${number}`);
}

export function refillMarkOf({ id }: Manifest, topic: string): number {
  return restoreIdOf(`${id} refill ${topic}`);
}

/**
 * Whether a restore of this copy has begun and not finished. The mark is a `retention.bytes` of petabytes, which comes
 * and goes in one step with the other temporary configs. It also says whether the restore created the topic.
 */
export function markOf(
  { producerId }: { readonly producerId: number },
  { overrides }: Pick<TopicSettings, "overrides">,
): "created" | "existing" | undefined {
  return (["created", "existing"] as const)[Number(overrides["retention.bytes"]) - producerId];
}

/** Whether every run that copied the topic found a restore still filling it. */
export function isFragment(manifest: Manifest, { name, configs }: TopicCopy): boolean {
  if (!hasRestoreMark(configs)) return false;
  return markOf({ producerId: refillMarkOf(manifest, name) }, { overrides: configs }) === undefined;
}

/** Holds the configs of topics that were there before the restore. */
export function configsGroupOf({ id }: Manifest): string {
  return `odradek-restore-${id}`;
}

/** Holds the ends of the restored partitions. */
export function endsGroupOf({ id }: Manifest): string {
  return `odradek-restore-${id}-ends`;
}

export function isEndsGroup(group: string): boolean {
  return /^odradek-restore-.+-ends$/.test(group);
}
