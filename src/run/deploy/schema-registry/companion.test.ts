import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { packageRoot } from "../../../../test/support/harness/package-root.ts";
import { realDisk } from "../../../host/real/disk.ts";
import { loadBrokerConfig, loadConnectionConfig } from "../../../kafka/config/load.ts";
import { must } from "../../../lib/assert.ts";
import { parseClusterFile } from "../cluster-file/load.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { withCompanion } from "../companions/plan.ts";
import { kraftBrokerSettings } from "../kraft/settings.ts";
import { settingsText } from "../../node/config/settings.ts";
import { readUnitTemplates } from "../node-files/units.ts";
import { planJson } from "../plan/describe.ts";
import { restartOf, type Step } from "../plan/steps.ts";
import { retireScript } from "../roll/scripts.ts";
import type { ServerFacts, SiteFacts } from "../survey/facts.ts";
import { REGISTRY_COMPANION, registryInstances } from "./companion.ts";
import { registryScript, removeRegistryScript } from "./scripts.ts";
import { registryUnitText } from "./unit.ts";

const units = await readUnitTemplates(realDisk, packageRoot);
const specOf = (more: string): ClusterSpec => parseClusterFile(`hosts: [10.0.0.1]\n${more}`, "c.yaml");
const [on, off] = [specOf("registry: true"), specOf("")];
const node = must(on.nodes[0], "a node");
const unit = registryUnitText(on, node, 8081, units);

function plan(
  spec: ClusterSpec,
  registry: ServerFacts["registry"],
  {
    fingerprint,
    registryReleases = [],
    steps = [],
  }: { fingerprint?: string; registryReleases?: string[]; steps?: Step[] } = {},
): string[] {
  const survey = { servers: [{ place: node, facts: { registry, registryReleases } }] } as unknown as SiteFacts;
  const target = { spec, units, fingerprint };
  const inspection = { instances: () => registryInstances(target, survey) };
  return planJson(withCompanion(steps, REGISTRY_COMPANION, inspection, target, survey)).map(({ kind }) => kind);
}

test("the registry's unit follows the broker's", () => {
  expect(unit.split("\n")).toEqual(
    expect.arrayContaining([
      "ExecStart=/opt/kafka/bin/odradek registry --server-config /opt/kafka/config/server.properties " +
        "--host 10.0.0.1 --port 8081 --replication-factor 1",
      "User=kafka",
      "PartOf=kafka.service",
      "WantedBy=kafka.service",
    ]),
  );
});

test("a registry is started if it is missing, down or changed, and removed with its line", () => {
  expect(plan(on, undefined)).toEqual(["registry"]);
  expect(plan(on, { unit, isUp: false })).toEqual(["registry"]);
  expect(plan(specOf("registry: true\nports.registry: 8082"), { unit, isUp: true })).toEqual(["registry"]);
  expect(plan(on, { unit, isUp: true })).toEqual([]);
  expect(plan(off, { unit, isUp: true })).toEqual(["remove-registry"]);
  expect(plan(off, undefined)).toEqual([]);
});

test("its scripts are valid bash", () => {
  for (const script of [registryScript(on, unit, undefined, 1000), removeRegistryScript(on), retireScript(on, "kafka")])
    expect(() => execFileSync("bash", ["-n"], { input: script.toString() })).not.toThrow();
});

test("beside Apache's broker it has programs of its own, which come before the broker's go", () => {
  const apache = specOf("registry: true\nengine: apache\ntarball: k.tgz");
  const own = { unit: registryUnitText(apache, node, 8081, units, "new"), isUp: true };
  expect(own.unit).toBe(unit.replace(/\/opt\/kafka(?=\/bin|\/docs)/g, "/opt/kafka/.registry/new"));
  const steps: Step[] = [{ kind: "roll", updates: [{ ...restartOf(node, ["kafka"]), gate: undefined }] }];
  const having = (...registryReleases: string[]) => ({ fingerprint: "new", registryReleases });
  expect(plan(apache, { unit, isUp: true }, { ...having(), steps })).toEqual([
    "stage-registry",
    "registry-unit",
    "roll",
    "registry",
  ]);
  expect(plan(apache, undefined, having())).toEqual(["stage-registry", "registry"]);
  expect(plan(apache, own, having("new"))).toEqual([]);
  expect(plan(apache, own, having("new", "old"))).toEqual(["registry"]);
  expect(plan(apache, own, { fingerprint: "newer", registryReleases: ["new"] })).toEqual([
    "stage-registry",
    "registry",
  ]);
  expect(plan(on, own, { registryReleases: ["new"], steps })).toEqual(["roll", "registry"]);
  expect(plan(off, undefined, { registryReleases: ["new"] })).toEqual(["remove-registry"]);
});

test("it finds its broker in a file that Odradek's broker would refuse", async () => {
  const kraft = specOf("registry: true\nengine: apache\ntarball: k.tgz\nkraft: true");
  const text = settingsText("deployed", kraftBrokerSettings(kraft, node));
  const disk = {
    readFile: (path: string) => (path === "s" ? Promise.resolve(Buffer.from(text)) : realDisk.readFile(path)),
  };
  await expect(loadBrokerConfig(disk, "s", [])).rejects.toThrow("zookeeper.connect");
  expect((await loadConnectionConfig(disk, "s", {})).config.listeners).toMatchObject([
    { host: "10.0.0.1", port: 9092 },
  ]);
});

test("it needs a port of its own", () => {
  expect(() => specOf("registry: true\nports.metrics: 8081")).toThrow("each needs its own");
});
