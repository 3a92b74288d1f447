import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { ServerNetwork } from "../nemesis/server-network.ts";
import { eventually } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { startControlPlane } from "./control-plane.ts";
import { CHART, hasTools, render, SECURE, site } from "./kubernetes.ts";

const noNetwork = await ServerNetwork.unavailableReason();
if (noNetwork !== undefined) reportSkipped(`the chart's network policy: ${noNetwork}`);

const NAME = "app.kubernetes.io/name";
const INSTANCE = "app.kubernetes.io/instance";

/** Kubernetes' rules, for the forms that the chart's policy has. */
function admits({ spec }, labels: Record<string, string>, port: number): boolean {
  const selects = ({ podSelector: { matchLabels = {}, matchExpressions = [] } }) =>
    Object.entries(matchLabels).every(([key, value]) => labels[key] === value) &&
    matchExpressions.every(({ key, values }) => values.includes(labels[key]));
  return spec.ingress.some(
    ({ from, ports }) =>
      (from?.some(selects) ?? true) && ports.some((one) => one.port <= port && port <= (one.endPort ?? one.port)),
  );
}

describe.runIf(hasTools())("the chart", () => {
  test.each(["NodePort", "LoadBalancer"])("exposes an open cluster by %s only if it is told to", async (type) => {
    const external = { type, hosts: ["a", "b", "c"] };
    await expect(render({ external })).rejects.toThrow("add --set external.allowOpen=true");
    for (const values of [{ external: { ...external, allowOpen: true } }, { ...SECURE, external }])
      expect((await render(values)).filter(({ spec }) => spec.type === type)).toHaveLength(3);
  });

  test("closes ZooKeeper to all but its own pods and the listed ones, also behind a mesh's tunnel", async () => {
    const standby = { app: "standby" };
    const objects = await render({
      backup: { enabled: true, restorePod: true },
      zookeeperClients: [{ podSelector: { matchLabels: standby } }],
      openPorts: [15_020],
    });
    const of = (kind: string) => objects.find((each) => each.kind === kind);
    const openTo = (labels) =>
      Array.from({ length: 65_536 }, (_, port) => port).filter((port) => admits(of("NetworkPolicy"), labels, port));
    const others = [9092, 9094, 9404, 15_020];
    const server = of("StatefulSet").spec.template.metadata.labels;
    expect(of("NetworkPolicy").spec.podSelector).toEqual(of("StatefulSet").spec.selector);
    expect(openTo(server)).toEqual([2181, 2888, 3888, ...others]);
    for (const labels of [
      of("Pod").metadata.labels,
      of("CronJob").spec.jobTemplate.spec.template.metadata.labels,
      standby,
    ])
      expect(openTo(labels)).toEqual([2181, ...others]);
    for (const labels of [{}, { ...server, [INSTANCE]: "other" }, { ...server, [NAME]: "shop" }])
      expect(openTo(labels)).toEqual(others);
  });

  test("does not open ZooKeeper's ports as further ones", async () => {
    await expect(render({ openPorts: [2181] })).rejects.toThrow("openPorts");
  });

  test("refuses ZooKeeper clients that no policy would admit", async () => {
    const values = { networkPolicy: false, zookeeperClients: [{ podSelector: {} }] };
    await expect(render(values)).rejects.toThrow("add --set networkPolicy=true");
  });

  test.runIf(noNetwork === undefined)(
    "admits its hook, widens no other policy, and says what to add without rights",
    async () => {
      const { api, install, kubectl } = await startControlPlane(await site(1));
      const policies = (method: string, path = "", body?: object) =>
        api(method, "networking.k8s.io/v1", `networkpolicies${path}`, body);
      const addPolicy = (name: string, podSelector: object, type = "Ingress") =>
        policies("POST", "", { metadata: { name }, spec: { podSelector, policyTypes: [type] } });
      const hasPolicy = async (release: string, values = {}, ...flags: string[]) => {
        expect(await install(release, values, CHART, ...flags)).toMatchObject({ code: 0 });
        return (await policies("GET")).items.some(({ metadata }) => metadata.name === `${release}-zookeeper`);
      };

      await addPolicy("egress", {}, "Egress");
      await addPolicy("shop", { matchLabels: { [NAME]: "shop" } });
      await addPolicy("guarded", { matchExpressions: [{ key: INSTANCE, operator: "In", values: ["guarded"] }] });
      expect([await hasPolicy("kafka"), await hasPolicy("guarded")]).toEqual([true, false]);
      await addPolicy("deny-all", {});
      expect([await hasPolicy("kafka", {}, "--reuse-values"), await hasPolicy("late")]).toEqual([true, false]);
      expect(await hasPolicy("late", { networkPolicy: true })).toBe(true);

      await api("PATCH", "apps/v1", "statefulsets/kafka/status", { status: { replicas: 3, readyReplicas: 3 } });
      const { hooks } = JSON.parse(
        (await install("kafka", { upgradeCheck: true }, CHART, "--no-hooks", "--output=json")).stdout,
      );
      expect(admits(await policies("GET", "/kafka-zookeeper"), parse(hooks[0].manifest).metadata.labels, 2181)).toBe(
        true,
      );

      await kubectl("create role deployer --verb=* --resource=statefulsets,services,secrets,poddisruptionbudgets");
      await kubectl("create rolebinding deployer --role=deployer --user=deployer");
      await eventually("the role applies", async () => (await kubectl("get secrets --as=deployer")).code === 0);
      const asDeployer = ["--kube-as-user=deployer", "--reuse-values"];
      expect((await install("guarded", {}, CHART, ...asDeployer)).stderr).toContain("add --set networkPolicy=false");
      expect(await hasPolicy("guarded", { networkPolicy: false }, ...asDeployer)).toBe(false);
    },
    300_000,
  );
});
