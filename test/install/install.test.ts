// @tier release
import { readdirSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { expectConsoleServes } from "../support/clusters/console.ts";
import { freePlace } from "../support/clusters/local-cluster.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run } from "../support/harness/processes.ts";
import { brokenLinks } from "../support/harness/links.ts";
import { Project, ROUND_TRIP } from "./project.ts";

const manifest = JSON.parse(readFileSync(join(packageRoot, "package.json"), "utf8"));

/** Starts a cluster with the installed `odradek up`, and returns its brokers. It is stopped after the test. */
async function up(project: Project): Promise<string> {
  const place = await freePlace();
  onTestFinished(async () => {
    expect(await project.npx(["odradek", "down", "--dir", place.directory])).toMatchObject({ code: 0 });
    place.remove();
  });
  const started = await project.npx(["odradek", "up", "--detach", "--json", "--console-port", "0", ...place.flags]);
  expect(started).toMatchObject({ code: 0, stderr: "" });
  await expectConsoleServes(JSON.parse(started.stdout).console);
  return JSON.parse(started.stdout).kafka.join(",");
}

async function roundTrip(project: Project, brokers: string) {
  const source = `const { Kafka } = require("kafkajs");${ROUND_TRIP}roundTrip(process.argv[2]).then(console.log);`;
  project.write("round-trip.cjs", source);
  return project.run("node", ["round-trip.cjs", brokers]);
}

describe("the packed file", () => {
  const project = new Project();
  let files: readonly string[];
  beforeAll(async () => {
    const packed = await project.pack();
    files = packed.files;
    await project.install(packed.tarball, "kafkajs@2");
  });
  afterAll(() => project.remove());

  /** Hides the installed binaries of a package until the end of the test. */
  function hideBinaries(name: string): void {
    const modules = join(project.path, "node_modules");
    const binaries = readdirSync(modules, { recursive: true, encoding: "utf8" })
      .filter((path) => path.startsWith(name) && path.endsWith(".node"))
      .map((path) => join(modules, path));
    expect(binaries).not.toEqual([]);
    for (const path of binaries) renameSync(path, `${path}.hidden`);
    onTestFinished(() => binaries.forEach((path) => renameSync(`${path}.hidden`, path)));
  }
  const missing = (name: string) =>
    `the native binary of the package ${name} for ${process.platform}-${process.arch} is missing`;

  test("holds no source maps, sources or tests, and pins every dependency", () => {
    expect(files.filter((path) => /\.map$|\.test\.|(^|\/)(src|sim|test|testing|bench|plans)\//.test(path))).toEqual([]);
    expect(files).toContain("dist/bundle/THIRD-PARTY-LICENSES.txt");
    for (const version of Object.values(manifest.dependencies)) expect(version).toMatch(/^\d+\.\d+\.\d+$/);
  });

  test("has working links in its pages, and the licences of the bundled packages", () => {
    const installed = join(project.path, "node_modules/odradek");
    expect(brokenLinks(installed, files)).toEqual([]);
    const notices = readFileSync(join(installed, "dist/bundle/THIRD-PARTY-LICENSES.txt"), "utf8");
    expect(notices.match(/^\S+(?= \d+\.\d+\.\d+ \()/gm)).toEqual(
      expect.arrayContaining(["tar", "react", "sonic-boom"]),
    );
  });

  test("prints its version, and with --json its build", async () => {
    expect((await project.npx(["odradek", "--version"])).stdout).toBe(`${manifest.version}\n`);
    const built = readFileSync(join(packageRoot, "dist/bundle/build.json"), "utf8");
    expect((await project.npx(["odradek", "--version", "--json"])).stdout).toBe(built);
  });

  test("runs a cluster that kafkajs, odradek and Kafka's scripts can use", async () => {
    const brokers = await up(project);
    expect(await roundTrip(project, brokers)).toMatchObject({ code: 0, stdout: "hello\n" });
    for (const command of [
      ["odradek", "topics", "list"],
      ["kafka-topics.sh", "--list"],
    ]) {
      const listed = await project.npx([...command, "--bootstrap-server", brokers]);
      expect(listed).toMatchObject({ code: 0, stdout: expect.stringContaining("greetings\n") });
    }
  });

  test("prints its version, and links every script", async () => {
    expect(await project.npx(["odradek", "--version"])).toMatchObject({ code: 0, stdout: `${manifest.version}\n` });
    const scripts = readdirSync(join(packageRoot, "bin")).filter((name) => name.endsWith(".sh"));
    expect(readdirSync(join(project.path, "node_modules/.bin"))).toEqual(expect.arrayContaining(scripts));
  });

  test.each(["fs-native-extensions", "@node-rs/crc32"])("reports a missing binary of %s in one line", async (name) => {
    hideBinaries(name);
    for (const command of [
      ["odradek", "up"],
      ["odradek", "up", "--detach"],
      ["kafka-server-start.sh", "node_modules/odradek/config/server.properties"],
    ]) {
      const { code, stderr } = await project.npx(command);
      expect([code, stderr.trimEnd().split("\n")]).toEqual([1, [expect.stringContaining(missing(name))]]);
    }
    const embedded = await project.run("node", [
      "-e",
      'require("odradek").startCluster().catch((e) => console.log(e.code))',
    ]);
    expect(embedded.stdout).toBe("ERR_NATIVE_MODULE\n");
    expect(readdirSync(project.path)).not.toContain("odradek-data");
  });

  test("reports a missing codec as that, and not as a corrupt batch", async () => {
    const target = ["packed", "--bootstrap-server", await up(project)];
    const odradek = join(project.path, "node_modules/.bin/odradek");
    const produce = () =>
      run(odradek, ["produce", ...target, "--sync", "--compression", "snappy"], { input: "a".repeat(1000) });
    expect(await produce()).toMatchObject({ code: 0 });
    hideBinaries("@napi-rs/snappy");
    for (const finished of [
      await run(odradek, ["consume", ...target, "--from-beginning", "--max", "1"]),
      await produce(),
    ]) {
      expect(finished).toMatchObject({ code: 1, stderr: expect.stringContaining(missing("snappy")) });
    }
  });
});
