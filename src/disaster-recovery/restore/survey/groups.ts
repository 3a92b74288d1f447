import type { Admin } from "../../../admin/admin.ts";
import type { StoredGroup } from "../../backup/format/manifest.ts";
import { orFailure } from "../../backup/save/attempts.ts";
import { REQUESTS_AT_ONCE } from "../../backup/transfer.ts";
import type { OffsetToCommit } from "../../../kafka/client/group-offsets.ts";
import { GROUP_METADATA_TOPIC } from "../../../kafka/protocol/internal-topics.ts";
import { describeShareGroupOffsets } from "../../../kafka/protocol/messages/share-group-offsets.ts";
import { must } from "../../../lib/assert.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { errorCode, ignoreCodes, ignoreOperational, OperationalError } from "../../../lib/error.ts";
import { markInOffset, type Mark } from "../../../kafka/marks/marks.ts";
import { GROUP_REFUSALS } from "../plan/groups.ts";
import type { FoundGroup, LiveTopic, TargetSurvey } from "../plan/survey.ts";
import type { RestoreOptions, SelectedTopic } from "../select/selection.ts";
import { shareGroupsIn } from "../select/share-groups.ts";
import { committedOffsets, hasMembers, storedGroups } from "./group-requests.ts";

/** What a survey asks the groups' coordinators. */

interface MarkedOffset extends OffsetToCommit {
  readonly mark: Mark | undefined;
}

export interface Coordinators {
  marksIn(group: string): Promise<MarkedOffset[]>;
  readGroups(whole: readonly SelectedTopic[], live: readonly LiveTopic[]): Promise<TargetSurvey["groups"]>;
}

export async function coordinatorsOf(admin: Admin, { dryRun = false }: RestoreOptions): Promise<Coordinators> {
  // Looking for a coordinator creates the offsets topic, which a dry run must not do.
  const mayAsk = !dryRun || (await hasOffsetsTopic(admin));
  const offsetsOf = async (stored: StoredGroup): Promise<OffsetToCommit[]> => {
    if (mayAsk) return committedOffsets(admin, stored);
    if (!stored.share || (await hasShareApis(admin))) return [];
    throw new OperationalError("ERR_UNSUPPORTED_VERSION", GROUP_REFUSALS.unsupported);
  };
  return {
    marksIn: async (group) =>
      (await offsetsOf({ group })).map((one) => ({ ...one, mark: markInOffset(group, one.metadata) })),

    async readGroups(whole, live) {
      // Members, and the groups of whole topics, change only the forecast. A real run reads them when their turn comes.
      const copies = [...live.flatMap((topic) => topic.copies), ...(dryRun ? whole.map(({ copy }) => copy) : [])];
      const found = new Map<string, FoundGroup>();
      if (copies.length === 0) return found;
      const wanted = new Map<string, StoredGroup>();
      for (const { groups } of copies)
        for (const { group, share } of groups) if (!wanted.has(group)) wanted.set(group, { group, share });
      // A refill also moves the groups that the backup lacks, and must not go on without any of them.
      const isRefill = live.length > 0;
      // Kafka 2.7.1 lists the share groups that it has inherited as consumer groups. Deleting them would not help.
      const shared = shareGroupsIn(dryRun ? whole.map(({ copy }) => copy) : []);
      const isUnserved = shared.size > 0 && !(await hasShareApis(admin));
      if (!isRefill && wanted.size === 0) return found;
      const listing = admin.groups.list();
      const listed = await (isRefill ? listing : listing.catch(ignoreOperational));
      const active = listed && new Set(listed.filter(({ state }) => state !== "Empty").map(({ groupId }) => groupId));
      for (const stored of storedGroups(listed ?? [])) {
        if (isUnserved && shared.has(stored.group)) continue;
        if (isRefill || wanted.has(stored.group)) wanted.set(stored.group, stored);
      }
      const topics = [...whole, ...live].map(({ name }) => name);
      const indexes = new Map(topics.map((name, index) => [name, index]));
      await forEach([...wanted.values()], REQUESTS_AT_ONCE, async (stored) => {
        const all = await orFailure(offsetsOf(stored));
        const hasFailed = all instanceof Error;
        if (hasFailed && isRefill && errorCode(all) !== "ERR_UNSUPPORTED_VERSION") throw all;
        const offsets = hasFailed ? all : all.filter(({ topic }) => indexes.has(topic));
        const looksForMembers = dryRun && mayAsk && !hasFailed && (active?.has(stored.group) ?? true);
        const group = {
          ...stored,
          hasMembers: looksForMembers && (await hasMembers(admin, stored).catch(ignoreOperational)) === true,
        };
        const staysWhole = isRefill || offsets instanceof Error;
        found.set(stored.group, staysWhole ? { ...group, offsets } : packed(group, offsets, topics, indexes));
      });
      return found;
    },
  };
}

/** A dry run keeps the offsets of all groups at once, so they become objects only while the planner reads them. */
function packed(
  group: Omit<FoundGroup, "offsets">,
  offsets: readonly OffsetToCommit[],
  topics: readonly string[],
  indexes: ReadonlyMap<string, number>,
): FoundGroup {
  const topicIndexes = Int32Array.from(offsets, ({ topic }) => must(indexes.get(topic), "a selected topic"));
  const partitions = Int32Array.from(offsets, ({ partition }) => partition);
  const values = Float64Array.from(offsets, ({ offset }) => Number(offset));
  return {
    ...group,
    get offsets(): OffsetToCommit[] {
      return Array.from(topicIndexes, (topicIndex, at) => ({
        topic: must(topics[topicIndex], "the topic"),
        partition: must(partitions[at], "the partition"),
        offset: must(values[at], "the offset"),
      }));
    },
  };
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
