import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import {
  expectIdenticalReplicas,
  FAULT_TOPICS,
  FaultWorkload,
  hasFaultClients,
} from "../support/clusters/fault-workload.ts";
import { KafkaCluster, type BrokerKind } from "../support/clusters/kafka-cluster.ts";
import { GROUP_SETTINGS } from "../support/clusters/odradek-cluster.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { ZooKeeperEnsemble, type MemberKind } from "../support/zookeeper/zookeeper-ensemble.ts";

/**
 * Two of our brokers and one of Apache Kafka 2.7.1, on an ensemble of two of our members and one of Apache
 * ZooKeeper 3.5.9. Every broker, the ZooKeeper leader and the controller are killed while FaultWorkload
 * runs: first under our controller, then under Apache's. The tests share the cluster and run in order.
 * MIXED_CLUSTER=apache,apache,apache runs them on Apache's brokers only.
 */

const KINDS = (process.env["MIXED_CLUSTER"] ?? "odradek,odradek,apache").split(",") as BrokerKind[];
const MEMBERS: readonly MemberKind[] = ["odradek", "odradek", "apache-3.5.9"];

const classPath = (await apacheKafkaClassPath("2.7.1")) ?? "";
const able = hasFaultClients && classPath !== "";
if (!able)
  reportSkipped(
    "the faults of our brokers in one cluster with Apache's: it needs kcat, confluent-kafka and Apache Kafka 2.7.1",
  );

/** Allows for 6 s session timeouts and JVM start-up. */
const SLOW = { timeout: 240_000 };

describe.runIf(able)("killing each process of a mixed cluster", () => {
  let ensemble: ZooKeeperEnsemble;
  let cluster: KafkaCluster;
  let workload: FaultWorkload;

  beforeAll(async () => {
    ensemble = await ZooKeeperEnsemble.plan(MEMBERS);
    await ensemble.start();
    const zookeeper = { connect: ensemble.connect(), stop: () => ensemble.close() };
    cluster = await KafkaCluster.plan(KINDS, classPath, {
      settings: { ...GROUP_SETTINGS, "offsets.topic.num.partitions": 6 },
      zookeeper,
    });
    await Promise.all(cluster.brokers.map((broker) => broker.start()));
    workload = await FaultWorkload.begin(cluster.bootstrap);
    await workload.waitForMore(50);
  }, 120_000);

  afterAll(async () => {
    await workload?.kill();
    await cluster?.close();
  });

  /**
   * Kills a broker and checks that the others continue. With `atOnce` it restarts before its session
   * expires, which Apache's broker cannot do.
   */
  async function kill(id: number, { atOnce }: { readonly atOnce: boolean }): Promise<void> {
    const broker = cluster.broker(id);
    await broker.kill();
    if (!atOnce || broker.kind === "apache") {
      await workload.waitForMore(30);
      await cluster.waitForDeregistration(id);
    }
    await broker.start();
    for (const topic of FAULT_TOPICS) await cluster.inSync(topic);
    await workload.waitForMore(30);
  }

  describe.each([
    { kind: KINDS[0] ?? "odradek", atOnce: false },
    { kind: KINDS[2] ?? "apache", atOnce: true },
  ])("the controller is a broker of kind $kind", ({ kind, atOnce }) => {
    let controller = 0;

    beforeAll(async () => {
      await cluster.moveControllerTo(kind);
      controller = (await cluster.controller()) ?? 0;
      await workload.waitForMore(30);
    }, SLOW.timeout);

    test("clients make progress after each other broker is killed", SLOW, async () => {
      for (const { id } of cluster.others(controller)) await kill(id, { atOnce });
    });

    test("clients make progress after the ZooKeeper leader is killed", SLOW, async () => {
      const leader = await ensemble.leader();
      await leader.kill();
      await workload.waitForMore(30);
      await ensemble.start();
      await workload.waitForMore(30);
    });

    test("clients make progress after the controller is killed", SLOW, async () => {
      expect(await cluster.controller()).toBe(controller);
      expect(cluster.broker(controller).kind).toBe(kind);
      await kill(controller, { atOnce });
    });
  });

  test(
    "no acknowledged record is lost or reordered, idempotent writes have no duplicates, and the group reads all without rewinding",
    SLOW,
    async () => {
      await workload.expectNothingLost();
    },
  );

  test("all replicas are identical, and stay so when the brokers have stopped", SLOW, async () => {
    await workload.leave();
    const stop = async (): Promise<void> => void (await Promise.all(cluster.brokers.map((broker) => broker.stop())));
    await expectIdenticalReplicas(
      cluster.brokers.map(({ logDir }) => logDir),
      stop,
    );
  });
});
