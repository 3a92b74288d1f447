import { ZERO_UUID } from "../../../codec/model.ts";
import { decodeTopic } from "../../znodes/topic.ts";
import { topicId } from "../../znodes/topic-id.ts";
import { paths } from "../../znodes/paths.ts";
import { askOne, getData, ZkCode } from "../../znodes/requests.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

/**
 * Topic ids, which exist towards clients only: each broker derives them from the topic's znode, at first use, and
 * keeps them while the topic is in its metadata.
 */
export class TopicIds {
  readonly #zookeeper: ZooKeeperSession;
  readonly #clusterId: string;
  readonly #ids = new Map<string, string>();
  readonly #names = new Map<string, string>();
  /** By topic: what ZooKeeper is being asked for, once for all who want it. */
  readonly #asked = new Map<string, Promise<string | undefined>>();
  #synced: Promise<void> | undefined;

  constructor(zookeeper: ZooKeeperSession, clusterId: string) {
    this.#zookeeper = zookeeper;
    this.#clusterId = clusterId;
  }

  /** Undefined where the topic has no znode (any more). */
  idOf(topic: string): Promise<string | undefined> {
    const known = this.#ids.get(topic);
    if (known !== undefined) return Promise.resolve(known);
    const underWay = this.#asked.get(topic);
    if (underWay !== undefined) return underWay;
    const answer = this.#ask(topic);
    this.#asked.set(topic, answer);
    const keep = (id?: string): void => {
      // A topic that went while ZooKeeper was asked may have come again, with another id.
      if (this.#asked.get(topic) !== answer) return;
      this.#asked.delete(topic);
      if (id === undefined) return;
      this.#ids.set(topic, id);
      this.#names.set(id, topic);
    };
    answer.then(keep, () => keep());
    return answer;
  }

  /** Of the ids learned so far. */
  nameOf(id: string): string | undefined {
    return this.#names.get(id);
  }

  /** Makes `nameOf` know every id that is asked for, as far as a topic in the metadata has it. */
  async learn(
    asked: readonly { readonly topicId: string }[],
    metadata: { readonly topics: readonly string[] },
  ): Promise<void> {
    if (asked.every(({ topicId: id }) => id === ZERO_UUID || this.#names.has(id))) return;
    await Promise.all(metadata.topics.filter((topic) => !this.#ids.has(topic)).map((topic) => this.idOf(topic)));
  }

  async #ask(topic: string): Promise<string | undefined> {
    this.#synced ??= this.#sync();
    await this.#synced;
    const node = await this.#zookeeper.run(askOne(getData(paths.topic(topic))));
    if (node.code !== ZkCode.OK || node.stat === undefined) return undefined;
    return topicId(this.#clusterId, topic, node.stat.czxid, decodeTopic(topic, node.data).rest);
  }

  /** ZooKeeper's member may lag behind the controller, and an id is kept. One sync serves all who ask in the same turn. */
  async #sync(): Promise<void> {
    await Promise.resolve();
    this.#synced = undefined;
    await this.#zookeeper.run(askOne({ op: "sync", path: "/" }));
  }

  /** Forgets the ids that ZooKeeper does not bear out any more. All are served meanwhile. */
  async verify(): Promise<void> {
    await Promise.all(
      [...this.#ids].map(async ([topic, id]) => {
        if ((await this.#ask(topic)) !== id) this.forget(topic);
      }),
    );
  }

  /** Topics may have been deleted, and made again, without a word to this broker. */
  forgetAll(): void {
    this.#asked.clear();
    this.#ids.clear();
    this.#names.clear();
  }

  forget(topic: string): void {
    this.#asked.delete(topic);
    const id = this.#ids.get(topic);
    if (id === undefined) return;
    this.#ids.delete(topic);
    this.#names.delete(id);
  }
}
