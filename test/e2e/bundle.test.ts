import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import process from "node:process";
import { afterAll, expect, test } from "vitest";

/** Tests dist/bundle, which has the files of each program, and their V8 code caches. */

const dist = resolve(import.meta.dirname, "../../dist");
// Within dist, so that the packages are found.
const copy = mkdtempSync(join(dist, "bundle-"));
afterAll(() => rmSync(copy, { recursive: true }));

test.each([
  ["no file", undefined],
  ["garbage", (kept: Buffer) => Buffer.alloc(kept.length, 7)],
  ["a truncated file", (kept: Buffer) => kept.subarray(0, kept.length / 2)],
  [
    "a file of another V8 version",
    (kept: Buffer) => Buffer.concat([kept.subarray(0, 4), Buffer.from([1, 2, 3, 4]), kept.subarray(8)]),
  ],
] as const)("a program runs with %s as its code cache", (_name, spoil) => {
  rmSync(copy, { recursive: true });
  cpSync(join(dist, "bundle"), copy, {
    recursive: true,
    filter: (path) => !/\/(kafka-|zookeeper-|member-|node-process)[^/]*$/.test(path),
  });
  for (const name of readdirSync(copy).filter((each) => each.endsWith(".compiled"))) {
    const path = join(copy, name);
    if (spoil === undefined) rmSync(path);
    else writeFileSync(path, spoil(readFileSync(path)));
  }
  const { status, stdout, stderr } = spawnSync(process.execPath, [join(copy, "odradek.js"), "--help"], {
    encoding: "utf8",
  });
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  expect(stdout).toContain("odradek [options] [command]");
});

test("code caches are named after the system, the processor and the exact Node.js, which V8 does not check", () => {
  const caches = readdirSync(join(dist, "bundle")).filter((name) => name.endsWith(".compiled"));
  expect(caches).not.toEqual([]);
  // The build may have run on another Node.js than this test.
  const ending = new RegExp(String.raw`\.${process.platform}-${process.arch}\.v\d+\.\d+\.\d+\.compiled$`);
  for (const name of caches) expect(name).toMatch(ending);
});

test("a regular expression keeps its characters outside ASCII", () => {
  const args = [join(dist, "bundle/odradek.js"), "topics", "list", "--bootstrap-server", "127.0.0.1:1，127.0.0.1:x"];
  expect(spawnSync(process.execPath, args, { encoding: "utf8" }).stderr).toContain('got "127.0.0.1:x"');
});

const filesOf = (pattern) => readdirSync(join(dist, "bundle")).filter((name) => pattern.test(name));

test.each(["odradek", "library", "node-process"])(
  "%s lacks the whole of zod, which would slow its start",
  (program) => {
    const names = filesOf(new RegExp(String.raw`^${program}(\.[\w-]+)?-[0-9a-f]{8}\.js$`));
    const code = names.map((name) => readFileSync(join(dist, "bundle", name), "latin1")).join("");
    expect(code).toContain("// src/lib/error.ts");
    expect(code.match(/zod\/v4\/(classic|locales\/fr)/g)).toBeNull();
  },
);

/** The sources whose code a run has loaded. */
function sourcesLoadedBy(...args) {
  const spy = `
    const vm = require("node:vm");
    vm.Script = class extends vm.Script {
      constructor(source, options) {
        super(source, options);
        for (const [path] of source.matchAll(/(?<=^\\/\\/ )(src|node_modules)\\S+$/gm)) process.stderr.write(path + "\\n");
      }
    };`;
  writeFileSync(join(copy, "spy.cjs"), spy);
  return spawnSync(process.execPath, ["-r", join(copy, "spy.cjs"), ...args], { encoding: "utf8" }).stderr;
}

test.each([
  ["--version", "src/cli/odradek/program.ts", ["src/kafka/", "node_modules/pino/"]],
  [
    "topics list --bootstrap 127.0.0.1:x",
    "src/cli/odradek/data/topics.ts",
    ["src/disaster-recovery/", "src/kafka/config/load.ts", "node_modules/pino/", "node_modules/zod/"],
  ],
])("odradek %s loads only what it needs", (words, needed, others) => {
  const loaded = sourcesLoadedBy(join(dist, "bundle/odradek.js"), ...words.split(" "));
  expect(loaded).toContain(needed);
  for (const other of others) expect(loaded).not.toContain(other);
});

test("the library loads no server until a cluster runs in its process", () => {
  const start = (options) =>
    `require(${JSON.stringify(join(dist, "bundle/index.js"))}).startCluster(${options}).then(({ close }) => close())`;
  expect(sourcesLoadedBy("-e", start("{ nodes: 1 }"))).not.toContain("src/kafka/broker/broker.ts");
  expect(sourcesLoadedBy("-e", start("{ nodes: 1, inProcess: true }"))).toContain("src/kafka/broker/broker.ts");
});
