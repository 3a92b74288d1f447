import { paths } from "./paths.ts";
import {
  expectCode,
  getChildren,
  getData,
  sendAfterSync,
  ZkCode,
  type Step,
  type ZkReply,
  type ZkRequest,
} from "./requests.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";

/** The offsets that consumers keep under /consumers, by themselves or through OffsetCommit v0. */

export interface ZooKeeperOffset {
  readonly group: string;
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

export interface ZooKeeperOffsets {
  readonly offsets: readonly ZooKeeperOffset[];
  /** The groups whose znodes this client may not read. */
  readonly hidden: ReadonlySet<string>;
}

const ZNODES_MAX = 200_000;
const ZNODES_AT_ONCE = 500;

export function offsetPath({ group, topic, partition }: Omit<ZooKeeperOffset, "offset">): string {
  return paths.consumerOffset(group, topic, partition);
}

/** Undefined unless the znode holds an offset. */
export function offsetIn({ data }: Pick<ZkReply, "data">): number | undefined {
  const text = data?.toString().trim() ?? "";
  return /^\d{1,19}$/.test(text) ? Math.min(Number(text), Number.MAX_SAFE_INTEGER) : undefined;
}

/** Reads a znode for each item. One that its ACL hides is left out, and its group is added to `hidden`. */
export function* readEach<T extends { group: string }>(
  hidden: Set<string>,
  items: readonly T[],
  requestOf: (item: T) => ZkRequest,
): Step<[T, ZkReply][]> {
  if (items.length > ZNODES_MAX)
    throw new OperationalError(
      "ERR_ZNODE",
      `there are more than ${ZNODES_MAX} znodes below /consumers. Delete those of unused groups`,
    );
  const found: [T, ZkReply][] = [];
  for (let at = 0; at < items.length; at += ZNODES_AT_ONCE) {
    const some = items.slice(at, at + ZNODES_AT_ONCE);
    for (const [index, reply] of (yield* sendAfterSync(some.map(requestOf))).entries()) {
      const item = must(some[index], "the request's subject");
      if (reply.code === ZkCode.NO_AUTH) hidden.add(item.group);
      else found.push([item, expectCode(requestOf(item), reply, ZkCode.NO_NODE)]);
    }
  }
  return found;
}

/** Sorted. */
export function* readGroupNames(): Step<string[]> {
  const list = getChildren("/consumers");
  return expectCode(
    list,
    must((yield* sendAfterSync([list]))[0], "the list of groups"),
    ZkCode.NO_NODE,
  ).children.toSorted();
}

/** In `topics`, or in all. Of the groups in `names`, or of all. */
export function* readZooKeeperOffsets(
  topics: readonly string[] | undefined,
  names?: readonly string[],
): Step<ZooKeeperOffsets> {
  const hidden = new Set<string>();
  const wanted = topics && new Set(topics);
  const groups = (names ?? (yield* readGroupNames())).map((group) => ({ group }));
  const topicLists = yield* readEach(hidden, groups, ({ group }) => getChildren(`/consumers/${group}/offsets`));
  const consumed = topicLists.flatMap(([{ group }, { children }]) =>
    children.filter((topic) => wanted?.has(topic) ?? true).map((topic) => ({ group, topic })),
  );
  const partitionLists = yield* readEach(hidden, consumed, ({ group, topic }) =>
    getChildren(`/consumers/${group}/offsets/${topic}`),
  );
  const partitions = partitionLists.flatMap(([one, { children }]) =>
    children.filter((name) => /^(0|[1-9]\d{0,8})$/.test(name)).map((name) => ({ ...one, partition: Number(name) })),
  );
  const offsets = (yield* readEach(hidden, partitions, (one) => getData(offsetPath(one)))).flatMap(([one, reply]) => {
    const offset = offsetIn(reply);
    return offset === undefined ? [] : { ...one, offset };
  });
  return { offsets, hidden };
}
