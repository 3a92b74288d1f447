import { paths } from "../kafka/znodes/paths.ts";
import {
  expectCode,
  getChildren,
  getData,
  sendAfterSync,
  ZkCode,
  type Step,
  type ZkReply,
  type ZkRequest,
} from "../kafka/znodes/requests.ts";
import { must } from "../lib/assert.ts";
import { OperationalError } from "../lib/error.ts";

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
export function offsetIn({ data }: ZkReply): number | undefined {
  const text = data?.toString().trim() ?? "";
  return /^\d{1,19}$/.test(text) ? Math.min(Number(text), Number.MAX_SAFE_INTEGER) : undefined;
}

/** In `topics`, or in all. */
export function* readZooKeeperOffsets(topics: readonly string[] | undefined): Step<ZooKeeperOffsets> {
  const hidden = new Set<string>();
  function* ask<T extends { group: string }>(
    items: readonly T[],
    requestOf: (item: T) => ZkRequest,
  ): Step<[T, ZkReply][]> {
    if (items.length > ZNODES_MAX)
      throw new OperationalError("ERR_BACKUP", `there are more than ${ZNODES_MAX}. Delete the znodes of unused groups`);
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

  const wanted = topics && new Set(topics);
  const list = getChildren("/consumers");
  const listed = expectCode(list, must((yield* sendAfterSync([list]))[0], "the list of groups"), ZkCode.NO_NODE);
  const groups = listed.children.toSorted().map((group) => ({ group }));
  const topicLists = yield* ask(groups, ({ group }) => getChildren(`/consumers/${group}/offsets`));
  const consumed = topicLists.flatMap(([{ group }, { children }]) =>
    children.filter((topic) => wanted?.has(topic) ?? true).map((topic) => ({ group, topic })),
  );
  const partitionLists = yield* ask(consumed, ({ group, topic }) =>
    getChildren(`/consumers/${group}/offsets/${topic}`),
  );
  const partitions = partitionLists.flatMap(([one, { children }]) =>
    children.filter((name) => /^(0|[1-9]\d{0,8})$/.test(name)).map((name) => ({ ...one, partition: Number(name) })),
  );
  const offsets = (yield* ask(partitions, (one) => getData(offsetPath(one)))).flatMap(([one, reply]) => {
    const offset = offsetIn(reply);
    return offset === undefined ? [] : { ...one, offset };
  });
  return { offsets, hidden };
}
