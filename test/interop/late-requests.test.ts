import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { hasConfluentKafka } from "../support/clusters/producer-history.ts";
import { eventually, freePort } from "../support/harness/processes.ts";
import { DelayingRelay } from "../support/transactions/delaying-relay.ts";
import { CONFLUENT_KAFKA, Driver, franzGoClient, javaClient, KAFKAJS } from "../support/transactions/driver.ts";
import { createInternalTopics, Scenario, TRANSACTION_SETTINGS } from "../support/transactions/scenarios.ts";

/** Third-party clients behind a relay, which delivers a request of one transaction in the middle of the next. */

const classPath = (await apacheKafkaClassPath("2.7.1")) ?? "";
const newestClassPath = await apacheKafkaClassPath("4.4.0");
const clients = [
  hasConfluentKafka ? CONFLUENT_KAFKA : undefined,
  await franzGoClient(),
  javaClient("2.7.1", classPath),
  newestClassPath === undefined ? undefined : javaClient("4.4.0", newestClassPath),
].filter((client) => client !== undefined);

const { initProducerId, addPartitionsToTxn, produce, addOffsetsToTxn, txnOffsetCommit, endTxn } = apis;
const REQUESTS = [initProducerId, addPartitionsToTxn, produce, addOffsetsToTxn, txnOffsetCommit, endTxn];
const SETTINGS = {
  ...TRANSACTION_SETTINGS,
  "min.insync.replicas": 1,
  "offsets.topic.replication.factor": 1,
  "transaction.state.log.replication.factor": 1,
  "transaction.state.log.min.isr": 1,
};

describe.runIf(classPath !== "")("late requests", { timeout: 90_000 }, () => {
  let cluster: KafkaCluster;
  let relay: DelayingRelay;
  let relayPort: number;
  const refusals = () => cluster.broker(1).output.match(/Refused a transactional request/g)?.length ?? 0;

  beforeAll(async () => {
    cluster = await KafkaCluster.plan(["odradek"], classPath, { settings: SETTINGS });
    const broker = cluster.broker(1);
    const hiddenPort = await freePort();
    relayPort = await freePort();
    relay = new DelayingRelay(hiddenPort);
    await relay.listen(relayPort);
    await broker.start({
      listeners: `PLAINTEXT://${broker.bootstrap},RELAYED://127.0.0.1:${hiddenPort}`,
      "advertised.listeners": `PLAINTEXT://${broker.bootstrap},RELAYED://127.0.0.1:${relayPort}`,
      "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,RELAYED:PLAINTEXT",
    });
    await createInternalTopics(cluster);
  });

  afterAll(async () => {
    relay?.close();
    await cluster?.close();
  });

  describe.each(clients)("$name", (client) => {
    let driver: Driver;
    const create = (name: string) => Scenario.create(cluster, driver, name, { transaction: 1, group: 1 });

    beforeAll(() => {
      driver = new Driver(client, `127.0.0.1:${relayPort}`);
      return () => driver.kill();
    });

    test("nothing is refused without a delay", async () => {
      const before = refusals();
      await (await create("healthy")).commitAbortAndFence();
      expect(refusals()).toBe(before);
    });

    test.each(REQUESTS)("a late $name leaves the next transaction whole", async (api) => {
      const before = refusals();
      relay.holdNext(api);
      const scenario = await create(api.name);
      await scenario.open("unwanted", 1);
      await scenario.end("abort");
      await scenario.open("debit", 2);
      await relay.deliver();
      await scenario.send("credit");
      await scenario.end("commit");
      await scenario.finish(["debit", "credit"], 2);
      await eventually("the refusal is logged", () => refusals() === before + 1);
    });
  });

  describe("kafkajs", () => {
    let driver: Driver;
    const create = (name: string) => Scenario.create(cluster, driver, name, { transaction: 1, group: 1 });

    beforeAll(() => {
      driver = new Driver(KAFKAJS, `127.0.0.1:${relayPort}`);
      return () => driver.kill();
    });

    test("nothing is refused without a delay", async () => {
      const before = refusals();
      await (await create("healthy")).commitAbortAndFence();
      expect(refusals()).toBe(before);
    });

    test("it never repeats an EndTxn, so a new producer's epoch stops the late one", async () => {
      const scenario = await create("late");
      await scenario.open("unwanted", 1);
      relay.holdNext(endTxn);
      await expect(scenario.end("abort")).rejects.toThrow(/connection/i);
      await expect(scenario.open("next")).rejects.toThrow(/ABORTING/);
      await driver.call("init", scenario.topic, scenario.transactionalId);
      await scenario.open("debit", 2);
      await relay.deliver();
      await scenario.send("credit");
      await scenario.end("commit");
      await scenario.finish(["debit", "credit"], 2);
    });

    // Its driver connects at "init", and sends InitProducerId only with the first transaction.
    test("a standby that connected first takes over", async () => {
      const before = refusals();
      const scenario = await create("standby");
      await driver.call("init", "active", scenario.transactionalId);
      await scenario.open("fenced", 1, "active");
      await scenario.open("standby", 2);
      await scenario.end("commit");
      await scenario.finish(["standby"], 2);
      await eventually("the refusal is logged", () => refusals() === before + 1);
    });
  });
});
