import { ClusterAdmin } from "../../../../kafka/client/admin/cluster-admin.ts";
import { GroupAdmin } from "../../../../kafka/client/admin/group-admin.ts";
import { brokerError, type KafkaClient } from "../../../../kafka/client/kafka-client.ts";
import {
  DEAD_LETTERS_LEVEL,
  SHARE_FEATURE,
  ShareGroupAdmin,
  type ShareStartOffset,
} from "../../../../kafka/client/admin/share-group-admin.ts";
import { ErrorCode } from "../../../../kafka/protocol/error-codes.ts";
import { updateFeatures } from "../../../../kafka/protocol/messages/kraft-admin.ts";
import { UNRESOLVED_START_OFFSET } from "../../../../kafka/protocol/share-state.ts";
import { must } from "../../../../lib/assert.ts";
import type { Long } from "../../../../lib/bytes/long.ts";
import { errorCode, isOperational, OperationalError, toError } from "../../../../lib/error.ts";
import { someOf } from "../../../../lib/text/wording.ts";
import type { GroupList } from "../../engine/group-types.ts";
import { listGroups } from "../../survey/groups.ts";
import {
  createSavedGroups,
  deleteSavedGroups,
  readSavedGroups,
  writeSavedGroup,
  type SavedGroup,
} from "./saved-groups.ts";

/**
 * Gives Kafka 4 the share groups and group configs that Odradek had. Apache reads one of our share groups as a classic
 * group with offsets, which blocks the name. So its positions are saved, it is deleted, and it is created again.
 */

const REQUEST_MS_MAX = 4000;

/** The share groups that are still in Odradek's stored form. */
export function unconvertedGroups({ groups }: GroupList): string[] {
  return groups
    .filter(({ type, protocolType }) => type === "classic" && protocolType === "share")
    .map(({ groupId }) => groupId);
}

/** It can be cut off after any request, and repeated. A group that fails does not hold up the others. */
export async function carryGroupsOver(client: KafkaClient): Promise<void> {
  const list = await listGroups(client);
  if (!list.isComplete) throw new OperationalError("ERR_DEPLOY", "a group coordinator is down or still loading");
  const unconverted = new Set(unconvertedGroups(list));
  await createSavedGroups(client);
  const saved = await readSavedGroups(client);
  if (unconverted.size > 0 || [...saved.values()].some(isShareGroup)) await enableShareGroups(client);

  const failures: string[] = [];
  for (const groupId of new Set([...unconverted, ...saved.keys()])) {
    try {
      await carryGroupOver(client, groupId, saved.get(groupId) ?? { configs: {} }, unconverted.has(groupId));
    } catch (error) {
      if (!isOperational(error)) throw error;
      const advice = errorCode(error) === "NON_EMPTY_GROUP" ? " (stop its consumers)" : "";
      failures.push(toError(error).message + advice);
    }
  }
  if (failures.length > 0) throw new OperationalError("ERR_DEPLOY", someOf(failures));
  await deleteSavedGroups(client);
}

function isShareGroup({ configs, positions }: SavedGroup): boolean {
  return (
    positions !== undefined || Object.keys(configs).some((name) => /^(?:share|errors\.deadletterqueue)\./.test(name))
  );
}

/** At a lower level, Kafka accepts the dead-letter settings and ignores them. */
async function enableShareGroups(client: KafkaClient): Promise<void> {
  const level = (await new ShareGroupAdmin(client).featureLevel()) ?? 0;
  if (level >= DEAD_LETTERS_LEVEL) return;
  const featureUpdates = [{ feature: SHARE_FEATURE, maxVersionLevel: DEAD_LETTERS_LEVEL }];
  const { response } = await client.send("any", updateFeatures, () => ({ timeoutMs: REQUEST_MS_MAX, featureUpdates }));
  const refusal = [response, ...response.results].find((result) => result.errorCode !== ErrorCode.NONE);
  if (refusal !== undefined)
    throw brokerError(`failed to raise ${SHARE_FEATURE}`, refusal.errorCode, refusal.errorMessage);
}

async function carryGroupOver(
  client: KafkaClient,
  groupId: string,
  saved: SavedGroup,
  isClassic: boolean,
): Promise<void> {
  // The configs come first, so that a consumer that joins too early has the right isolation level.
  await setConfigs(client, groupId, saved.configs);
  const { positions = [] } = isClassic ? await saveAndDelete(client, groupId, saved) : saved;
  if (positions.length > 0) await setPositions(client, groupId, positions);
  await writeSavedGroup(client, groupId, null);
}

/** A value that has been set under Kafka 4 is newer than the saved one, and stays. */
async function setConfigs(client: KafkaClient, groupId: string, configs: SavedGroup["configs"]): Promise<void> {
  const admin = new ClusterAdmin(client);
  const resource = { type: "group", name: groupId } as const;
  const what = `failed to set the configs of group ${groupId}`;
  const present = must((await admin.describeConfigs([resource], { synonyms: false }))[0], "the group's configs");
  if (present.code !== ErrorCode.NONE) throw brokerError(what, present.code, present.message);
  const newer = new Set(
    present.entries.filter(({ source }) => source === "DYNAMIC_GROUP_CONFIG").map(({ name }) => name),
  );
  const changes = Object.entries(configs)
    .filter(([name]) => !newer.has(name))
    .map(([name, value]) => ({ kind: "set", name, value }) as const);
  if (changes.length === 0) return;
  const { code, message } = await admin.alterConfigs(resource, changes);
  if (code !== ErrorCode.NONE) throw brokerError(what, code, message);
}

async function saveAndDelete(client: KafkaClient, groupId: string, earlier: SavedGroup): Promise<SavedGroup> {
  const admin = new GroupAdmin(client);
  const offsets = await admin.offsets(groupId);
  const positions = offsets.map(({ topic, partition, offset }) => ({
    topic,
    partition,
    startOffset: toStartOffset(offset),
  }));
  // The deletion of an interrupted attempt may have taken effect since the group was listed.
  const saved = positions.length === 0 ? earlier : { ...earlier, positions };
  await writeSavedGroup(client, groupId, saved);
  const code = must((await admin.delete([groupId]))[0], "the result of the deletion");
  if (code !== ErrorCode.NONE) throw brokerError(`failed to delete classic group ${groupId}`, code);
  return saved;
}

/** Under Apache, a client may have committed any number. */
function toStartOffset(offset: Long): number {
  return Math.max(UNRESOLVED_START_OFFSET, Math.min(Number(offset), Number.MAX_SAFE_INTEGER));
}

/** A partition that was added after the swap has no position, and Kafka starts it at offset 0. */
async function setPositions(client: KafkaClient, groupId: string, saved: readonly ShareStartOffset[]): Promise<void> {
  const admin = new ShareGroupAdmin(client);
  const outcomes = await admin.alterOffsets(groupId, saved);
  await client.metadata([...new Set(saved.map(({ topic }) => topic))]);
  const wanted: ShareStartOffset[] = [];
  for (const [index, position] of saved.entries()) {
    const { code, message } = must(outcomes[index], "the partition's result");
    const isDeleted = code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && client.partition(position) === undefined;
    if (isDeleted) continue;
    if (code !== ErrorCode.NONE)
      throw brokerError(`failed to set share group ${groupId} to ${positionText(position)}`, code, message);
    wanted.push(position);
  }

  // Kafka responds before the group's coordinator has recorded the partitions.
  const missing = await client.retry({ again: (position) => position !== undefined }, async () => {
    const reported = new Set((await admin.offsets(groupId)).map(positionText));
    return wanted.map(positionText).find((position) => !reported.has(position));
  });
  if (missing !== undefined) throw new OperationalError("ERR_DEPLOY", `share group ${groupId} is not at ${missing}`);
}

function positionText({ topic, partition, startOffset }: ShareStartOffset): string {
  return `offset ${startOffset} of ${topic}-${partition}`;
}
