import { ZERO_UUID } from "../../../codec/model.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { Slots } from "../../../lib/async/slots.ts";
import type { TopicIdentity } from "../../log/files/topic-identity.ts";
import { creationOf } from "../../znodes/operations.ts";
import { decodeTopic } from "../../znodes/topic.ts";
import { topicId } from "../../znodes/topic-id.ts";
import { paths } from "../../znodes/paths.ts";
import { ZNODES_AT_ONCE } from "../../znodes/batches.ts";
import { exists, sendAfterSync, sendOne, getData, ZkCode } from "../../znodes/requests.ts";
import { isOutage, type RunOptions, type ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

interface TopicNames {
  readonly topics: readonly string[];
}

interface FoundTopic {
  readonly id: string;
  readonly identity: TopicIdentity | undefined;
}

/**
 * Topic ids exist only for clients. Each broker derives a topic's id from its znode, and caches it while the topic is
 * in the metadata.
 */
export class TopicIds {
  readonly #zookeeper: ZooKeeperSession;
  readonly #clusterId: string;
  readonly #ids = new Map<string, FoundTopic>();
  readonly #names = new Map<string, string>();
  /** ZooKeeper lookups in flight, by topic. Concurrent callers share one. */
  readonly #lookups = new Map<string, Promise<FoundTopic | undefined>>();
  readonly #reads = new Slots(ZNODES_AT_ONCE);
  #synced: Promise<string | undefined> | undefined;
  #version = 0;
  /** Whether a topic of the metadata may have neither a cached id nor a lookup in flight. */
  #hasGaps = true;

  constructor(zookeeper: ZooKeeperSession, clusterId: string) {
    this.#zookeeper = zookeeper;
    this.#clusterId = clusterId;
  }

  /** Increases whenever an id is forgotten. */
  get version(): number {
    return this.#version;
  }

  /** Resolves with undefined if the topic has no znode, or if its id is not cached and ZooKeeper is down. */
  idOf(topic: string): Promise<string | undefined> {
    const known = this.#ids.get(topic);
    if (known !== undefined) return Promise.resolve(known.id);
    const inFlight = this.#lookups.get(topic);
    if (inFlight !== undefined) return inFlight.then((found) => found?.id);
    this.#synced ??= this.#sync();
    const lookup = this.#synced
      .then((cluster) => this.#reads.run(() => this.#lookUp(topic, cluster, { unlessStalled: true })))
      .catch((error: unknown) => {
        if (isOutage(error)) return undefined;
        throw error;
      });
    this.#lookups.set(topic, lookup);
    const keep = (found?: FoundTopic): void => {
      // A topic that was deleted during the lookup may have been recreated with another id.
      if (this.#lookups.get(topic) !== lookup) return;
      this.#lookups.delete(topic);
      this.#hasGaps ||= found === undefined;
      if (found === undefined) return;
      this.#ids.set(topic, found);
      this.#names.set(found.id, topic);
    };
    lookup.then(keep, () => keep());
    return lookup.then((found) => found?.id);
  }

  /** Caches ids before clients ask, when ZooKeeper may be down. A lookup that fails is repeated on first use. */
  async prefetch(topics: readonly string[]): Promise<void> {
    const lookups = topics.filter((topic) => !this.#ids.has(topic)).map((topic) => this.idOf(topic));
    for (const one of await Promise.allSettled(lookups)) if (one.status === "rejected") ignoreOperational(one.reason);
  }

  /**
   * Like `prefetch`, for all topics of the metadata. Each update of the metadata must call it with its topics, because
   * the others are visited only if an id may be missing.
   */
  async prefetchAll(metadata: TopicNames, updatedTopics?: readonly string[]): Promise<void> {
    await this.prefetch(this.#takeGaps(metadata) ?? updatedTopics ?? [...this.#lookups.keys()]);
  }

  #takeGaps(metadata: TopicNames): readonly string[] | undefined {
    if (!this.#hasGaps) return undefined;
    this.#hasGaps = false;
    return metadata.topics;
  }

  /** Undefined until `idOf` has found it. */
  cachedIdOf(topic: string): string | undefined {
    return this.#ids.get(topic)?.id;
  }

  /** It is cached with the id. Unlike the id, it stays the same when another controller gives the topic a new one. */
  cachedIdentityOf(topic: string): TopicIdentity | undefined {
    return this.#ids.get(topic)?.identity;
  }

  /** Knows only the ids that have been looked up. */
  nameOf(id: string): string | undefined {
    return this.#names.get(id);
  }

  /** Looks up ids so that `nameOf` knows each requested id that belongs to a topic in the metadata. */
  async learn(requested: readonly { readonly topicId: string }[], metadata: TopicNames): Promise<void> {
    if (requested.every(({ topicId: id }) => id === ZERO_UUID || this.#names.has(id))) return;
    const topics = this.#takeGaps(metadata) ?? [...this.#lookups.keys()];
    await Promise.all(topics.filter((topic) => !this.#ids.has(topic)).map((topic) => this.idOf(topic)));
  }

  async #lookUp(topic: string, cluster?: string, options?: RunOptions): Promise<FoundTopic | undefined> {
    const node = await this.#zookeeper.run(sendOne(getData(paths.topic(topic))), options);
    if (node.code !== ZkCode.OK || node.stat === undefined) return undefined;
    const id = topicId(this.#clusterId, topic, node.stat.czxid, decodeTopic(topic, node.data).rest);
    return { id, identity: cluster === undefined ? undefined : { cluster, topic: creationOf(node.stat) } };
  }

  /**
   * The ZooKeeper server may lag behind the controller, and a stale id would stay cached. Lookups in the same turn
   * share one sync. Resolves with the creation of /cluster/id.
   */
  async #sync(): Promise<string | undefined> {
    await Promise.resolve();
    this.#synced = undefined;
    const replies = await this.#zookeeper.run(sendAfterSync([exists(paths.clusterId)]), { unlessStalled: true });
    const stat = replies[0]?.stat;
    return stat && creationOf(stat);
  }

  /** Drops the cached ids that no longer match ZooKeeper. All stay available during the check. */
  async verify(): Promise<void> {
    const cached = [...this.#ids];
    await this.#zookeeper.run(sendOne({ op: "sync", path: "/" }));
    await forEach(cached, ZNODES_AT_ONCE, async ([topic, { id }]) => {
      if ((await this.#lookUp(topic))?.id === id) return;
      this.forget(topic);
      this.#hasGaps = true;
    });
  }

  /** For when topics may have been deleted and recreated without this broker being notified. */
  forgetAll(): void {
    this.#version++;
    this.#hasGaps = true;
    this.#lookups.clear();
    this.#ids.clear();
    this.#names.clear();
  }

  forget(topic: string): void {
    this.#lookups.delete(topic);
    const id = this.#ids.get(topic)?.id;
    if (id === undefined) return;
    this.#version++;
    this.#ids.delete(topic);
    this.#names.delete(id);
  }
}
