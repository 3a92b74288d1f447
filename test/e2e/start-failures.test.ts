import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { freePlace, ODRADEK } from "../support/clusters/local-cluster.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";

const scratch = temporaryDirectory();
afterAll(() => scratch.remove());

/** Runs odradek with a script that every one of its processes loads first. */
function odradekWith(preload: string, args: readonly string[]) {
  const path = join(scratch.path, "preload.cjs");
  writeFileSync(path, preload);
  return run(ODRADEK, args, { cwd: scratch.path, env: { NODE_OPTIONS: `--require ${JSON.stringify(path)}` } });
}

async function placeFlags(): Promise<readonly string[]> {
  const place = await freePlace();
  onTestFinished(() => place.remove());
  return place.flags;
}

test("up --detach reports the signal that killed the background process", async () => {
  const crash = 'if (process.send) process.kill(process.pid, "SIGKILL");';
  expect(await odradekWith(crash, ["up", "--detach", ...(await placeFlags())])).toMatchObject({
    code: 1,
    stderr: "the background process died before the cluster was ready (signal SIGKILL)\n",
  });
});

test.each([[[]], [["--detach"]]])("up %j reports the signal that killed a node", async (flags) => {
  const crash = 'if (process.argv[1]?.endsWith("node-process.js")) process.kill(process.pid, "SIGKILL");';
  expect(await odradekWith(crash, ["up", ...flags, ...(await placeFlags())])).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/^node \d did not start: signal SIGKILL: see .*node\.log$/m),
  });
});

test.each([
  [
    "an old Node.js",
    'Object.defineProperty(process.versions, "node", { value: "20.9.0" });',
    /^Odradek needs Node\.js 20\.19\.4 or newer, and this is 20\.9\.0\n$/,
  ],
])("up refuses %s in one line, and writes nothing", async (_name, preload, line) => {
  expect(await odradekWith(preload, ["up"])).toMatchObject({ code: 1, stderr: expect.stringMatching(line) });
  expect(existsSync(join(scratch.path, "odradek-data"))).toBe(false);
});
