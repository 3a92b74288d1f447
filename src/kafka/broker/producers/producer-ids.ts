import { ignoreOperational } from "../../../lib/error.ts";
import { allocateProducerIdBlock } from "../../znodes/operations.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

/** How many producers can still start on a broker while ZooKeeper is down. Half a block. */
const RESERVED_IDS_MIN = 500;

/**
 * Allocates producer ids that are unique in the cluster, from blocks that the broker claims in ZooKeeper.
 * Source: kafka/coordinator/transaction/ProducerIdManager.scala.
 */
export class ProducerIds {
  readonly #zookeeper: ZooKeeperSession;
  readonly #brokerId: number;
  /** The unused ids, oldest block first. */
  readonly #blocks: { next: number; readonly last: number }[] = [];
  #claiming: Promise<void> | undefined;
  readonly #isStandby: () => boolean;
  #wasStandby: boolean;

  constructor(zookeeper: ZooKeeperSession, brokerId: number, isStandby: () => boolean) {
    this.#isStandby = isStandby;
    this.#wasStandby = isStandby();
    this.#zookeeper = zookeeper;
    this.#brokerId = brokerId;
  }

  /** Claims a block in the background if few ids are left. A failure surfaces in `next` once none are. */
  reserve(): void {
    const left = this.#blocks.reduce((sum, { next, last }) => sum + last - next + 1, 0);
    if (left < RESERVED_IDS_MIN) this.#claim().catch(ignoreOperational);
  }

  /** Rejects if a new block is needed and ZooKeeper is unavailable. */
  async next(): Promise<number> {
    if (!this.#wasStandby && this.#isStandby()) {
      // The source's producers may have the reserved ids. The follower has moved ZooKeeper's counter past theirs.
      this.#wasStandby = true;
      this.#blocks.length = 0;
    }
    while (this.#blocks[0] === undefined) await this.#claim();
    const block = this.#blocks[0];
    const id = block.next++;
    if (id === block.last) this.#blocks.shift();
    this.reserve();
    return id;
  }

  /** Concurrent callers wait for the same claim. */
  #claim(): Promise<void> {
    return (this.#claiming ??= this.#zookeeper
      .run(allocateProducerIdBlock(this.#brokerId), { unlessStalled: true })
      .then(({ first, last }) => void this.#blocks.push({ next: first, last }))
      .finally(() => (this.#claiming = undefined)));
  }
}
