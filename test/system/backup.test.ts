import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePlace, ODRADEK, odradek, up } from "../support/clusters/local-cluster.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually, run, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";
import { canMountSmallDisk, SmallDisk } from "../support/harness/small-disk.ts";

async function localCluster(...flags: readonly string[]) {
  const place = await freePlace();
  const { process, ready } = await up({ ...place, flags: [...place.flags, "--nodes", "1", "--no-console", ...flags] });
  onTestFinished(async () => {
    await process.stop();
    place.remove();
  });
  const words = (line: string): string[] => [...line.split(" "), "--dir", place.directory];
  const succeed = async (line: string, input = ""): Promise<string> => {
    const { code, stdout, stderr } = await run(ODRADEK, words(line), { input, timeoutMs: 60_000 });
    expect(code, `${line}\n${stderr}`).toBe(0);
    return stdout;
  };
  const digest = async (topic: string): Promise<string> => {
    const kcat = ["-C", "-e", "-q", "-b", ready.kafka.join(), "-t", topic, "-f", "%T %s\\n"];
    const { stdout } = await run("kcat", kcat);
    return `${stdout.split("\n").length - 1} ${createHash("sha256").update(stdout).digest("hex")}`;
  };
  return { ready, words, succeed, digest };
}

function scratch(): string {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  return directory.path;
}

const LINES = Array.from({ length: 30_000 }, (_, n) => `${n} ${"x".repeat(200)}\n`).join("");

test("a backup and a restore that are killed go on, and copy each record once", { timeout: 120_000 }, async () => {
  const [source, target] = await Promise.all([localCluster(), localCluster()]);
  const backup = join(scratch(), "a-backup");
  await source.succeed("topics create t --partitions 1");
  await source.succeed("produce t", LINES);
  const killOnceCopying = async (words: readonly string[], meanwhile?: () => Promise<void>): Promise<void> => {
    const running = new ServerProcess(ODRADEK, [...words, "--throttle", "200K"]);
    onTestFinished(async () => void (await running.stop("SIGKILL")));
    await eventually("copying has begun", () => /[KM]iB copied/.test(running.output));
    await meanwhile?.();
    expect(await running.stop("SIGKILL")).toBeNull();
  };

  await killOnceCopying(source.words(`backup ${backup}`), async () => {
    expect(await odradek(source.words(`backup ${backup}`))).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("another backup is writing"),
    });
  });
  expect(await odradek(["backup", backup, "--check"])).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("00000000000000000000.log is incomplete"),
  });
  expect(await source.succeed(`backup ${backup}`)).toContain("1 topic, 30000 records");
  const file = join(backup, "topics/1-t/0/00000000000000000000.log");
  const dump = await run(join(packageRoot, "bin/kafka-dump-log.sh"), ["--files", file]);
  expect(dump).toMatchObject({ code: 0, stdout: expect.stringContaining("lastOffset: 29999") });

  await killOnceCopying(target.words(`restore ${backup}`));
  expect(JSON.parse(await target.succeed(`restore ${backup} --json`)).restored.records).toBeLessThan(30_000);
  expect(await target.digest("t")).toBe(await source.digest("t"));
  expect(await target.digest("t")).toMatch(/^30000 /);
});

test.runIf(canMountSmallDisk())("a full disk is named, and a read-only one can be restored from", async () => {
  const [cluster, disk] = await Promise.all([localCluster(), SmallDisk.mount(2)]);
  onTestFinished(() => disk.remove());
  const onDisk = (command: string) => run(...disk.command(ODRADEK, cluster.words(`${command} ${disk.path}`)));
  await cluster.succeed("topics create t --partitions 1");
  await cluster.succeed("produce t", LINES);
  const digest = await cluster.digest("t");
  expect(await onDisk("backup")).toMatchObject({ code: 1, stderr: expect.stringContaining("the disk is full") });
  await disk.mountAgain("size=20m");
  expect(await onDisk("backup")).toMatchObject({ code: 0 });
  await disk.mountAgain("ro");
  await cluster.succeed("topics delete t");
  await eventually("the topic is gone", async () => (await cluster.succeed("topics list --json")).trim() === "[]");
  expect(await onDisk("restore")).toMatchObject({ code: 0 });
  expect(await cluster.digest("t")).toBe(digest);
});

test("a user of a secure cluster logs in to the restored one, and only the owner can read the files", async () => {
  const [source, target] = await Promise.all([localCluster("--secure"), localCluster("--secure")]);
  const directory = scratch();
  const backup = join(directory, "backup");
  await source.succeed("topics create t --partitions 1");
  await source.succeed("produce t", "hello\n");
  await source.succeed("users create alice", "wonderland\n");
  await source.succeed("acls add --principal alice --consumer --topic t --group g");
  await source.succeed(`backup ${backup}`);
  expect(await target.succeed(`restore ${backup}`)).toContain("1 user, 3 ACLs");

  const files = readdirSync(backup, { recursive: true, encoding: "utf8" }).filter((name) => /\.(json|log)$/.test(name));
  expect(files).toContain("users.json");
  expect(new Set(files.map((name) => statSync(join(backup, name)).mode & 0o777))).toEqual(new Set([0o600]));
  const login = join(directory, "alice.properties");
  const own = ["sasl.mechanism=SCRAM-SHA-512", "sasl.username=alice", "sasl.password=wonderland"];
  const others = readFileSync(target.ready.clientFiles?.librdkafka ?? "", "utf8").replace(/^sasl\..*$/gm, "");
  writeFileSync(login, [others, ...own, ""].join("\n"));
  expect(await run("kcat", ["-F", login, "-C", "-e", "-q", "-t", "t"])).toMatchObject({ code: 0, stdout: "hello\n" });
});
