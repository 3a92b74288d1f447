import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { transactionalProducer } from "../../sim/kafka/transaction-clients.ts";
import { ClusterAdmin } from "../../src/kafka/client/admin/cluster-admin.ts";
import type { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { DeadLetterConfig } from "../../src/kafka/protocol/dead-letters.ts";
import { isOperational } from "../../src/lib/error.ts";
import { JVM_MS_MAX, NEWEST_KAFKA } from "../support/apache/newest-kafka.ts";
import { QueueCluster } from "../support/client-matrix/share/queue-cluster.ts";
import { franzGoWorker, javaWorker, librdkafkaWorker, Worker } from "../support/client-matrix/share/worker.ts";
import { ownClient } from "../support/clusters/own-client.ts";
import { eventually } from "../support/harness/processes.ts";
import { readLetters } from "../../sim/queues/letters.ts";

/** Workers in Java, Python and Go take jobs from transactional producers, while each broker is killed in turn. */

const [QUEUE, LETTERS] = ["jobs", "dlq.jobs"];
const KINDS = ["good", "good", "good", "good", "good", "good", "good", "flaky", "bad", "poison"];
const programs = [await javaWorker(NEWEST_KAFKA), await librdkafkaWorker(), await franzGoWorker()];
const mustFail = (job: string) => /^(bad|poison)-/.test(job);

/** A transaction whose commit fails is in neither list. */
class Feed {
  readonly committed: string[] = [];
  readonly aborted: string[] = [];
  isStopped = false;
  #transactions = 0;

  async run(client: KafkaClient, id: string): Promise<void> {
    for (let isDone = false; !isDone;) {
      const producer = transactionalProducer(client, id, 30_000);
      try {
        await producer.init();
        while (!this.isStopped) await this.#transact(producer);
        isDone = true;
      } catch (error) {
        if (!isOperational(error)) throw error;
      }
      await producer.close();
    }
  }

  async #transact(producer: ReturnType<typeof transactionalProducer>): Promise<void> {
    const serial = this.#transactions++;
    const jobs = KINDS.map((kind, at) => `${kind}-${serial * KINDS.length + at}`);
    await producer.begin();
    await Promise.all(
      jobs.map((job) => producer.send({ topic: QUEUE, key: Buffer.from(job), value: Buffer.from(job) })),
    );
    const aborts = serial % 5 === 0;
    await (aborts ? producer.abort() : producer.commit());
    (aborts ? this.aborted : this.committed).push(...jobs);
    await sleep(200);
  }
}

test.runIf(!programs.includes(undefined))(
  "every job ends accepted or as a dead letter",
  { timeout: 5 * JVM_MS_MAX },
  async () => {
    const queues = await QueueCluster.start({ "transaction.state.log.num.partitions": 3 });
    const { cluster } = queues;
    const client = ownClient(cluster.bootstrap);
    onTestFinished(() => queues.close());
    onTestFinished(() => client.close());
    await queues.create(QUEUE);
    await cluster.createTopic(LETTERS, 1);
    const configure = (type: "topic" | "group", name: string, key: string, value: string) =>
      new ClusterAdmin(client).alterConfigs({ type, name }, [{ kind: "set", name: key, value }]);
    await configure("topic", LETTERS, DeadLetterConfig.groupEnable, "true");
    await configure("group", QUEUE, DeadLetterConfig.topicName, LETTERS);
    await configure("group", QUEUE, DeadLetterConfig.copyRecord, "true");
    await configure("group", QUEUE, "share.isolation.level", "read_committed");
    const workers = programs.map((program) => new Worker(program!, QUEUE, { "bootstrap.servers": cluster.bootstrap }));
    await queues.untilAssigned(QUEUE, workers.length);

    const feed = new Feed();
    const feeding = Promise.all(["first", "second"].map((id) => feed.run(client, id)));
    const stopFeeding = async () => {
      feed.isStopped = true;
      await feeding;
    };
    onTestFinished(stopFeeding);
    const untilAllWork = () => {
      const goals = workers.map(({ confirmed }) => confirmed.length + 30);
      const isReached = () => workers.every(({ confirmed }, at) => confirmed.length >= goals[at]!);
      return eventually("every worker has finished more jobs", isReached, JVM_MS_MAX);
    };
    for (const broker of cluster.brokers) {
      await untilAllWork();
      await broker.kill();
      await untilAllWork();
      await broker.start();
      for (const topic of [QUEUE, LETTERS, "__consumer_offsets", "__transaction_state"]) await cluster.inSync(topic);
    }
    await stopFeeding();
    await queues.untilFinished(QUEUE);

    const letters = (await readLetters(client, LETTERS)).map(({ value }) => String(value));
    const deliveries = workers.flatMap(({ delivered }) => delivered);
    // A kill can take the confirmation of an acceptance, so this follows the workers' own rule.
    const accepted = deliveries.filter(
      ({ job, count }) => job.startsWith("good") || (job.startsWith("flaky") && count > 1),
    );
    const ended = new Set([...letters, ...accepted.map(({ job }) => job)]);
    expect(feed.committed.filter((job) => !ended.has(job))).toEqual([]);
    expect(feed.aborted.filter((job) => ended.has(job))).toEqual([]);
    expect(letters.filter((job) => !mustFail(job))).toEqual([]);
    const failed = feed.committed.filter(mustFail);
    console.log(`${feed.committed.length} committed jobs, ${failed.length} of them failing; ${letters.length} letters`);
  },
);
