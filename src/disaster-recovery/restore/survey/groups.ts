import type { Admin } from "../../../admin/admin.ts";
import { isRestoreGroup } from "../../../kafka/marks/marks.ts";
import { GROUP_METADATA_TOPIC } from "../../../kafka/protocol/internal-topics.ts";
import { describeShareGroupOffsets } from "../../../kafka/protocol/messages/share-group-offsets.ts";
import { readZooKeeperOffsets } from "../../../kafka/znodes/consumer-offsets.ts";
import { inCluster } from "../../../kafka/znodes/in-cluster.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { ignoreCodes, ignoreOperational } from "../../../lib/error.ts";
import { orFailure } from "../../backup/save/attempts.ts";
import { REQUESTS_AT_ONCE } from "../../backup/transfer.ts";
import { POLICIES } from "../../rules/policies.ts";
import { GROUP_REFUSALS } from "../plan/groups.ts";
import type { FoundGroup, LiveTopic, TargetSurvey } from "../plan/survey.ts";
import type { SelectedTopic, Selection } from "../select/selection.ts";
import { shareGroupsIn } from "../select/share-groups.ts";
import { committedOffsets, hasMembers, storedGroups } from "./group-requests.ts";

/** Asks only about the groups that are listed, because looking for another's coordinator would create the offsets topic. */
export async function surveyGroups(
  admin: Admin,
  whole: readonly SelectedTopic[],
  live: readonly LiveTopic[],
): Promise<TargetSurvey["groups"]> {
  const copies = [...live.flatMap((topic) => topic.copies), ...whole.map(({ copy }) => copy)];
  const found = new Map<string, FoundGroup>();
  const isServed = shareGroupsIn(copies).size === 0 || (await hasShareApis(admin));
  for (const { group, share } of copies.flatMap(({ groups }) => groups)) {
    if (found.has(group)) continue;
    const offsets = share && !isServed ? new Error(GROUP_REFUSALS.unsupported) : [];
    found.set(group, { group, share, offsets, hasMembers: false });
  }
  // A refill also moves the groups that the backup lacks, and must not go on without any of them.
  const isRefill = live.length > 0;
  if (!isRefill && found.size === 0) return found;
  const listing = admin.groups.list();
  const all = (await (isRefill ? listing : listing.catch(ignoreOperational))) ?? [];
  const listed = all.filter(({ groupId }) => !isRestoreGroup(groupId));
  const active = new Set(listed.filter(({ state }) => state !== "Empty").map(({ groupId }) => groupId));
  const names = new Set([...whole, ...live].map(({ name }) => name));
  await forEach(storedGroups(listed), REQUESTS_AT_ONCE, async (stored) => {
    const known = found.get(stored.group);
    // Kafka 2.7.1 lists the share groups that it has inherited as consumer groups. Deleting them would not help.
    if (known?.offsets instanceof Error || (known === undefined && !isRefill)) return;
    const committed = await orFailure(committedOffsets(admin, stored));
    if (committed instanceof Error && isRefill) throw committed;
    found.set(stored.group, {
      ...stored,
      offsets: committed instanceof Error ? committed : committed.filter(({ topic }) => names.has(topic)),
      hasMembers: active.has(stored.group) && (await hasMembers(admin, stored).catch(ignoreOperational)) === true,
    });
  });
  return found;
}

/** Asks ZooKeeper only about the topics for which the backup has such offsets. */
export async function surveyZooKeeperGroups(
  { way, topics, options }: Selection,
  live: readonly LiveTopic[],
  clusterId: string | null,
): Promise<TargetSurvey["zookeeperOffsets"]> {
  const copies = [...topics.map(({ copy }) => copy), ...live.flatMap((topic) => topic.copies)];
  const names = copies.filter(({ zookeeperGroups }) => zookeeperGroups !== undefined).map(({ name }) => name);
  if (!POLICIES[way].writesRecords || names.length === 0 || options.zookeeper === undefined) return undefined;
  const found = await orFailure(options.zookeeper.run(inCluster(clusterId, readZooKeeperOffsets(names))));
  // After its first record, a refill can no longer tell which offsets date from before the loss.
  if (found instanceof Error && live.length > 0) throw found;
  return found instanceof Error ? found : found.offsets;
}

export async function hasOffsetsTopic({ cluster, groups }: Admin): Promise<boolean> {
  const isListed = (await cluster.topics({ internal: true })).some(({ name }) => name === GROUP_METADATA_TOPIC);
  // ACLs may hide the topic from a user who sees its groups.
  return isListed || ((await groups.list().catch(ignoreOperational)) ?? []).length > 0;
}

/** Asks no coordinator, because looking for one creates the offsets topic. */
async function hasShareApis({ client }: Admin): Promise<boolean> {
  const request = client.retry({ again: () => false }, () =>
    client.send("any", describeShareGroupOffsets, () => ({ groups: [] })),
  );
  return (await request.catch(ignoreCodes("ERR_UNSUPPORTED_VERSION"))) !== undefined;
}
