// @tier release
import { cpSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import process from "node:process";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { copyCheckout } from "../support/harness/checkout.ts";
import { IS_FULL } from "../support/harness/iterations.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";
import { Project } from "./project.ts";

/** The quick start's commands for a project of one's own, with the newest npm and pnpm. */

const page = readFileSync(join(packageRoot, "docs/start/quick-start.md"), "utf8");
const [FROM_FILE, FROM_GIT] = /## In your own project[^]*?\n## /.exec(page)[0].match(/(?<=```sh\n)[^`]+/g);
const USE = `node -e '
  require("odradek").startCluster({ nodes: 1, topics: ["t"] }).then(async (cluster) => {
    await cluster.produce("t", "hello");
    console.log("read", (await cluster.consume("t"))[0].value);
    await cluster.close();
  })'`;

const tools = new Project();
let tarball;
let newestPath;

beforeAll(async () => {
  ({ tarball } = await tools.pack());
  await tools.install("npm@latest", "pnpm@latest");
  newestPath = [join(tools.path, "node_modules/.bin"), process.env.PATH].join(delimiter);
});
afterAll(() => tools.remove());

async function inNewProject(script, path) {
  const project = new Project();
  onTestFinished(() => project.remove());
  cpSync(tarball, tarball.replace(tools.path, project.path));
  const env = { PATH: path, NODE_EXTRA_CA_CERTS: process.env.NODE_EXTRA_CA_CERTS ?? "", XDG_DATA_HOME: tools.path };
  const { code, stdout, stderr } = await project.run("sh", ["-ec", script], env);
  expect({ code, output: stdout + stderr }).toEqual({ code: 0, output: expect.stringContaining("read hello\n") });
  return stdout;
}

test.each([
  ["npm", FROM_FILE],
  ["pnpm", FROM_FILE.replace(/.*# or: /, "")],
])("the newest %s installs the packed file", async (manager, commands) => {
  expect(commands).toMatch(new RegExp(`^${manager} `));
  expect(await inNewProject(`${commands}odradek --help\n${USE}`, newestPath)).toContain("Usage: odradek");
});

// Each builds the package once more.
test.runIf(IS_FULL).each(["newest", "installed"])("the %s npm builds the package from a git URL", async (which) => {
  const origin = temporaryDirectory();
  onTestFinished(() => origin.remove());
  await copyCheckout(origin.path);
  const commit = "git init -q; git add -A; git -c user.name=test -c user.email=test@localhost commit -qm test";
  expect(await run("sh", ["-ec", commit], { cwd: origin.path })).toMatchObject({ code: 0 });
  const commands = FROM_GIT.replace("URL", `file://${origin.path}`);
  await inNewProject(commands + USE, which === "newest" ? newestPath : process.env.PATH);
});
