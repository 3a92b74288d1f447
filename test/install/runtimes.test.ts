import { existsSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Project } from "./project.ts";

/** The package under other package managers and runtimes. */

const project = new Project();
const tool = (path: string): string => join(project.path, "node_modules", path);
let tarball: string;
beforeAll(async () => {
  ({ tarball } = await project.pack());
  await project.install(tarball, "@yarnpkg/cli-dist@4", "@oven/bun-linux-x64@1", "@deno/linux-x64-glibc@2");
});
afterAll(() => project.remove());

const USE_EVERYTHING = `
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { startCluster } = require("odradek");
(async () => {
  for (const options of [{ registry: true, directory: "kept" }, { inProcess: true, secure: true }]) {
    const cluster = await startCluster({ nodes: 1, topics: [{ name: "t", config: { "compression.type": "zstd" } }], ...options });
    await cluster.produce("t", "hello");
    console.log((await cluster.consume("t"))[0].value);
    if (options.registry) {
      const request = { method: "POST", headers: { "content-type": "application/json" }, body: '{"schema":"\\\\"int\\\\""}' };
      console.log((await (await fetch(cluster.registryUrl + "/subjects/s/versions", request)).json()).id);
    }
    await cluster.close();
  }
  const up = spawn("odradek", ["up", "--ephemeral", "--nodes", "1", "--json", "--topic", "t"], { stdio: ["pipe", "pipe", 2] });
  const ready = JSON.parse(await once(up.stdout, "data"));
  console.log((await fetch(new URL("/api/topics", ready.console))).status);
  up.stdin.end();
})();`;

test("clusters, the registry and the console work under Yarn's Plug'n'Play", async () => {
  const app = new Project();
  onTestFinished(() => app.remove());
  const env = {
    YARN_GLOBAL_FOLDER: join(app.path, "store"),
    YARN_ENABLE_TELEMETRY: "0",
    YARN_ENABLE_IMMUTABLE_INSTALLS: "0",
    YARN_NPM_REGISTRY_SERVER: (await app.run("npm", ["config", "get", "registry"])).stdout.trim(),
    NODE_EXTRA_CA_CERTS: process.env["NODE_EXTRA_CA_CERTS"] ?? "",
  };
  const yarn = (...args: string[]) => app.run(tool(".bin/yarn"), args, env);
  app.write("yarn.lock", "");
  app.write("use.cjs", USE_EVERYTHING);
  expect(await yarn("add", `odradek@file:${tarball}`)).toMatchObject({ code: 0 });
  expect([".pnp.cjs", "node_modules"].map((name) => existsSync(join(app.path, name)))).toEqual([true, false]);
  expect(await yarn("exec", "node", "use.cjs")).toMatchObject({ code: 0, stdout: "hello\n1\nhello\n200\n" });
});

test.each([
  ["Bun", "@oven/bun-linux-x64/bin/bun", ["--no-install"]],
  ["Deno", "@deno/linux-x64-glibc/deno", ["run", "-A"]],
])("%s is refused at once, by name", async (name, program, flags) => {
  const env = { NO_COLOR: "1", DO_NOT_TRACK: "1", DENO_NO_UPDATE_CHECK: "1", DENO_DIR: join(project.path, "deno") };
  project.write(
    "try.mjs",
    `import { startCluster } from "odradek";
     await startCluster({ nodes: 1 }).catch((error) => console.log(error.code, error.message));`,
  );
  expect(await project.run(tool(program), [...flags, "try.mjs"], env)).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(new RegExp(`^ERR_UNSUPPORTED_SYSTEM .*Node.js, and this is ${name} `)),
  });
  const up = await project.run(tool(program), [...flags, tool("odradek/bin/odradek"), "up"], env);
  expect(up).toMatchObject({ code: 1, stderr: expect.stringContaining(`this is ${name} `) });
  expect(existsSync(join(project.path, "odradek-data"))).toBe(false);
});
