import { expect } from "vitest";
import { ShareGroupAdmin } from "../../../../src/kafka/client/admin/share-group-admin.ts";
import type { KafkaClient } from "../../../../src/kafka/client/kafka-client.ts";
import { inclusiveRange } from "../../share-requests/conversation.ts";
import type { KafkaCluster, Settings } from "../../clusters/kafka-cluster.ts";
import { startCluster } from "../../clusters/odradek-cluster.ts";
import { ownClient } from "../../clusters/own-client.ts";
import { run } from "../../harness/processes.ts";
import { PATIENTLY } from "./worker.ts";

const PARTITIONS = 3;

const QUEUE_SETTINGS = {
  "offsets.topic.num.partitions": 1,
  "group.share.heartbeat.interval.ms": 500,
  "group.share.min.heartbeat.interval.ms": 500,
  "group.share.session.timeout.ms": 10_000,
  "group.share.min.session.timeout.ms": 10_000,
};

/** Three brokers. A queue is a topic with a partition on each of them, and the share group of the same name. */
export class QueueCluster {
  readonly cluster: KafkaCluster;
  readonly #client: KafkaClient;
  readonly #admin: ShareGroupAdmin;

  private constructor(cluster: KafkaCluster) {
    this.cluster = cluster;
    this.#client = ownClient(cluster.bootstrap);
    this.#admin = new ShareGroupAdmin(this.#client);
  }

  static async start(settings: Settings = {}): Promise<QueueCluster> {
    return new QueueCluster(await startCluster({ settings: { ...QUEUE_SETTINGS, ...settings } }));
  }

  async create(name: string): Promise<void> {
    await this.cluster.createTopic(name, PARTITIONS);
    await this.cluster.inSync(name);
    const offsets = inclusiveRange(0, PARTITIONS - 1).map((partition) => ({ topic: name, partition, startOffset: 0 }));
    await this.#admin.alterOffsets(name, offsets);
  }

  /** Writes each job exactly once, also while a broker is down. */
  async add(name: string, jobs: readonly string[], codec = "none"): Promise<void> {
    const args = `-P -E -b ${this.cluster.bootstrap} -t ${name} -K : -z ${codec} -X enable.idempotence=true`.split(" ");
    const input = jobs.map((job) => `${job}:${job}\n`).join("");
    const { code, stderr } = await run("kcat", args, { input, timeoutMs: PATIENTLY.timeout });
    if (code !== 0) throw new Error(`kcat failed to produce: ${stderr}`);
  }

  async untilAssigned(name: string, count: number): Promise<void> {
    const assigned = async () => {
      const [group] = await this.#admin.describe([name]);
      return group?.members.filter(({ assignment }) => assignment.topicPartitions.length > 0);
    };
    await expect.poll(assigned, PATIENTLY).toHaveLength(count);
  }

  async untilFinished(name: string): Promise<void> {
    await expect
      .poll(async () => (await this.#admin.offsets(name)).map(({ lag }) => lag), PATIENTLY)
      .toEqual([0, 0, 0]);
  }

  async close(): Promise<void> {
    await this.#client.close();
    await this.cluster.close();
  }
}
