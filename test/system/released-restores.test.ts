import { cpSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { freePlace, ODRADEK, up, type Running } from "../support/clusters/local-cluster.ts";
import { earlierRelease } from "../support/harness/earlier-release.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";

/** 0.7.0 begins a restore of each kind and is killed. Today's build finishes it, or says how to. */

const RELEASE = "3b4b217";
const RECORDS = 3000;
const LINES = Array.from({ length: RECORDS }, (_, n) => `${n} ${"x".repeat(200)}\n`).join("");
const WHILE_COPYING = "[KM]iB copied";

vi.setConfig({ testTimeout: 180_000 });
let released: string;
beforeAll(async () => void (released = join(await earlierRelease(RELEASE), "bin/odradek")), 600_000);

/** A running cluster with an empty topic t. */
async function cluster(retentionMs = 7_654_321) {
  const [place, scratch] = [await freePlace(), temporaryDirectory()];
  let running: Running | undefined;
  const start = async () =>
    void (running = await up({
      ...place,
      flags: [...place.flags, "--nodes", "1", "--no-console"],
    }));
  const stop = () => running?.process.stop();
  onTestFinished(async () => {
    await stop();
    place.remove();
    scratch.remove();
  });
  const words = (line: string): string[] => [...line.split(" "), "--dir", place.directory];
  const attempt = (line: string, input = "", program = ODRADEK) =>
    run(program, words(line), { input, timeoutMs: 60_000 });
  const succeed = async (line: string, input = "", program = ODRADEK) => {
    const result = await attempt(line, input, program);
    expect(result.code, `${line}\n${result.stderr}`).toBe(0);
    return result;
  };
  const described = async (topic = "t") => (await succeed(`topics describe ${topic}`)).stdout;
  await start();
  await succeed(`topics create t --partitions 1 --config retention.ms=${retentionMs}`);
  return {
    directory: place.directory,
    scratch: scratch.path,
    start,
    stop,
    attempt,
    succeed,
    described,
    async fillAndBackUp() {
      const backup = join(scratch.path, "backup");
      await succeed("produce t", LINES);
      await succeed("groups reset g --topic t --to-offset 2000 --execute");
      await succeed(`backup ${backup}`, "", released);
      return backup;
    },
    async killReleased(line: string, at: string) {
      const hook = join(packageRoot, "test/support/harness/kill-at.mjs");
      const { code, stdout, stderr } = await run(
        "env",
        [`KILL_AT=${at}`, process.execPath, "--import", hook, released, ...words(line)],
        { timeoutMs: 60_000 },
      );
      expect(code, `${stdout}${stderr}`).toBeNull();
    },
    async expectWhole(topic = "t") {
      const { stdout } = await run("kcat", ["-C", "-e", "-q", "-b", running.ready.kafka.join(), "-t", topic]);
      expect(stdout === LINES, `${topic} has each record once`).toBe(true);
      expect((await succeed("groups describe g")).stdout).toMatch(/\b2,?000\b/);
    },
  };
}

function expectPartRestored({ stdout }: { stdout: string }): void {
  const { records } = JSON.parse(stdout).restored;
  expect(records).toBeGreaterThan(0);
  expect(records).toBeLessThan(RECORDS);
}

test("a restore that renumbers, into an existing topic and a new one", async () => {
  const backup = await (await cluster()).fillAndBackUp();
  const target = await cluster(9_999_999);
  for (const [topic, options, retentionMs] of [
    ["t", "", "9999999"],
    ["u", " --topic t --as u", "7654321"],
  ]) {
    await target.killReleased(`restore ${backup}${options} --throttle 50K`, WHILE_COPYING);
    expect(await target.described(topic)).toContain("retention.bytes");
    const result = await target.succeed(`restore ${backup}${options} --json`);
    expect(result.stderr).toMatch(/new offsets, because an earlier run began that way/);
    expectPartRestored(result);
    await target.expectWhole(topic);
    const configs = await target.described(topic);
    expect(configs).toContain(retentionMs);
    expect(configs).not.toContain("retention.bytes");
  }
});

test("a refill", async () => {
  const site = await cluster();
  const replace = async (from: string, to: string) => {
    await site.stop();
    rmSync(to, { recursive: true, force: true });
    cpSync(from, to, { recursive: true });
    await site.start();
  };
  await replace(site.directory, join(site.scratch, "empty"));
  const restore = `restore ${await site.fillAndBackUp()} --topic t`;
  await replace(join(site.scratch, "empty"), site.directory);
  await site.killReleased(`${restore} --throttle 50K`, WHILE_COPYING);
  const result = await site.succeed(`${restore} --json`);
  expect(result.stderr).toMatch(/Append the lost records to 1 partition/);
  expectPartRestored(result);
  await site.expectWhole();
  expect(await site.described()).toContain("7654321");
  expect(await site.described()).not.toContain("retention.bytes");
});

test("a restore of metadata", async () => {
  const [source, target] = [await cluster(), await cluster(9_999_999)];
  await source.succeed("quotas set --user alice producer_byte_rate=1000000");
  const restore = `restore ${await source.fillAndBackUp()} --metadata-only`;
  await target.killReleased(restore, "Topic t gets");
  const { stdout, stderr } = await target.succeed(restore);
  expect(stdout).toContain("0 topics, 0 users, 0 ACLs and 1 quota");
  expect(stderr).toMatch(/Add 1 quota.*odradek retention confirm/s);
  await target.succeed("retention confirm --yes");
  expect(await target.described()).toMatch(/\b7654321/);
});

test("an offline restore keeps the broker from starting, until its own release has finished it", async () => {
  const restore = `restore ${await (await cluster()).fillAndBackUp()} --keep-offsets --yes`;
  const target = await cluster();
  await target.stop();
  await target.killReleased(restore, "logs/t-0$");
  for (const line of ["up --no-console", "doctor", "recover --dry-run"]) {
    const { code, stdout, stderr } = await target.attempt(line);
    expect([code, stdout + stderr]).toEqual([
      1,
      expect.stringMatching(/restore-in-progress.*the\s+release\s+that\s+began/s),
    ]);
  }
  await target.succeed(restore, "", released);
  await target.start();
  await target.expectWhole();
});

test("a recovery with a backup", async () => {
  const site = await cluster();
  const recover = `recover --backup ${await site.fillAndBackUp()} --yes`;
  await site.stop();
  for (const path of readdirSync(site.directory, { recursive: true, encoding: "utf8" }))
    if (path.endsWith("version-2")) rmSync(join(site.directory, path), { recursive: true });
  await site.killReleased(recover, "version-2$");
  await site.succeed(recover);
  await site.start();
  await site.succeed("retention confirm --yes");
  await site.expectWhole();
  expect(await site.described()).toMatch(/\b7654321/);
});
