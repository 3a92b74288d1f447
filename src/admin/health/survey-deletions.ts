import { topicOfOrder } from "../../kafka/znodes/deletion-orders.ts";
import { paths } from "../../kafka/znodes/paths.ts";
import { decodeTopic } from "../../kafka/znodes/topic.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { ignoreCodes } from "../../lib/error.ts";
import type { ToolSession } from "../zookeeper/tool-session.ts";

/** The deletions of topics that have not finished. Only ZooKeeper shows them. */

export interface DeletionFacts {
  /** The topics whose names are still taken. */
  readonly waiting: readonly { readonly topic: string; readonly ageMs: number; readonly replicas: readonly number[] }[];
  readonly ordered: readonly OrderedDeletions[];
}

/** The deleted topics that a broker has yet to remove. */
export interface OrderedDeletions {
  readonly broker: number;
  readonly topics: readonly string[];
}

type Reader = Pick<ToolSession, "getChildren" | "getData">;

const READS_AT_ONCE = 500;

export async function readDeletions(client: Reader, chroot: string, wallMs: number): Promise<DeletionFacts> {
  const waiting: DeletionFacts["waiting"][number][] = [];
  const readTopic = async (topic: string): Promise<void> => {
    const [request, znode] = await Promise.all([
      client.getData(chroot + paths.deleteTopic(topic)),
      client.getData(chroot + paths.topic(topic)),
    ]);
    if (!request.ok || !znode.ok) return;
    const replicas = [...decodeTopic(topic, znode.value.data).partitions.values()].flatMap((one) => one.replicas);
    waiting.push({ topic, ageMs: wallMs - request.value.stat.ctime, replicas: [...new Set(replicas)] });
  };
  const requested = await namesIn(client, chroot + paths.deleteTopics);
  await forEach(requested, READS_AT_ONCE, (topic) => readTopic(topic).catch(ignoreCodes("ERR_ZNODE")));
  return {
    waiting: waiting.toSorted((a, b) => (a.topic < b.topic ? -1 : 1)),
    ordered: await readOrderedDeletions(client, chroot),
  };
}

export async function readOrderedDeletions(client: Reader, chroot: string): Promise<OrderedDeletions[]> {
  const brokers = (await namesIn(client, chroot + paths.deletions)).filter((name) => /^\d+$/.test(name)).map(Number);
  const all = await Promise.all(
    brokers.map(async (broker) => {
      const names = await namesIn(client, chroot + paths.deletionsOf(broker));
      return { broker, topics: [...new Set(names.map(topicOfOrder))] };
    }),
  );
  return all.filter(({ topics }) => topics.length > 0);
}

async function namesIn(client: Reader, path: string): Promise<string[]> {
  const listed = await client.getChildren(path);
  return listed.ok ? listed.value.children.toSorted() : [];
}
