import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import {
  copyRestoreId,
  hasRestoreMark,
  isClosedByRestore,
  isRestoreId,
  unfinishedBy,
} from "../../../kafka/marks/marks.ts";
import { readLastWriter } from "../cluster-reads.ts";
import type { Manifest } from "../format/manifest.ts";
import type { Transfer } from "../transfer.ts";
import { orFailure } from "./attempts.ts";
import type { TopicConfigs } from "./configs.ts";
import type { CutTopic } from "./cut.ts";

/** The topics that a restore of this backup has not finished, and to which no other producer is known to have written. */
export async function findBeingRestored(
  transfer: Transfer,
  manifest: Manifest,
  topics: readonly CutTopic[],
  { settings }: TopicConfigs,
): Promise<Set<CutTopic>> {
  const overridesOf = ({ name }: CutTopic) => settings.get(name)?.overrides ?? {};
  const marked = topics.filter((topic) => hasRestoreMark(overridesOf(topic)));
  const found = new Set<CutTopic>();
  if (marked.length === 0) return found;
  const restores = manifest.topics
    .filter(({ prunedMs }) => prunedMs === undefined)
    .map((copy) => copyRestoreId(manifest, copy));
  await transfer.inLanes(marked, async (topic, channel) => {
    const overrides = overridesOf(topic);
    const isOfThisBackup = restores.some((restore) => unfinishedBy(restore, overrides) !== undefined);
    if (!isOfThisBackup) return;
    if (isClosedByRestore(overrides) || !(await hasOtherProducer(transfer, topic, channel))) found.add(topic);
  });
  return found;
}

async function hasOtherProducer({ admin }: Transfer, topic: CutTopic, channel: string): Promise<boolean> {
  for (const [partition, bounds] of topic.bounds.entries()) {
    // The partitions of a topic that the restore has just created may have no leader yet.
    if (bounds.code !== ErrorCode.NONE) continue;
    const writer = await orFailure(readLastWriter(admin, { topic: topic.name, partition }, bounds, channel));
    const isOther = typeof writer === "number" ? !isRestoreId(writer) : writer === "other";
    if (isOther) return true;
  }
  return false;
}
