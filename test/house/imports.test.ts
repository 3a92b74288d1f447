import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { expect, test } from "vitest";

/**
 * The allowed imports between layers. A layer may import itself and the layers listed for it. A file
 * belongs to the layer with the longest matching path prefix.
 */
const TABLE: Readonly<Record<string, readonly string[]>> = {
  lib: [],
  host: ["lib"],
  codec: ["lib"],
  "kafka/marks": [],

  "zookeeper/jute": ["lib", "codec"],
  "zookeeper/protocol": ["lib", "codec", "zookeeper/jute"],
  "zookeeper/config": ["lib", "host"],
  "zookeeper/security": ["lib", "host", "codec", "zookeeper/protocol", "zookeeper/config"],
  "zookeeper/tree": ["lib", "codec", "zookeeper/jute", "zookeeper/protocol"],
  "zookeeper/store": ["lib", "host", "codec", "zookeeper/jute", "zookeeper/protocol", "zookeeper/tree"],
  "zookeeper/quorum": [
    "lib",
    "host",
    "codec",
    "zookeeper/jute",
    "zookeeper/protocol",
    "zookeeper/config",
    "zookeeper/security",
    "zookeeper/tree",
    "zookeeper/store",
  ],
  "zookeeper/server": [
    "lib",
    "host",
    "codec",
    "zookeeper/jute",
    "zookeeper/protocol",
    "zookeeper/config",
    "zookeeper/tree",
    "zookeeper/store",
    "zookeeper/quorum",
    "zookeeper/security",
  ],
  "zookeeper/client": ["lib", "host", "codec", "zookeeper/jute", "zookeeper/protocol", "zookeeper/security"],

  "kafka/protocol": ["lib", "codec"],
  "kafka/loss": ["lib", "kafka/protocol"],
  "kafka/config": ["lib", "host", "kafka/marks", "kafka/protocol", "kafka/security", "zookeeper/client"],
  "kafka/records": ["lib", "codec", "kafka/marks", "kafka/protocol"],
  "kafka/log": ["lib", "kafka/marks", "host", "codec", "kafka/protocol", "kafka/config", "kafka/records"],
  "kafka/security": ["lib", "host", "codec", "kafka/protocol"],
  "kafka/network": ["lib", "host", "codec", "kafka/protocol", "kafka/security"],
  "kafka/client": ["lib", "host", "codec", "kafka/protocol", "kafka/records", "kafka/security"],
  "kafka/znodes": ["lib", "host", "kafka/loss", "kafka/protocol", "zookeeper/client"],
  "kafka/identity": ["lib", "host", "kafka/log", "kafka/client", "kafka/znodes", "zookeeper/client"],
  "kafka/security/acl": ["lib", "host", "kafka/protocol", "kafka/network", "kafka/znodes"],
  "kafka/security/quotas": ["lib", "host", "codec", "kafka/protocol", "kafka/config", "kafka/network"],
  "kafka/replication": [
    "kafka/loss",
    "lib",
    "host",
    "codec",
    "kafka/protocol",
    "kafka/config",
    "kafka/records",
    "kafka/log",
    "kafka/client",
  ],
  "kafka/controller": [
    "kafka/loss",
    "lib",
    "host",
    "codec",
    "kafka/protocol",
    "kafka/config",
    "kafka/client",
    "kafka/znodes",
    "zookeeper/client",
  ],
  "kafka/coordinators": [
    "kafka/loss",
    "lib",
    "host",
    "codec",
    "kafka/protocol",
    "kafka/config",
    "kafka/records",
    "kafka/log",
    "kafka/replication",
  ],
  "kafka/share": ["lib", "host", "kafka/protocol", "kafka/config", "kafka/records", "kafka/log", "kafka/replication"],
  "kafka/broker": [
    "kafka/loss",
    "kafka/marks",
    "lib",
    "host",
    "codec",
    "kafka/protocol",
    "kafka/config",
    "kafka/records",
    "kafka/log",
    "kafka/security",
    "kafka/network",
    "kafka/client",
    "kafka/znodes",
    "kafka/replication",
    "kafka/controller",
    "kafka/coordinators",
    "kafka/share",
    "kafka/security",
    "zookeeper/client",
  ],

  schemas: ["lib", "host", "kafka/records"],
  registry: [
    "kafka/loss",
    "kafka/marks",
    "lib",
    "host",
    "kafka/protocol",
    "kafka/records",
    "kafka/client",
    "kafka/identity",
    "kafka/security",
    "schemas",
  ],
  admin: [
    "kafka/loss",
    "kafka/marks",
    "lib",
    "host",
    "codec",
    "kafka/protocol",
    "kafka/config",
    "kafka/records",
    "kafka/client",
    "kafka/security",
    "kafka/znodes",
    "schemas",
    "zookeeper/client",
  ],
  // It replays the records that it fetches with the coordinator's own loader.
  "admin/stored-offsets": ["lib", "kafka/protocol", "kafka/records", "kafka/client", "kafka/coordinators/group"],
  "disaster-recovery/backup": [
    "kafka/loss",
    "kafka/marks",
    "lib",
    "host",
    "codec",
    "kafka/protocol",
    "kafka/records",
    "kafka/config",
    "kafka/client",
    "kafka/log",
    "kafka/security/sasl",
    "kafka/znodes",
    "admin",
  ],
  console: [
    "lib",
    "host",
    "kafka/protocol",
    "kafka/config",
    "kafka/records",
    "kafka/client",
    "kafka/identity",
    "kafka/znodes",
    "zookeeper/protocol",
    "zookeeper/client",
    "admin",
    "schemas",
  ],

  "disaster-recovery/rules": ["kafka/protocol", "kafka/config", "disaster-recovery/backup"],
  "disaster-recovery/recover": [
    "lib",
    "host",
    "codec",
    "kafka/marks",
    "zookeeper",
    "kafka",
    "admin",
    "disaster-recovery/backup",
    "disaster-recovery/rules",
    "schemas",
  ],
  "disaster-recovery/writer": ["lib", "host", "kafka/marks", "kafka", "admin", "disaster-recovery/backup"],
  "disaster-recovery/restore/select": [
    "lib",
    "host",
    "kafka/loss",
    "kafka/marks",
    "kafka/protocol",
    "kafka/records",
    "disaster-recovery/backup",
    "disaster-recovery/rules",
    "disaster-recovery/writer",
  ],
  "disaster-recovery/restore/plan": [
    "lib",
    "kafka/loss",
    "kafka/znodes",
    "kafka/marks",
    "kafka/protocol",
    "kafka/client",
    "admin",
    "disaster-recovery/backup",
    "disaster-recovery/rules",
    "disaster-recovery/restore/select",
    "kafka/records",
    "kafka/config",
    "schemas",
    "disaster-recovery/writer",
  ],
  "disaster-recovery/restore/survey": [
    "host",
    "lib",
    "kafka/marks",
    "kafka",
    "admin",
    "disaster-recovery/backup",
    "disaster-recovery/rules",
    "disaster-recovery/restore/select",
    "disaster-recovery/restore/plan",
    "disaster-recovery/writer",
  ],
  "disaster-recovery/restore/execute": [
    "lib",
    "host",
    "kafka/marks",
    "kafka",
    "admin",
    "disaster-recovery/backup",
    "disaster-recovery/rules",
    "disaster-recovery/writer",
    "disaster-recovery/restore/select",
    "disaster-recovery/restore/plan",
    "disaster-recovery/restore/survey",
  ],
  "disaster-recovery/restore": [
    "lib",
    "kafka/marks",
    "kafka",
    "admin",
    "disaster-recovery/backup",
    "disaster-recovery/rules",
  ],
  "disaster-recovery/standby": [
    "lib",
    "host",
    "kafka/marks",
    "kafka",
    "admin",
    "disaster-recovery/backup",
    "disaster-recovery/rules",
    "disaster-recovery/restore",
    "disaster-recovery/writer",
    "registry",
    "schemas",
  ],
  apply: ["lib", "host", "kafka", "admin", "disaster-recovery/backup", "disaster-recovery/rules"],
  "run/node/security": ["lib", "host", "kafka/security"],
  "run/node/config": ["lib", "kafka/config", "zookeeper/config", "run/node/security"],
  "run/node/installed": ["lib", "host", "zookeeper", "kafka", "admin/health"],
  "run/node": ["lib", "host", "codec", "zookeeper", "kafka"],
  "run/local-cluster": ["lib", "host", "codec", "zookeeper", "kafka", "run/node", "registry", "admin", "apply"],
  "run/container": ["lib", "host", "kafka", "zookeeper/config", "admin", "run/node/config", "run/node/security"],
  "run/packaging": ["lib", "host"],
  "run/deploy": [
    "lib",
    "host",
    "kafka/security",
    "kafka/config",
    "kafka/protocol",
    "kafka/records",
    "kafka/client",
    "kafka/znodes",
    "zookeeper/config",
    "zookeeper/client",
    "admin",
    "disaster-recovery/backup/prune",
    "disaster-recovery/recover",
    "schemas",
    "run/node/config",
    "run/node/security",
    "run/packaging",
  ],
  cli: [
    "lib",
    "host",
    "codec",
    "zookeeper",
    "kafka",
    "admin",
    "apply",
    "disaster-recovery/backup",
    "disaster-recovery/recover",
    "disaster-recovery/restore",
    "disaster-recovery/rules",
    "disaster-recovery/standby",
    "kafka/marks",
    "run/node",
    "run/local-cluster",
    "run/container",
    "run/packaging",
    "run/deploy",
    "console",
    "registry",
    "schemas",
  ],
};

/** The only folders that may import the real host. */
const REAL_HOST_FROM = ["run/node", "run/local-cluster", "cli", "console", "registry", "host/real"];

const SRC = resolve(import.meta.dirname, "../../src");

function layerOf(path: string): string {
  const layers = Object.keys(TABLE).filter((layer) => path.startsWith(`${layer}/`));
  return layers.toSorted((a, b) => b.length - a.length)[0] ?? "";
}

function importsOf(file: string): string[] {
  const text = readFileSync(join(SRC, file), "utf8");
  return [...text.matchAll(/(?:from\s+|import[\s(]+)["'](\.{1,2}\/[^"']+)["']/g)].map((match) =>
    relative(SRC, resolve(SRC, dirname(file), match[1] ?? "")),
  );
}

const files = readdirSync(SRC, { recursive: true, encoding: "utf8" }).filter((file) => /\.tsx?$/.test(file));

test("every file belongs to a layer of the table", () => {
  const unassigned = files.filter((file) => file.includes("/") && layerOf(file) === "");
  expect(unassigned, "add the layer to the table in test/house/imports.test.ts, or move the file").toEqual([]);
});

test("imports follow the table", () => {
  const wrong: string[] = [];
  for (const file of files) {
    // Tests may import anything, and so may the package's entry point.
    if (file.endsWith(".test.ts") || !file.includes("/")) continue;
    const layer = layerOf(file);
    for (const imported of importsOf(file)) {
      const allowed = [layer, ...(TABLE[layer] ?? [])];
      if (!allowed.some((prefix) => imported.startsWith(`${prefix}/`)))
        wrong.push(`${file} imports ${imported}: ${layer} may import ${allowed.join(", ")}`);
      if (imported.startsWith("host/real/") && !REAL_HOST_FROM.some((prefix) => file.startsWith(`${prefix}/`)))
        wrong.push(`${file} imports ${imported}: only ${REAL_HOST_FROM.join(", ")} know the real machine`);
    }
  }
  expect(wrong).toEqual([]);
});

test("only the broker, ZooKeeper's shell and ToolSession construct a ZooKeeper client", () => {
  const constructing = files.filter(
    (file) =>
      !file.endsWith(".test.ts") &&
      !file.startsWith("zookeeper/client/") &&
      /\b(new|extends) (ZooKeeperClient|ClientSession)\b/.test(readFileSync(join(SRC, file), "utf8")),
  );
  expect(constructing.toSorted(), "a tool opens its session with admin/zookeeper/tool-session.ts").toEqual([
    "admin/zookeeper/tool-session.ts",
    "cli/zookeeper/session.ts",
    "kafka/broker/startup/zookeeper.ts",
  ]);
});

function cyclesIn(graph: ReadonlyMap<string, Iterable<string>>): string[] {
  const cycles: string[] = [];
  const done = new Set<string>();
  const visit = (name: string, path: readonly string[]): void => {
    if (path.includes(name)) cycles.push([...path.slice(path.indexOf(name)), name].join(" -> "));
    else if (!done.has(name)) {
      for (const imported of new Set(graph.get(name))) visit(imported, [...path, name]);
      done.add(name);
    }
  };
  for (const name of graph.keys()) visit(name, []);
  return cycles;
}

test("no file imports itself through others, not even for types", () => {
  const cycles = cyclesIn(new Map(files.map((file) => [file, importsOf(file)])));
  expect(cycles, "move what both sides need into a file that imports neither").toEqual([]);
});

/** The folders in `disaster-recovery` and `run` count as top folders. */
const topOf = (layer: string): string => /^((disaster-recovery|run)\/)?[^/]+/.exec(layer)?.[0] ?? layer;

function cyclesOfTopFolders(table: typeof TABLE): string[] {
  const graph = new Map<string, string[]>();
  for (const [layer, allowed] of Object.entries(table)) {
    const top = topOf(layer);
    graph.set(top, [...(graph.get(top) ?? []), ...allowed.map(topOf).filter((other) => other !== top)]);
  }
  return cyclesIn(graph);
}

test("the table lets no top folders import each other, not even through different layers", () => {
  expect(cyclesOfTopFolders({ "a/high": ["b"], b: ["a/low"] })).toEqual(["a -> b -> a"]);
  expect(cyclesOfTopFolders(TABLE), "move what both sides need into a folder below them").toEqual([]);
});

/** What the benchmark may import, relative to the package's root. */
const BENCH = [
  "bench/",
  "test/support/",
  "test/releases.ts",
  "test/nemesis/server-network.ts",
  "src/index.ts",
  "src/admin/acls.ts",
  "src/kafka/client/",
  "src/kafka/protocol/",
  "src/kafka/records/build.ts",
  "src/zookeeper/client/",
  "src/run/local-cluster/",
  "src/host/",
  "src/lib/",
];

test("the benchmark imports only clients and test support, and nothing imports it", () => {
  const root = resolve(SRC, "..");
  const wrong: string[] = [];
  for (const file of readdirSync(resolve(root, "bench"), { recursive: true, encoding: "utf8" }).filter((name) =>
    name.endsWith(".ts"),
  )) {
    for (const match of readFileSync(resolve(root, "bench", file), "utf8").matchAll(
      /(?:from|import)\s+["'](\.{1,2}\/[^"']+)["']/g,
    )) {
      const imported = relative(root, resolve(root, "bench", dirname(file), match[1] ?? ""));
      if (!BENCH.some((allowed) => imported.startsWith(allowed)))
        wrong.push(`bench/${file} imports ${imported}: bench may import ${BENCH.join(", ")}`);
    }
  }
  expect(wrong).toEqual([]);
  expect(files.filter((file) => importsOf(file).some((imported) => imported.startsWith("../bench")))).toEqual([]);
});
