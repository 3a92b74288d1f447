import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { apacheKafkaClassPath, dumpLog } from "../support/apache/apache-kafka.ts";
import { KafkaCluster, type BrokerKind } from "../support/clusters/kafka-cluster.ts";
import { hasConfluentKafka } from "../support/clusters/producer-history.ts";
import {
  CONFLUENT_KAFKA,
  Driver,
  javaClient,
  KAFKAJS,
  PARTITIONS,
  streamsClassPath,
} from "../support/transactions/driver.ts";
import {
  createInternalTopics,
  INTERNAL_TOPICS,
  Scenario,
  settled,
  TRANSACTION_SETTINGS,
} from "../support/transactions/scenarios.ts";

/**
 * Third-party transactional clients on one cluster, which starts as ours and is mixed while its third broker is
 * swapped for Apache's. The tests run in order.
 */

const classPath = (await apacheKafkaClassPath("2.7.1")) ?? "";
const clients = [KAFKAJS, ...(hasConfluentKafka ? [CONFLUENT_KAFKA] : [])];
for (const version of ["2.7.1", "4.3.1"]) {
  const found = await streamsClassPath(version);
  if (found !== undefined) clients.push(javaClient(version, found));
}

const [OURS, SWAPPED] = [2, 3];

describe.runIf(classPath !== "")("transactions", { timeout: 180_000 }, () => {
  let cluster: KafkaCluster;
  let drivers: Driver[] = [];
  /** Each client's scenario of the latest `commitAbortAndFence`. */
  let finished: Scenario[] = [];

  beforeAll(async () => {
    cluster = await KafkaCluster.plan(["odradek", "odradek", "odradek"], classPath, { settings: TRANSACTION_SETTINGS });
    drivers = clients.map((client) => new Driver(client, cluster.bootstrap));
    // The first to start becomes the controller.
    await cluster.broker(1).start();
    await Promise.all([cluster.broker(OURS).start(), cluster.broker(SWAPPED).start()]);
    await createInternalTopics(cluster);
  });

  afterAll(async () => {
    await Promise.all(drivers.map((driver) => driver.kill()));
    await cluster?.close();
  });

  /** Lets every client finish before a failure is reported, so that the next test finds the drivers idle. */
  async function withEachClient<T>(work: (driver: Driver, index: number) => Promise<T>): Promise<T[]> {
    const running = drivers.map(work);
    await Promise.allSettled(running);
    return Promise.all(running);
  }

  async function commitAbortAndFence(name: string, transaction: number, group: number): Promise<void> {
    finished = await withEachClient(async (driver) => {
      const scenario = await Scenario.create(cluster, driver, name, { transaction, group });
      await scenario.commitAbortAndFence();
      return scenario;
    });
  }

  /** The swapped broker coordinates the transactions and their groups, and leads a partition, before and after. */
  async function swapDuringTransactions(kind: BrokerKind, signal: NodeJS.Signals): Promise<void> {
    const by = { transaction: SWAPPED, group: SWAPPED };
    const open = await withEachClient(async (driver) => {
      const committing = await Scenario.create(cluster, driver, `commit-${kind}-${signal}`, by);
      const aborting = await Scenario.create(cluster, driver, `abort-${kind}-${signal}`, by);
      for (const scenario of [committing, aborting]) await scenario.open("before", 7);
      return { committing, aborting };
    });

    const broker = cluster.broker(SWAPPED);
    await broker.stop(signal);
    await cluster.waitForDeregistration(SWAPPED);
    broker.switchTo(kind);
    await broker.start();
    const topics = open.flatMap(({ committing, aborting }) => [committing.topic, aborting.topic]);
    await settled(cluster, [...INTERNAL_TOPICS, ...topics, ...finished.map(({ topic }) => topic)]);

    await withEachClient(async (_, index) => {
      const { committing, aborting } = open[index]!;
      for (const scenario of [committing, aborting]) await scenario.send("after");
      await committing.end("commit");
      await aborting.end("abort");
      await committing.finish(["before", "after"], 7);
      await aborting.finish([], -1);
      // The new broker now serves aborted transactions that its predecessor indexed.
      await finished[index]!.check();
    });
  }

  test("commit, abort and fence on our cluster", async () => {
    await commitAbortAndFence("ours", OURS, SWAPPED);
  });

  test("Apache's DumpLogSegments decodes our transaction log", async () => {
    const segments = Array.from({ length: PARTITIONS }, (_, partition) =>
      cluster.broker(OURS).segments("__transaction_state", partition),
    ).flat();
    const { code, stdout, stderr } = await dumpLog(
      classPath,
      "--transaction-log-decoder",
      "--files",
      segments.join(","),
    );
    expect(code).toBe(0);
    expect(stdout + stderr).not.toMatch(/Exception|isvalid: false/);
    expect(finished).toHaveLength(clients.length);
    for (const { transactionalId, topic } of finished) {
      const records = stdout.split("\n").filter((line) => line.includes(`transactionalId=${transactionalId} `));
      const states = records.map((line) => /state=(\w+)/.exec(line)?.[1]);
      const [commit, abort] = ["Commit", "Abort"].map((end) => `Ongoing Prepare${end} Complete${end}`);
      expect(states.filter((state, index) => state !== states[index - 1]).join(" ")).toBe(
        `Empty ${commit} ${abort} ${abort} Empty ${commit} ${commit}`,
      );
      const prepared = records[states.indexOf("PrepareCommit")];
      for (const part of [`${topic}-0`, `${topic}-1`, `${topic}-2`, "__consumer_offsets-", "txnTimeoutMs=300000"])
        expect(prepared).toContain(part);
    }
  });

  test("open transactions end correctly when our broker is swapped for Apache's", () =>
    swapDuringTransactions("apache", "SIGTERM"));

  test("commit, abort and fence on a mixed cluster, where ours coordinates them and Apache's the group", async () => {
    await commitAbortAndFence("mixed-ours", OURS, SWAPPED);
  });

  test("commit, abort and fence on a mixed cluster, where Apache's coordinates them and ours the group", async () => {
    await commitAbortAndFence("mixed-theirs", SWAPPED, OURS);
  });

  test("open transactions end correctly when Apache's broker is swapped for ours", () =>
    swapDuringTransactions("odradek", "SIGTERM"));

  test("open transactions end correctly when our broker is killed and Apache's recovers its directory", () =>
    swapDuringTransactions("apache", "SIGKILL"));

  test("commit, abort and fence on a mixed cluster whose controller is Apache's", async () => {
    await cluster.moveControllerTo("apache");
    await commitAbortAndFence("their-controller", 1, OURS);
  });

  test("open transactions end correctly when Apache's broker is killed and ours recovers its directory", () =>
    swapDuringTransactions("odradek", "SIGKILL"));
});
