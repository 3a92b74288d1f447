import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import {
  readEach,
  readGroupNames,
  readZooKeeperOffsets,
  type ZooKeeperOffset,
} from "../../kafka/znodes/consumer-offsets.ts";
import { isValidPath } from "../../kafka/znodes/names.ts";
import { exists, getChildren, getData, ZkCode, type Step } from "../../kafka/znodes/requests.ts";
import { OperationalError } from "../../lib/error.ts";
import { comparePartitions } from "../partitions.ts";

/**
 * The groups under /consumers, of which brokers know nothing. Source: core/…/consumer/ZookeeperConsumerConnector.scala
 * of Apache Kafka 1.1.1.
 */

export interface ListedZooKeeperGroup {
  readonly group: string;
  /** Unknown if ACLs hide the group's znodes. ZooKeeper does not record rebalances. */
  readonly state: "Stable" | "Empty" | "Unknown";
  readonly memberIds: readonly string[];
  /** Those in which it has offsets. */
  readonly topics: readonly string[];
}

export interface ZooKeeperGroup extends Pick<ListedZooKeeperGroup, "group" | "state"> {
  readonly members: readonly { readonly id: string; readonly partitions: TopicPartition[] }[];
  readonly offsets: readonly ZooKeeperOffset[];
}

/** Some clients put the leader's id before the partition's number. */
const OWNED_PARTITION = /^(?:\d+-)?(\d{1,9})$/;
const OWNER_BYTES_MAX = 1000;

/** Those of `names` that are groups in ZooKeeper. */
export function* findZooKeeperGroups(names: readonly string[]): Step<string[]> {
  const groups = names
    .filter((name) => !name.includes("/") && isValidPath(`/consumers/${name}`))
    .map((group) => ({ group }));
  const hidden = new Set<string>();
  const replies = yield* readEach(hidden, groups, ({ group }) => exists(`/consumers/${group}`));
  return [...replies.filter(([, { code }]) => code === ZkCode.OK).map(([{ group }]) => group), ...hidden];
}

/** Takes two reads for each group. */
export function* listZooKeeperGroups(): Step<ListedZooKeeperGroup[]> {
  const names = yield* readGroupNames();
  const hidden = new Set<string>();
  const ids = yield* childrenByGroup(hidden, names, "ids");
  const topics = yield* childrenByGroup(hidden, names, "offsets");
  return names.map((group) => {
    const memberIds = ids.get(group) ?? [];
    return {
      group,
      state: hidden.has(group) ? "Unknown" : stateOf(memberIds),
      memberIds,
      topics: topics.get(group) ?? [],
    };
  });
}

/** Leaves out the groups that do not exist. Throws ERR_ZNODE_AUTHORIZATION_FAILED rather than describe a part of one. */
export function* describeZooKeeperGroups(wanted: readonly string[]): Step<ZooKeeperGroup[]> {
  const names = yield* findZooKeeperGroups(wanted);
  const stored = yield* readZooKeeperOffsets(undefined, names);
  const hidden = new Set(stored.hidden);
  const ids = yield* childrenByGroup(hidden, names, "ids");
  const claims = Map.groupBy(yield* readClaims(hidden, names), ({ group }) => group);
  const [denied] = hidden;
  if (denied !== undefined)
    throw new OperationalError(
      "ERR_ZNODE_AUTHORIZATION_FAILED",
      `group ${denied} is in ZooKeeper, but its ACLs hide it: let this user read the znodes below /consumers/${denied}`,
    );
  const offsets = Map.groupBy(stored.offsets, ({ group }) => group);
  return names.map((group) => {
    const members = membersOf(new Set(ids.get(group)), claims.get(group) ?? []);
    return { group, state: stateOf(members), members, offsets: offsets.get(group) ?? [] };
  });
}

function stateOf(members: readonly unknown[]): "Stable" | "Empty" {
  return members.length > 0 ? "Stable" : "Empty";
}

function* childrenByGroup(
  hidden: Set<string>,
  names: readonly string[],
  folder: "ids" | "offsets" | "owners",
): Step<Map<string, string[]>> {
  const groups = names.map((group) => ({ group }));
  const replies = yield* readEach(hidden, groups, ({ group }) => getChildren(`/consumers/${group}/${folder}`));
  return new Map(replies.map(([{ group }, { children }]) => [group, children.toSorted()]));
}

interface Claim extends TopicPartition {
  readonly group: string;
  readonly owner: string;
}

function* readClaims(hidden: Set<string>, names: readonly string[]): Step<Claim[]> {
  const folders = [...(yield* childrenByGroup(hidden, names, "owners"))].flatMap(([group, topics]) =>
    topics.map((topic) => ({ group, topic, path: `/consumers/${group}/owners/${topic}` })),
  );
  const lists = yield* readEach(hidden, folders, ({ path }) => getChildren(path));
  const partitions = lists.flatMap(([folder, { children }]) =>
    children.flatMap((name) => {
      const digits = OWNED_PARTITION.exec(name)?.[1];
      return digits === undefined ? [] : { ...folder, partition: Number(digits), path: `${folder.path}/${name}` };
    }),
  );
  const replies = yield* readEach(hidden, partitions, ({ path }) => getData(path));
  return replies.map(([one, { data }]) => ({ ...one, owner: data?.toString("utf8", 0, OWNER_BYTES_MAX) ?? "" }));
}

/** Kafka's consumer adds a thread's number to its id when it claims a partition. Other clients do not. */
function membersOf(ids: ReadonlySet<string>, claims: readonly Claim[]): ZooKeeperGroup["members"] {
  const owned = Map.groupBy(claims, ({ owner }) => (ids.has(owner) ? owner : owner.replace(/-\d+$/, "")));
  return [...ids].map((id) => ({
    id,
    partitions: (owned.get(id) ?? []).map(({ topic, partition }) => ({ topic, partition })).toSorted(comparePartitions),
  }));
}
