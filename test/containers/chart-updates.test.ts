import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { TOGETHER_MS } from "../../src/run/container/stop-safety.ts";
import { ServerNetwork } from "../nemesis/server-network.ts";
import { earlierRelease } from "../support/harness/earlier-release.ts";
import { IS_FULL, shortOrFull } from "../support/harness/iterations.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { chartCluster } from "./chart-cluster.ts";
import { CHART, hasTools, SECURE } from "./kubernetes.ts";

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

const UPGRADES = [
  ["8aa2d2d", "image"],
  ["8aa2d2d", "chart"],
] as const;

describe.runIf(hasTools() && noNetwork === undefined)("under Kubernetes' controllers", { timeout: 600_000 }, () => {
  test("the pods start cold, are updated, hold an update while one is down, and are uninstalled", async () => {
    const cluster = await chartCluster({ upgradeCheck: true });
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
    expect(await cluster.refused("image.tag=3")).toMatch(/kafka-0.* down/);
    await cluster.deploy(3, "--no-hooks");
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

  test(
    "a failure during an update and then a rollback stop no pod, but an uninstall does",
    { skip: !IS_FULL },
    async () => {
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
    },
  );

  test(
    "an update waits for a pod to catch up, and a lost quorum leaves the last pod ready",
    { skip: !IS_FULL },
    async () => {
      const cluster = await chartCluster({ stopWaitSeconds: 0 });
      const { kubelet } = cluster;
      await cluster.deploy(1);
      await cluster.rolledOut();
      const script = async (line: string) => {
        const command = `PATH=${packageRoot}/bin:$PATH; ${line} --bootstrap-server localhost:9092`;
        expect(await cluster.pod("kafka-1").exec(["bash", "-c", command])).toMatchObject({ code: 0 });
      };
      const throttle = "kafka-configs.sh --alter --entity-type brokers --entity-name 3";
      await script("kafka-topics.sh --create --topic single --partitions 3 --replication-factor 1");
      await script(
        "kafka-topics.sh --create --topic big --partitions 1 --config 'follower.replication.throttled.replicas=*'",
      );
      await script(`${throttle} --add-config follower.replication.throttled.rate=1`);
      const first = cluster.pod("kafka-2");
      kubelet.down.add("kafka-2");
      await cluster.deploy(2);
      await eventually("kafka-2 has stopped", () => kubelet.stops.length === 1);
      await script("head -c 30M /dev/urandom | base64 -w 100000 | odradek produce big");
      kubelet.down.clear();
      await eventually(
        "kafka-2 is back",
        () => cluster.pod("kafka-2") !== first && cluster.pod("kafka-2").process.output !== "",
      );
      await eventually("it is behind", async () =>
        (await cluster.readiness("kafka-2")).includes("catching up on big-0"),
      );
      expect(await cluster.refused("image.tag=3")).toContain("under-replicated: 1 (big-0)");
      expect(kubelet.stops).toHaveLength(1);
      await script(`${throttle} --delete-config follower.replication.throttled.rate`);
      await cluster.rolledOut();
      expect(kubelet.stops).toEqual(inTurn(2, 1, 0));

      await Promise.all([kubelet.fail("kafka-0"), kubelet.fail("kafka-2")]);
      const askServers = [
        "bash",
        "-c",
        String.raw`exec 3<>/dev/tcp/127.0.0.1/9404; printf 'GET /ready HTTP/1.0\r\n\r\n' >&3; cat <&3`,
      ];
      await eventually("kafka-1 has lost ZooKeeper", async () =>
        (await cluster.pod("kafka-1").exec(askServers)).stdout.includes("not connected to ZooKeeper"),
      );
      expect(await cluster.readiness("kafka-1")).toBe("ready");
    },
  );

  test("a pod that the cluster cannot spare stops after stopWaitSeconds", { skip: !IS_FULL }, async () => {
    const cluster = await chartCluster({ stopWaitSeconds: 10 });
    const { kubelet } = cluster;
    await cluster.deploy(1);
    await cluster.rolledOut();
    await kubelet.fail("kafka-0");
    const { process: asked } = cluster.pod("kafka-2");
    await cluster.deploy(2, "--set=upgradeCheck=false");
    await eventually("it stops", () => kubelet.stops.length > 0, 60_000);
    expect(kubelet.stops[0]).toMatchObject({ name: "kafka-2", code: 0 });
    expect(asked.output).toContain(GAVE_UP);
  });

  test(
    "only an empty broker is removed, and a cluster at zero is upgraded without a check",
    { skip: !IS_FULL },
    async () => {
      const cluster = await chartCluster({ ...SECURE, members: 1, replicas: 4 });
      const { kubelet } = cluster;
      await cluster.deploy(1);
      await cluster.rolledOut();
      expect(await cluster.inPod("topics create orders --partitions 4")).toMatchObject({ code: 0 });
      expect(await cluster.refused("replicas=3")).toContain("odradek rebalance --drain 4 --execute");
      expect(await cluster.inPod("rebalance --drain 4 --execute")).toMatchObject({ code: 0 });
      await cluster.deploy(1, "--set=replicas=3");
      await eventually("kafka-3 stops", () => kubelet.stops.length === 1);

      expect(await cluster.kubectl("scale statefulset kafka --replicas=0")).toMatchObject({ code: 0 });
      await eventually("all stop", () => kubelet.stops.length === 4, 120_000);
      await cluster.emptied();
      await cluster.deploy(2, "--set=replicas=3", "--force-conflicts");
      await cluster.rolledOut();
      expect(kubelet.hooks).toHaveLength(2);
    },
  );

  test(
    "behind a network policy, the hook relies on ready pods and on the list of drained brokers",
    { skip: !IS_FULL },
    async () => {
      const cluster = await chartCluster({ members: 1, replicas: 4, upgradeCheck: true });
      const { kubelet } = cluster;
      await cluster.deploy(1);
      await cluster.rolledOut();
      for (const port of [2181, 9092]) {
        await kubelet.denyHooks(port);
        await cluster.deploy(1);
        expect(kubelet.hooks.at(-1).stdout).toContain(`cannot reach port ${port}`);
      }
      expect(await cluster.refused("replicas=3")).toContain("--set 'drained={4}'");
      await cluster.deploy(1, "--set=replicas=3", "--set=drained={4}");
      await eventually("kafka-3 stops", () => kubelet.stops.length === 1);

      await kubelet.fail("kafka-1");
      await eventually(
        "Kubernetes has noticed",
        async () => (await cluster.api("GET", "apps/v1", "statefulsets/kafka")).status.readyReplicas === 2,
      );
      expect(await cluster.refused("image.tag=2")).toContain("Not all pods are ready");
    },
  );

  test("pods with an injected sidecar are upgraded without the hook", { skip: !IS_FULL }, async () => {
    const cluster = await chartCluster({ members: 1, replicas: 1, upgradeCheck: true });
    const statefulSet = () => cluster.api("GET", "apps/v1", "statefulsets/kafka");
    // A pod's containers are fixed, so the controller adopts one that was made with the sidecar.
    await cluster.deploy(1);
    await eventually("the pod is ready", async () => (await statefulSet()).status.readyReplicas === 1);
    const { metadata, spec } = await cluster.api("GET", "v1", "pods/kafka-0");
    const sidecar = { name: "proxy", image: "proxy", securityContext: spec.containers[0].securityContext };
    expect(await cluster.helm("uninstall kafka")).toMatchObject({ code: 0 });
    await cluster.emptied();
    await cluster.api("POST", "v1", "pods", {
      metadata: { name: metadata.name, labels: metadata.labels },
      spec: { ...spec, nodeName: undefined, containers: [...spec.containers, sidecar] },
    });
    await cluster.deploy(1);
    await eventually("the pod is ready", async () => (await statefulSet()).status.readyReplicas === 1);

    await cluster.deploy(2);
    expect(cluster.kubelet.hooks).toEqual([]);
  });

  test.for(shortOrFull(UPGRADES.slice(-1), UPGRADES))(
    "a secure cluster of %s is upgraded with its values, the %s first",
    async ([commit, first]) => {
      const released = await earlierRelease(commit);
      const releasedChart = `${released}/charts/odradek`;
      const cluster = await chartCluster(SECURE);
      cluster.kubelet.images.set("odradek:1", released);
      const values = { ...SECURE, image: { repository: "odradek", tag: 1 }, minReadySeconds: 0 };
      expect(await cluster.install("kafka", values, releasedChart)).toMatchObject({ code: 0 });
      await cluster.rolledOut();
      expect(await cluster.inPod("topics create orders")).toMatchObject({ code: 0 });
      const newImage = "--set image.tag=2";
      const revision = async () => (await cluster.api("GET", "apps/v1", "statefulsets/kafka")).status.updateRevision;
      for (const step of [first === "chart" ? CHART : `${releasedChart} ${newImage}`, `${CHART} ${newImage}`]) {
        const before = await revision();
        const result = await cluster.helm(`upgrade kafka ${step} --reuse-values`);
        expect(result).toMatchObject({ code: 0 });
        await cluster.rolledOut();
        const stops = (await revision()) === before ? [] : [0, 0, 0];
        expect(cluster.kubelet.stops.splice(0).map(({ code }) => code)).toEqual(stops);
        expect((await cluster.inPod("topics list")).stdout).toContain("orders");
        expect(await cluster.anonymous("topics list --timeout 2000")).toMatchObject({ code: 1 });
      }
    },
  );

  test("a secure cluster of 0.5.0 is upgraded with all its pods stopped", { skip: !IS_FULL }, async () => {
    const released = await earlierRelease("bc76ada");
    const cluster = await chartCluster(SECURE);
    cluster.kubelet.images.set("odradek:1", released);
    const values = { ...SECURE, image: { repository: "odradek", tag: 1 }, minReadySeconds: 0 };
    expect(await cluster.install("kafka", values, `${released}/charts/odradek`)).toMatchObject({ code: 0 });
    await cluster.rolledOut();
    const producer = await cluster.startProducer();

    expect(await cluster.kubectl("scale statefulset kafka --replicas=0")).toMatchObject({ code: 0 });
    await cluster.emptied();
    const upgrade = `upgrade kafka ${CHART} --reset-then-reuse-values --force-conflicts --set image.tag=2`;
    expect(await cluster.helm(upgrade)).toMatchObject({ code: 0 });
    expect((await cluster.api("GET", "apps/v1", "statefulsets/kafka")).spec.replicas).toBe(3);
    await cluster.rolledOut();
    await producer.finish({ hadOutage: true });
    expect(await cluster.anonymous("topics list --timeout 2000")).toMatchObject({ code: 1 });
  });

  test(
    "secure pods, one of them no member, hold an update while one is down, and scale to zero",
    { skip: !IS_FULL },
    async () => {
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
      await cluster.deploy(2, "--no-hooks");
      await cluster.waits("kafka-3", "fewer in-sync replicas");
      await producer.progresses();
      kubelet.down.clear();
      await cluster.rolledOut();
      expect(kubelet.stops.splice(0)).toEqual(inTurn(3, 2, 1, 0));
      await producer.finish();

      expect(await cluster.kubectl("scale statefulset kafka --replicas=0")).toMatchObject({ code: 0 });
      expect(await cluster.emptied()).not.toContain(GAVE_UP);
      expect(kubelet.stops.map(({ code }) => code)).toEqual([0, 0, 0, 0]);
    },
  );
});
