import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { ServerNetwork } from "../nemesis/server-network.ts";
import { earlierRelease } from "../support/harness/earlier-release.ts";
import { eventually } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { startControlPlane } from "./control-plane.ts";
import { CHART, hasTools, site } from "./kubernetes.ts";

const noNetwork = await ServerNetwork.unavailableReason();
if (noNetwork !== undefined) reportSkipped(`the chart's upgrades: ${noNetwork}`);

const DEPLOYER = "--kube-as-user=deployer";
const KINDS_OF_0_6 = "statefulsets,services,secrets,configmaps,poddisruptionbudgets";
const chartOf = async (commit: string) => join(await earlierRelease(commit), "charts/odradek");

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

// The first run builds the earlier releases.
describe.runIf(hasTools() && noNetwork === undefined)("helm upgrade", { timeout: 900_000 }, () => {
  test("needs no rights on pods, and keeps a chosen stopWaitSeconds", async () => {
    const { api, install, succeed } = await withRole(KINDS_OF_0_6);
    const specOf = async (name: string) => (await api("GET", "apps/v1", `statefulsets/${name}`)).spec;
    const setReady = (name: string, readyReplicas: number) =>
      api("PATCH", "apps/v1", `statefulsets/${name}/status`, { status: { replicas: 4, readyReplicas } });
    for (const [name, chart, stopWaitSeconds, flag] of [
      ["old-default", await chartOf("0613c27"), undefined, "--reuse-values"],
      ["chosen", await chartOf("0613c27"), 1800, "--reuse-values"],
      ["lowered", await chartOf("3b4b217"), 43_200, "--reset-then-reuse-values"],
      ["kafka", CHART, undefined, "--reuse-values"],
    ] as const) {
      // With this role, 0.7.0 could only be upgraded without its check.
      const upgradeCheck = name === "lowered" ? false : undefined;
      await succeed(name, { replicas: 4, stopWaitSeconds, upgradeCheck }, chart, DEPLOYER);
      await setReady(name, 4);
      const notes = await succeed(name, {}, CHART, DEPLOYER, flag);
      expect(notes.includes("stopWaitSeconds is 300")).toBe(name === "old-default");
      expect((await specOf(name)).template.spec.terminationGracePeriodSeconds).toBe((stopWaitSeconds ?? 300) + 120);
    }

    await succeed("old-default", { backup: { resources: { limits: { memory: "1Gi" } } } }, CHART, "--reuse-values");
    expect((await specOf("old-default")).template.spec.terminationGracePeriodSeconds).toBe(420);

    expect(await install("kafka", { replicas: 3 }, CHART, DEPLOYER)).toMatchObject({ code: 1 });
    await succeed("kafka", { replicas: 3, drained: [4] }, CHART, DEPLOYER);
    await setReady("kafka", 2);
    expect((await install("kafka", {}, CHART, DEPLOYER)).stderr).toContain("pre-upgrade hooks failed");
    await succeed("kafka", {}, CHART, DEPLOYER, "--no-hooks");
  });

  test("checks ready pods by default exactly if the release's first chart did", async () => {
    const { api, succeed } = await withRole(KINDS_OF_0_6);
    for (const [name, chart, isChecked] of [
      ["five", await chartOf("bc76ada"), false],
      ["six", await chartOf("0613c27"), false],
      ["seven", await chartOf("3b4b217"), true],
      ["new", CHART, false],
    ] as const) {
      await succeed(name, {}, chart);
      await api("PATCH", "apps/v1", `statefulsets/${name}/status`, { status: { replicas: 3, readyReplicas: 3 } });
      for (const stopWaitSeconds of [60, 900, 60]) {
        const release = await succeed(name, { stopWaitSeconds }, CHART, "--no-hooks", "--output=json");
        expect(JSON.parse(release).hooks ?? [], `the hooks of ${name}`).toHaveLength(isChecked ? 1 : 0);
      }
    }
  });

  test("from 0.7.0 restarts no broker, and replaces the restore pod only when its values change", async () => {
    const { api, succeed } = await withRole(KINDS_OF_0_6);
    const pods = async () => (await api("GET", "v1", "pods")).items.map(({ metadata }) => metadata.name);
    await succeed("kafka", { backup: { enabled: true, restorePod: true } }, await chartOf("3b4b217"));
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
