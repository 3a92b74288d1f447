import { existsSync, renameSync, statSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { APACHE, brokerText, JAAS_OPTION, launchWith, MEMBER_TEXT } from "../../../../test/support/deploy/by-hand.ts";
import { serverFacts, specOf, surveyOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { temporaryDirectory } from "../../../../test/support/harness/processes.ts";
import { withKeptSettings } from "../adopt/keep.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { settingsPath } from "../layout.ts";
import { nodeFiles } from "../node-files/files.ts";
import { withSafeMinIsr } from "../plan/replicas.ts";
import { atStage, securingOf } from "../security/securing.ts";
import { vaultDirectory } from "../security/vault.ts";
import { savedStatePath, saveState, setStateAside, withSavedState } from "./file.ts";
import { checkSavedState, stateOf } from "./state.ts";

const HOSTS = "0=a 1=b 2=c";
const filesOf = (spec: ClusterSpec) => spec.nodes.map((node) => nodeFiles(spec, node, UNITS));
const load = (spec: ClusterSpec) => withSavedState({ readFile: (path) => readFile(path) }, spec);

function clusterFile(more = "", hosts = HOSTS): ClusterSpec {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  return { ...specOf(hosts, `zookeeperIdOffset: 1\n${more}`), file: join(directory.path, "cluster.yaml") };
}

/** The cluster file with what a deploy of `lost` has left beside it. */
function afterLossOf(lost: ClusterSpec, file: ClusterSpec): Promise<ClusterSpec> {
  expect(saveState(file, stateOf(lost))).toEqual([expect.stringContaining("Keep a new copy")]);
  expect(statSync(savedStatePath(file)).mode & 0o777).toBe(0o600);
  return load(file);
}

function adopted(file: ClusterSpec, more: (id: number) => string): ClusterSpec {
  const facts = file.nodes.map(({ id, address }) => {
    const files = new Map([
      [settingsPath(file, "kafka"), Buffer.from(brokerText(id, more(id)))],
      [settingsPath(file, "zookeeper"), Buffer.from(MEMBER_TEXT)],
    ]);
    return [address, { files, release: APACHE, launches: { kafka: launchWith({ KAFKA_OPTS: JAAS_OPTION }) } }];
  });
  return withKeptSettings(file, surveyOf(file, { running: file, facts: Object.fromEntries(facts) })).spec;
}

/** Empty servers, and those of a deploy that was interrupted after the first one. */
function newSites(file: ClusterSpec, lost: ClusterSpec) {
  return [surveyOf(file), surveyOf(file, { facts: { a: serverFacts(lost, "a", lost.nodes[0]) } })];
}

test.each(["protected", "closed"] as const)(
  "a cluster that was secured later returns as %s, on its ports",
  async (stage) => {
    const file = clusterFile("security: true");
    const plaintextListeners = new Map([["b", { bound: "PLAINTEXT://:9092", advertised: "PLAINTEXT://b.test:9092" }]]);
    const lost = atStage(file, { stage, plaintextPort: 9092, securePort: 9093, plaintextListeners });
    const kept = await afterLossOf(lost, file);
    for (const { servers } of newSites(kept, lost))
      expect(filesOf(atStage(kept, securingOf(kept, servers)))).toEqual(filesOf(lost));
    expect(saveState(kept, stateOf(lost))).toEqual([]);
    expect(securingOf(kept, surveyOf(kept, { running: file }).servers)).toBeUndefined();
  },
);

test("an adopted cluster returns with each server's own settings, which no other cluster gets", async () => {
  const file = clusterFile();
  const lost = adopted(file, (id) => `num.partitions=${id + 1}\nbroker.rack=r${id}`);
  const kept = await afterLossOf(lost, file);
  for (const survey of newSites(kept, lost)) {
    const { spec, findings } = withKeptSettings(kept, survey);
    expect([findings, filesOf(spec)]).toEqual([[], filesOf(lost)]);
  }
  expect(withKeptSettings(kept, surveyOf(kept, { running: clusterFile("", "0=a") })).spec).toBe(kept);
});

test("the file of release 0.8.0 opens whole, and gives new servers its listeners and settings", async () => {
  const stored = await readFile(new URL("../../../../test/fixtures/servers-4f1596c.json", import.meta.url));
  const open = (more: string) => withSavedState({ readFile: () => Promise.resolve(stored) }, clusterFile(more));
  const [plain, secure] = [await open(""), await open("security: true")];
  expect(plain.saved).toEqual(JSON.parse(String(stored)));
  expect(securingOf(secure, surveyOf(secure).servers)).toMatchObject({
    plaintextPort: 9092,
    securePort: 9093,
    plaintextListeners: new Map([["b", { bound: "PLAINTEXT://:9092", advertised: "PLAINTEXT://b.test:9092" }]]),
  });
  expect(withSafeMinIsr({ ...plain, engine: "apache" }, surveyOf(plain)).heldMinIsr).toBe(1);
  const lost = adopted(clusterFile(), (id) => `num.partitions=${id + 1}`);
  expect(filesOf(withKeptSettings(plain, surveyOf(plain)).spec)).toEqual(filesOf(lost));
});

test("servers at other addresses do not advertise the earlier ones' names", async () => {
  const lost = adopted(clusterFile(), (id) => `advertised.listeners=SASL_PLAINTEXT://kafka${id}.test:9092`);
  const findingsWith = async (more: string) => {
    const kept = await afterLossOf(lost, clusterFile(more, "0=x 1=b 2=c"));
    return withKeptSettings(kept, surveyOf(kept)).findings;
  };
  expect(await findingsWith("")).toMatchObject([{ message: expect.stringContaining("advertised.listeners") }]);
  expect(await findingsWith("unset: [advertised.listeners]")).toEqual([]);
});

test("Apache's min.insync.replicas stays low for topics with few replicas", async () => {
  const file = clusterFile("engine: apache\ntarball: k.tgz");
  const lost = withSafeMinIsr(file, surveyOf(file, { running: clusterFile("", "0=a") }));
  const kept = await afterLossOf(lost, file);
  expect(filesOf(withSafeMinIsr(kept, surveyOf(kept)))).toEqual(filesOf(lost));
});

test("an ordinary cluster gets no file, and a missing or damaged one matters only for empty servers", async () => {
  const [plain, file] = [clusterFile(), clusterFile("security: true")];
  expect([saveState(plain, stateOf(plain)), existsSync(vaultDirectory(plain))]).toEqual([[], false]);
  const severities = async (situation = {}) =>
    checkSavedState(await load(file), surveyOf(file, situation), true).map(({ severity }) => severity);
  expect(await severities()).toEqual(["warning"]);
  saveState(file, stateOf(file));
  expect(await severities()).toEqual([]);
  writeFileSync(savedStatePath(file), "{");
  expect([await severities(), await severities({ running: file })]).toEqual([["problem"], []]);
});

test("destroying a cluster sets its state aside, and says how to get it back", async () => {
  const file = clusterFile();
  const before = await afterLossOf(
    adopted(file, () => "log.retention.hours=9"),
    file,
  );
  const [, from, to] = /move (.*) to (.*)\./.exec(setStateAside(before).join());
  expect((await load(file)).saved).toEqual({ hosts: [] });
  expect(setStateAside(await load(file))).toEqual([]);
  renameSync(from, to);
  expect((await load(file)).saved).toEqual(before.saved);
});
