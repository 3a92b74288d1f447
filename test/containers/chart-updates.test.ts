import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { TOGETHER_MS } from "../../src/container/stop-safety.ts";
import { ServerNetwork } from "../nemesis/server-network.ts";
import { eventually } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { chartCluster } from "./chart-cluster.ts";
import { hasTools, SECURE } from "./kubernetes.ts";

const noNetwork = await ServerNetwork.unavailableReason();
if (noNetwork !== undefined) reportSkipped(`the chart's pods: ${noNetwork}`);

const NO_QUORUM = "ZooKeeper would lose its quorum";
const GAVE_UP = "without further waiting";

/** Clean stops in this order, each with all other pods serving. */
function inTurn(...ordinals: number[]) {
  return ordinals.map((ordinal) => {
    const others = ordinals.filter((each) => each !== ordinal).map((each) => `kafka-${each}`);
    return { name: `kafka-${ordinal}`, code: 0, left: expect.arrayContaining(others) };
  });
}

describe.runIf(hasTools() && noNetwork === undefined)("under Kubernetes' controllers", { timeout: 600_000 }, () => {
  test("the pods start cold, are updated, hold an update while one is down, and are uninstalled", async () => {
    const cluster = await chartCluster({});
    const { kubelet } = cluster;
    kubelet.down.add("kafka-1").add("kafka-2");
    await cluster.deploy(1);
    await eventually("kafka-0 has started", () => kubelet.containers.get("kafka-0")?.process.output || undefined);
    const { spec, exec } = cluster.pod("kafka-0");
    await eventually(
      "it is live without a quorum",
      async () => (await exec(spec.livenessProbe.exec.command)).code === 0,
    );
    expect(await exec(spec.readinessProbe.exec.command)).toMatchObject({ code: 1 });
    kubelet.down.clear();
    await cluster.rolledOut();

    const producer = await cluster.startProducer();
    await cluster.deploy(2);
    await cluster.rolledOut();
    expect(kubelet.stops.splice(0)).toEqual(inTurn(2, 1, 0));

    await kubelet.fail("kafka-0");
    await cluster.deploy(3);
    await cluster.waits("kafka-2", NO_QUORUM);
    await producer.progresses();
    expect(await cluster.inPod("topics create during --replication-factor 2")).toMatchObject({ code: 0 });
    expect(kubelet.stops).toEqual([]);
    kubelet.down.clear();
    await cluster.rolledOut();
    expect(kubelet.stops.splice(0)).toEqual(inTurn(2, 1, 0));
    expect([...kubelet.containers.values()].map((each) => each.spec.image)).toEqual(Array(3).fill("odradek:3"));
    await producer.finish();

    expect(await cluster.helm("uninstall kafka")).toMatchObject({ code: 0 });
    expect(await cluster.emptied()).not.toContain(GAVE_UP);
    expect(kubelet.stops.map(({ code }) => code)).toEqual([0, 0, 0]);
  });

  test("a failure during an update and then a rollback stop no pod, but an uninstall does", async () => {
    const cluster = await chartCluster({ config: { "zookeeper.session.timeout.ms": 18_000 } });
    const { kubelet } = cluster;
    await cluster.deploy(1);
    await cluster.rolledOut();
    const producer = await cluster.startProducer();
    const updateFrom = (partition: number) =>
      cluster.api("PATCH", "apps/v1", "statefulsets/kafka", {
        spec: { updateStrategy: { rollingUpdate: { partition } } },
      });
    await updateFrom(2);
    const first = cluster.pod("kafka-2");
    await cluster.deploy(2);
    await eventually("kafka-2 is back", () => cluster.pod("kafka-2") !== first);
    await eventually("it is in sync", async () => (await cluster.inPod("status")).code === 0);
    expect(kubelet.stops.splice(0)).toHaveLength(1);

    // The session in which kafka-2 announced its stop has not expired yet.
    await kubelet.fail("kafka-0");
    await updateFrom(0);
    await cluster.waits("kafka-1", NO_QUORUM);
    await Promise.all([producer.progresses(), sleep(TOGETHER_MS)]);
    expect(await cluster.helm("rollback kafka")).toMatchObject({ code: 0 });
    await cluster.waits("kafka-2", NO_QUORUM);
    await producer.finish();
    expect(kubelet.stops).toEqual([]);

    expect(await cluster.helm("uninstall kafka")).toMatchObject({ code: 0 });
    await eventually("the waiting pods stop", () => kubelet.stops.length === 2);
    expect(kubelet.stops.map(({ code }) => code)).toEqual([0, 0]);
    kubelet.down.clear();
    expect(await cluster.emptied()).not.toContain(GAVE_UP);
  });

  test("pods that hold an update stop when they are scaled to zero", async () => {
    const cluster = await chartCluster({});
    const { kubelet } = cluster;
    await cluster.deploy(1);
    await cluster.rolledOut();
    await kubelet.fail("kafka-0");
    await cluster.deploy(2);
    await cluster.waits("kafka-2", NO_QUORUM);
    await sleep(TOGETHER_MS);
    expect(await cluster.kubectl("scale statefulset kafka --replicas=0")).toMatchObject({ code: 0 });
    await cluster.waits("kafka-1", NO_QUORUM);
    expect(cluster.pod("kafka-2").process.output.split("Waiting to stop")[1]).not.toContain("Connected to ZooKeeper");
    await eventually("the waiting pods stop", () => kubelet.stops.length === 2, 120_000);
    expect(kubelet.stops.map(({ code }) => code)).toEqual([0, 0]);
  });

  test("secure pods, one of them no member, hold an update while one is down, and scale to zero", async () => {
    const config = { "log.retention.bytes": 10_000_000_000 };
    const cluster = await chartCluster({ ...SECURE, replicas: 4, config, external: { type: "NodePort" } });
    const { kubelet } = cluster;
    await cluster.deploy(1);
    await cluster.rolledOut();
    const { stdout } = await cluster
      .pod("kafka-1")
      .exec(["sh", "-c", 'cat "$ODRADEK_RUN_DIR/config/server.properties"']);
    expect(stdout).toMatch(/EXTERNAL\\?:\/\/[\d.]+\\?:30095/);
    expect(stdout).toContain("log.retention.bytes=10000000000");
    expect(await cluster.anonymous("topics list --timeout 2000")).toMatchObject({ code: 1 });

    const producer = await cluster.startProducer();
    await kubelet.fail("kafka-0");
    await cluster.deploy(2);
    await cluster.waits("kafka-3", "fewer in-sync replicas");
    await producer.progresses();
    kubelet.down.clear();
    await cluster.rolledOut();
    expect(kubelet.stops.splice(0)).toEqual(inTurn(3, 2, 1, 0));
    await producer.finish();

    expect(await cluster.kubectl("scale statefulset kafka --replicas=0")).toMatchObject({ code: 0 });
    expect(await cluster.emptied()).not.toContain(GAVE_UP);
    expect(kubelet.stops.map(({ code }) => code)).toEqual([0, 0, 0, 0]);
  });
});
