import { resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readLayout } from "../../src/admin/rebalance/survey.ts";
import { listReassignments } from "../../src/kafka/client/admin/reassignments.ts";
import { FaultWorkload, hasFaultClients } from "../support/clusters/fault-workload.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { ODRADEK, odradek } from "../support/clusters/local-cluster.ts";
import { GROUP_SETTINGS } from "../support/clusters/odradek-cluster.ts";
import { ownClient } from "../support/clusters/own-client.ts";
import { eventually, run, ServerProcess } from "../support/harness/processes.ts";
import { ZooKeeperEnsemble } from "../support/zookeeper/zookeeper-ensemble.ts";

const PERF_TEST = resolve(import.meta.dirname, "../../bin/kafka-producer-perf-test.sh");

test.runIf(hasFaultClients)(
  "a fourth broker is filled and drained while the controller is killed, and no record is lost",
  { timeout: 180_000 },
  async () => {
    const ensemble = await ZooKeeperEnsemble.plan(["odradek", "odradek", "odradek"]);
    await ensemble.start();
    const cluster = await KafkaCluster.plan(["odradek", "odradek", "odradek", "odradek"], "", {
      // Small fetches, so that the throttle holds the moves back.
      settings: { ...GROUP_SETTINGS, "offsets.topic.num.partitions": 2, "replica.fetch.max.bytes": 16_384 },
      zookeeper: { connect: ensemble.connect(), stop: () => ensemble.close() },
    });
    onTestFinished(() => cluster.close());
    const three = cluster.brokers.slice(0, 3);
    await Promise.all(three.map((broker) => broker.start()));
    const bootstrap = three.map((broker) => broker.bootstrap).join(",");
    const words = (line: string): string[] => [...line.split(" "), "--bootstrap", bootstrap];
    const client = ownClient(bootstrap);
    onTestFinished(() => client.close());
    const moving = async (): Promise<boolean> => (await listReassignments(client, 10_000)).length > 0;
    const heldByFourth = async (): Promise<number> =>
      (await readLayout(client)).partitions.filter(({ replicas }) => replicas.includes(4)).length;

    const workload = await FaultWorkload.begin(bootstrap);
    onTestFinished(() => workload.kill());
    expect(await odradek(words("topics create ballast --partitions 4 --replication-factor 3"))).toMatchObject({
      code: 0,
    });
    const load = `--topic ballast --num-records 2000 --record-size 1000 --throughput -1 --producer-props acks=all`;
    expect(await run(PERF_TEST, [...load.split(" "), `bootstrap.servers=${bootstrap}`])).toMatchObject({ code: 0 });
    await workload.waitForMore(5);
    await cluster.broker(4).start();
    await eventually("broker 4 is known", async () => (await readLayout(client)).brokers.length === 4);

    const filling = new ServerProcess(ODRADEK, words("rebalance --execute --throttle 192K"));
    onTestFinished(async () => void (await filling.stop("SIGKILL")));
    await eventually("partitions are moving", moving);
    const controller = cluster.broker(await eventually("a controller", () => cluster.controller()));
    await controller.kill();
    await cluster.waitForDeregistration(controller.id);
    await controller.start();
    expect([await filling.ended(), filling.output]).toEqual([0, expect.stringContaining("The cluster is balanced.")]);
    // A quarter of 12 partitions with three replicas each.
    await eventually("broker 4 holds its share", async () => (await heldByFourth()) === 9);
    await workload.waitForMore(5);

    const interrupted = new ServerProcess(ODRADEK, words("rebalance --drain 4 --execute --throttle 1K"));
    onTestFinished(async () => void (await interrupted.stop("SIGKILL")));
    await eventually("partitions are moving", moving);
    await interrupted.stop("SIGINT");
    expect(await odradek(words("rebalance --drain 4 --execute"))).toMatchObject({
      code: 0,
      stdout: expect.stringContaining("Broker 4 holds no replicas"),
    });
    await eventually("broker 4 is empty", async () => (await heldByFourth()) === 0);
    expect((await odradek(words("topics describe --internal"))).stdout).not.toContain("throttled");
    await cluster.broker(4).stop();
    await workload.waitForMore(5);
    await workload.expectNothingLost();
  },
);
