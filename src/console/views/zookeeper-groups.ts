import type { Admin } from "../../admin/admin.ts";
import { ZooKeeperGroupReader } from "../../admin/zookeeper/group-reader.ts";
import {
  describeZooKeeperGroups,
  listZooKeeperGroups,
  type ListedZooKeeperGroup,
} from "../../admin/zookeeper/groups.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { readZooKeeperOffsets, type ZooKeeperOffset } from "../../kafka/znodes/consumer-offsets.ts";
import { must } from "../../lib/assert.ts";
import { ignoreOperational, OperationalError } from "../../lib/error.ts";
import type { ConsoleContext } from "../server/context.ts";
import type { GroupPage, GroupPageQuery } from "./group-pages.ts";
import { lagsOf, offsetsOf, type GroupDetail, type GroupLag, type GroupSummary } from "./groups.ts";

/** The groups that keep their offsets in ZooKeeper. One of them may have the same id as a group of the brokers. */

export interface ZooKeeperGroupPage {
  readonly groups: readonly (GroupLag & Pick<GroupSummary, "state" | "members">)[];
  readonly counts: GroupPage["counts"];
}

const TIMEOUT_MS = 5000;
const TYPE = "zookeeper";

/** For `context.shared`. */
function groupReader({ admin, target, closed }: ConsoleContext): ZooKeeperGroupReader {
  const reader = new ZooKeeperGroupReader(admin, { ...target, timeoutMs: TIMEOUT_MS });
  closed.addEventListener("abort", () => void reader.close().catch(ignoreOperational));
  return reader;
}

/** For `context.shared`. Requests join a listing that is under way, because each keystroke of a search would start another. */
function groupListing(context: ConsoleContext): () => Promise<ListedZooKeeperGroup[] | undefined> {
  const reader = context.shared(groupReader);
  let running: Promise<ListedZooKeeperGroup[] | undefined> | undefined;
  return () => (running ??= reader.read(listZooKeeperGroups()).finally(() => (running = undefined)));
}

/** Groups with members come first. `search` also looks at their topics. With `topic`, only that topic's offsets count. */
export async function zookeeperGroupPage(
  context: ConsoleContext,
  { search = "", offset = 0, limit = Infinity, topic }: GroupPageQuery & { readonly topic?: string | undefined },
): Promise<ZooKeeperGroupPage> {
  const reader = context.shared(groupReader);
  const all = (await context.shared(groupListing)()) ?? [];
  const active = all.filter(({ state }) => state === "Stable");
  const wanted = search.trim().toLowerCase();
  const matching = [...active, ...all.filter(({ state }) => state !== "Stable")]
    .filter(({ topics }) => topic === undefined || topics.includes(topic))
    .filter(({ group, topics }) => [group, ...topics].some((name) => name.toLowerCase().includes(wanted)));
  const counts = { all: all.length, active: active.length, matching: matching.length };
  const page = matching.slice(offset, offset + limit);
  if (page.length === 0) return { groups: [], counts };

  const ids = page.map(({ group }) => group);
  const { offsets, hidden } = must(
    await reader.read(readZooKeeperOffsets(topic === undefined ? undefined : [topic], ids)),
    "offsets",
  );
  const complete = offsets.filter(({ group }) => !hidden.has(group));
  const byGroup = Map.groupBy(await withoutDeletedPartitions(context.admin, complete), ({ group }) => group);
  const lags = await lagsOf(
    context.admin,
    ids.map((id) => ({ id, type: TYPE, positions: byGroup.get(id) ?? [] })),
  );
  const groups = page.map(({ state, memberIds }, index) => ({
    ...must(lags[index], "lag"),
    state,
    members: state === "Unknown" ? null : memberIds.length,
  }));
  return { groups, counts };
}

/** Its coordinator is -1. Rejects with GROUP_ID_NOT_FOUND if ZooKeeper has no such group. */
export async function zookeeperGroupDetail(context: ConsoleContext, id: string): Promise<GroupDetail> {
  const { admin } = context;
  const [group] = (await context.shared(groupReader).read(describeZooKeeperGroups([id]))) ?? [];
  if (group === undefined) throw new OperationalError("GROUP_ID_NOT_FOUND", `group ${id} does not exist in ZooKeeper`);
  const members = group.members.map(({ id: memberId, partitions }) => ({
    memberId,
    instanceId: null,
    clientId: "",
    host: "",
    partitions,
    epoch: null,
    target: null,
  }));
  const assigned = members.flatMap(({ partitions }) => partitions);
  const positions = [...assigned, ...(await withoutDeletedPartitions(admin, group.offsets))];
  return {
    id,
    state: group.state,
    protocolType: "consumer",
    type: TYPE,
    coordinator: -1,
    assignor: "",
    epochs: null,
    members,
    ...(await offsetsOf(admin, TYPE, members, { positions })),
  };
}

/** Nothing removes their offsets from ZooKeeper, and they would make a group's lag unknown for ever. */
async function withoutDeletedPartitions(
  { client }: Admin,
  offsets: readonly ZooKeeperOffset[],
): Promise<ZooKeeperOffset[]> {
  const { topics } = await client.metadata([...new Set(offsets.map(({ topic }) => topic))]);
  const conclusive: readonly number[] = [ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION];
  const counts = new Map(
    topics
      .filter(({ errorCode }) => conclusive.includes(errorCode))
      .map(({ name, partitions }) => [name, partitions.length]),
  );
  return offsets.filter(({ topic, partition }) => partition < (counts.get(topic) ?? Infinity));
}
