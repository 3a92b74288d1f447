import { deepStrictEqual } from "node:assert";
import type { Configs } from "../../src/disaster-recovery/backup/topic-configs.ts";
import { withZooKeeper } from "../../src/cli/kafka/with-zookeeper.ts";
import type { Host } from "../../src/host/host.ts";
import type { ConfigResource } from "../../src/kafka/client/admin/cluster-admin.ts";
import type { TransactionalProducer } from "../../src/kafka/client/producer/transactional-producer.ts";
import { writeConsumerOffset } from "../../src/kafka/znodes/operations.ts";
import type { Step } from "../../src/kafka/znodes/requests.ts";
import { ZooKeeperSession } from "../../src/kafka/znodes/zookeeper-session.ts";
import { must } from "../../src/lib/assert.ts";
import { sumOf } from "../../src/lib/collections/lists.ts";
import type { Prng } from "../../src/lib/prng.ts";
import { changesBetween } from "../../src/disaster-recovery/restore/plan/configs.ts";
import { transactionalProducer } from "../kafka/transaction-clients.ts";
import type { OffsetsSite } from "../keep-offsets/site.ts";
import { commit, create } from "../keep-offsets/story.ts";
import { copyDisk } from "../operators/disk-copy.ts";

export const DAY_MS = 86_400_000;
/** A broker first applies retention this long after its start. */
export const FIRST_RETENTION_MS = 32_000;
export const GROUP = "billing";

const VALUE_BYTES = 6000;
const UPDATES_PER_DAY = 6;
export const BYTES_PER_DAY = (UPDATES_PER_DAY + 2) * VALUE_BYTES;

export function inZooKeeper<T>({ cluster }: OffsetsSite, host: Host, step: Step<T>): Promise<T> {
  const connect = must(cluster.brokerProperties(cluster.node(1)).get("zookeeper.connect"), "the ensemble").value;
  return withZooKeeper(connect, 10_000, host, (client) => new ZooKeeperSession(client).run(step));
}

export function passTime({ cluster }: OffsetsSite, ms: number): void {
  for (const node of [...cluster.machines, ...cluster.clients]) node.clock.step(ms);
}

/**
 * The applications of a cluster that lives for many days. `events` expires by the cluster's dynamic default, `state` is
 * compacted, and each transfer is a transaction over `debit` and `credit`. `accounts` is compacted too, and gets a key
 * each day that is never written again.
 */
export class AgingCluster {
  readonly site: OffsetsSite;
  /** The newest value of each key in `state`. */
  readonly state = new Map<string, string>();
  /** The offset of each such key in `accounts`. */
  readonly accounts = new Map<string, number>();
  readonly transfers: string[] = [];
  day = 0;
  retentionDays = 0;
  /** Of GROUP in `events`, both at its coordinator and in ZooKeeper. */
  offset = 0;
  /** The most that the broker's segments have held. With records this few, their indexes would outweigh them. */
  diskBytes = 0;
  segmentCount = 0;
  readonly #draws: Prng;
  readonly #producer: TransactionalProducer;

  constructor(site: OffsetsSite) {
    this.site = site;
    this.#draws = site.world.prng("applications");
    this.#producer = transactionalProducer(site.admin.client, "applications", 60_000);
  }

  async prepare(): Promise<void> {
    const { site } = this;
    // Timers do not follow the steps of the clock, so deleted segments would stay for weeks.
    await this.setConfigs({ type: "broker", name: "" }, { "log.segment.delete.delay.ms": "0" });
    await create(site, "events", 1, { "segment.bytes": "13000" });
    await create(site, "state", 1, {
      "cleanup.policy": "compact",
      "segment.bytes": "40000",
      "delete.retention.ms": String(10 * DAY_MS),
    });
    await create(site, "accounts", 1, {
      "cleanup.policy": "compact",
      "segment.bytes": "13000",
      "min.compaction.lag.ms": String(4 * DAY_MS),
    });
    for (const name of ["debit", "credit"]) await create(site, name, 1, { "retention.ms": "-1" });
    await this.changeConfigs();
    await site.world.settle(this.#producer.init());
    await site.world.run({ forMs: FIRST_RETENTION_MS });
  }

  async changeConfigs(): Promise<void> {
    this.retentionDays = this.#draws.between(11, 20);
    await this.setConfigs({ type: "broker", name: "" }, { "log.retention.ms": String(this.retentionDays * DAY_MS) });
    await this.setConfigs(
      { type: "topic", name: "state" },
      {
        "min.cleanable.dirty.ratio": this.#draws.pick(["0.01", "0.5"]),
        "min.compaction.lag.ms": String(this.#draws.below(3) * DAY_MS),
      },
    );
  }

  async setConfigs(resource: ConfigResource, configs: Configs): Promise<void> {
    const { world, admin } = this.site;
    deepStrictEqual((await world.settle(admin.cluster.alterConfigs(resource, changesBetween({}, configs)))).code, 0);
  }

  async liveOneDay(): Promise<void> {
    const { site } = this;
    const { world, cluster, admin } = site;
    passTime(site, DAY_MS);
    this.day++;
    await world.settle(this.#write());
    await commit(site, GROUP, "events", this.offset);
    await world.settle(inZooKeeper(site, admin.client.host, writeConsumerOffset(GROUP, "events", 0, this.offset)));
    const segments = copyDisk(cluster.node(1)).filter(({ path }) => path.endsWith(".log"));
    this.segmentCount = segments.length;
    this.diskBytes = Math.max(
      this.diskBytes,
      sumOf(segments, ({ content }) => content?.length ?? 0),
    );
    await world.run({ forMs: 1100 });
  }

  async #write(): Promise<void> {
    const large = (text: string): string => text.padEnd(VALUE_BYTES, ".");
    await this.#producer.begin();
    this.offset = await this.#send("events", "day", large(String(this.day)));
    const account = `account ${this.day}`;
    this.accounts.set(account, await this.#send("accounts", account, "open"));
    await this.#send("accounts", "total", large(String(this.day)));
    for (let count = 0; count < UPDATES_PER_DAY; count++) {
      // The higher keys change rarely, so their values outlive many snapshots.
      const key = String(this.#draws.below(this.#draws.chance(1, 20) ? 12 : 4));
      const value = this.#draws.chance(1, 8) ? null : large(`${this.day}-${count}`);
      await this.#send("state", key, value);
      if (value === null) this.state.delete(key);
      else this.state.set(key, value);
    }
    await this.#producer.commit();
  }

  async writeOne(topic: string, key: string, value: string | null): Promise<void> {
    await this.#producer.begin();
    await this.#send(topic, key, value);
    await this.#producer.commit();
  }

  /** Runs transfers back to back. */
  async transferUntil(isOver: () => boolean): Promise<void> {
    for (let count = 0; !isOver(); count++) {
      const name = `${this.day}-${count}`;
      await this.#producer.begin();
      for (const topic of ["debit", "credit"]) {
        await this.#send(topic, name, name);
        await this.site.admin.client.pause(this.#draws.below(200));
      }
      if (this.#draws.chance(1, 5)) await this.#producer.abort();
      else {
        await this.#producer.commit();
        this.transfers.push(name);
      }
    }
  }

  async #send(topic: string, key: string, value: string | null): Promise<number> {
    const record = { topic, partition: 0, key: Buffer.from(key), value: value === null ? null : Buffer.from(value) };
    return (await this.#producer.send(record)).offset;
  }
}
