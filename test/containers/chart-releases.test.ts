import { describe, expect, test } from "vitest";
import { ServerNetwork } from "../nemesis/server-network.ts";
import { eventually } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { startControlPlane } from "./control-plane.ts";
import { CHART, hasTools, site } from "./kubernetes.ts";

const noNetwork = await ServerNetwork.unavailableReason();
if (noNetwork !== undefined) reportSkipped(`the chart's upgrades: ${noNetwork}`);

const DEPLOYER = "--kube-as-user=deployer";
const KINDS_WITHOUT_PODS = "statefulsets,services,secrets,configmaps,poddisruptionbudgets,networkpolicies";

/** An API server without controllers, whose user "deployer" has all rights on these kinds and none on others. */
async function withRole(kinds: string) {
  const plane = await startControlPlane(await site(1));
  await plane.kubectl(`create role deployer --verb=* --resource=${kinds}`);
  await plane.kubectl("create rolebinding deployer --role=deployer --user=deployer");
  await eventually("the role applies", async () => (await plane.kubectl("get secrets --as=deployer")).code === 0);
  return {
    ...plane,
    succeed: async (...args: Parameters<typeof plane.install>): Promise<string> => {
      const { code, stdout, stderr } = await plane.install(...args);
      expect(code, `helm: ${stderr}`).toBe(0);
      return stdout;
    },
  };
}

describe.runIf(hasTools() && noNetwork === undefined)("helm upgrade", { timeout: 300_000 }, () => {
  test("needs no rights on pods, and keeps a chosen stopWaitSeconds", async () => {
    const { api, install, succeed } = await withRole(KINDS_WITHOUT_PODS);
    const specOf = async (name: string) => (await api("GET", "apps/v1", `statefulsets/${name}`)).spec;
    const setReady = (name: string, readyReplicas: number) =>
      api("PATCH", "apps/v1", `statefulsets/${name}/status`, { status: { replicas: 4, readyReplicas } });
    for (const [name, stopWaitSeconds] of [
      ["chosen", 1800],
      ["kafka", undefined],
    ] as const) {
      await succeed(name, { replicas: 4, stopWaitSeconds }, CHART, DEPLOYER);
      await setReady(name, 4);
      await succeed(name, {}, CHART, DEPLOYER, "--reuse-values");
      expect((await specOf(name)).template.spec.terminationGracePeriodSeconds).toBe((stopWaitSeconds ?? 300) + 120);
    }

    expect(await install("kafka", { replicas: 3 }, CHART, DEPLOYER)).toMatchObject({ code: 1 });
    await succeed("kafka", { replicas: 3, drained: [4] }, CHART, DEPLOYER);
    await setReady("kafka", 2);
    expect((await install("kafka", {}, CHART, DEPLOYER)).stderr).toContain("pre-upgrade hooks failed");
    await succeed("kafka", {}, CHART, DEPLOYER, "--no-hooks");
  });

  test("checks ready pods only with upgradeCheck", async () => {
    const { api, succeed } = await withRole(KINDS_WITHOUT_PODS);
    await succeed("kafka", {});
    await api("PATCH", "apps/v1", "statefulsets/kafka/status", { status: { replicas: 3, readyReplicas: 3 } });
    for (const upgradeCheck of [undefined, true, false]) {
      const release = await succeed("kafka", { upgradeCheck }, CHART, "--no-hooks", "--output=json");
      expect(JSON.parse(release).hooks ?? [], `the hooks with ${upgradeCheck}`).toHaveLength(upgradeCheck ? 1 : 0);
    }
  });

  test("replaces the restore pod only when its values change, and restarts no broker for that", async () => {
    const { api, succeed } = await withRole(KINDS_WITHOUT_PODS);
    const pods = async () => (await api("GET", "v1", "pods")).items.map(({ metadata }) => metadata.name);
    await succeed("kafka", { backup: { enabled: true, restorePod: true } });
    for (const [backup, expected] of [
      [{ keep: "1d" }, ["kafka-restore-b"]],
      [{ keep: "1d" }, ["kafka-restore-b"]],
      [{ keep: "2d" }, ["kafka-restore"]],
      [{ schedule: "5 * * * *" }, ["kafka-restore"]],
      [{ keep: "3d" }, ["kafka-restore-b"]],
      [{ restorePod: false }, []],
      [{ restorePod: true }, ["kafka-restore"]],
    ] as const) {
      await succeed("kafka", { backup }, CHART, "--reuse-values");
      expect(await pods()).toEqual(expected);
    }
    expect((await api("GET", "apps/v1", "statefulsets/kafka")).metadata.generation).toBe(1);
  });
});
