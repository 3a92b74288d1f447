import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { packageRoot } from "../../../test/support/package-root.ts";
import { realDisk } from "../../host/real/disk.ts";
import { must } from "../../lib/assert.ts";
import { parseClusterFile } from "../cluster-file/load.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { readUnitTemplates } from "../node-files/units.ts";
import { registryScript, removeRegistryScript, retireScript } from "../roll/scripts.ts";
import type { ServerFacts, Survey } from "../survey/facts.ts";
import { withRegistries } from "./plan.ts";
import { registryUnitText } from "./unit.ts";

const units = await readUnitTemplates(realDisk, packageRoot);
const specOf = (more: string): ClusterSpec => parseClusterFile(`hosts: [10.0.0.1]\n${more}`, "c.yaml");
const [on, off] = [specOf("registry: true"), specOf("")];
const node = must(on.nodes[0], "a node");
const unit = registryUnitText(on, node, 8081, units);

function plan(spec: ClusterSpec, registry: ServerFacts["registry"]): string[] {
  const survey = { servers: [{ place: node, facts: { registry } }] } as unknown as Survey;
  return withRegistries([], spec, units, survey).map(({ kind }) => kind);
}

test("the registry's unit follows the broker's", () => {
  expect(unit.split("\n")).toEqual(
    expect.arrayContaining([
      "ExecStart=/opt/kafka/bin/odradek registry --server-config /opt/kafka/config/server.properties --host 10.0.0.1 --port 8081 --replication-factor 1",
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
  for (const script of [registryScript(on, unit, 1000), removeRegistryScript(on), retireScript(on, "kafka")])
    expect(() => execFileSync("bash", ["-n"], { input: script.toString() })).not.toThrow();
});

test("it needs Odradek's engine and a port of its own", () => {
  expect(() => specOf("registry: true\nengine: apache\ntarball: k.tgz")).toThrow("run odradek registry");
  expect(() => specOf("registry: true\nports.metrics: 8081")).toThrow("each needs its own");
});
