import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { expect, onTestFinished, test } from "vitest";
import { realDisk } from "../../src/host/real/disk.ts";
import { SideFiles } from "../../src/kafka/log/files/side-files.ts";
import { MARGIN_STEP } from "../../src/kafka/loss/resume-offset.ts";
import { decodeDeletedTopic } from "../../src/kafka/znodes/deleted-topics.ts";
import { decodeLossRecord, lossPath } from "../../src/kafka/znodes/loss.ts";
import { earlierRelease } from "../support/harness/earlier-release.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { NODES, VolumeCluster } from "./volume-cluster.ts";

/**
 * Three volumes and a backup that 0.13.0 wrote. Broker 3 has lost its power.
 * - restored: deleted after its second record, which the backup lacks, and restored. No record follows the gap yet.
 * - shortened: a repair has given up its last segment, and has recorded that loss
 * - vanished: its only replica is gone, and nobody has accepted that
 * - dropped: deleted while broker 3 was down, and created again. That broker still has the old log, and an order to delete it.
 * - cut: broker 3 has its only replica, and has listed it as active
 * - payments: a committed transaction, whose coordinator has the proof
 *
 * WRITE_FIXTURE=COMMIT writes it with that release. Never write it again.
 */
const FIXTURE = join(packageRoot, "test/fixtures/format-11.tgz");
const WAIT = { timeout: 60_000, interval: 300 };
const ORDERS_OF_3 = "zk ls /brokers/deletions/3";
const PAY = "produce payments --transactional-id payer";

const hasNamespaces = (await run("sh", ["-c", "unshare -rn ip link set lo up"])).code === 0;
if (!hasNamespaces) reportSkipped("the losses of an earlier release: they need ip(8) and user namespaces");

function clusterOf(release: string): VolumeCluster {
  const cluster = new VolumeCluster(release);
  onTestFinished(() => cluster.remove());
  return cluster;
}

async function unpack(...names: string[]): Promise<VolumeCluster> {
  const cluster = clusterOf(packageRoot);
  expect(await run("tar", ["-xzf", FIXTURE, "-C", cluster.path, ...names])).toMatchObject({ code: 0 });
  return cluster;
}

const logOf = ({ path }: VolumeCluster, node: number, topic: string) => join(path, `volume-${node}/kafka/${topic}-0`);
const conditionOf = async (path: string) => (await SideFiles.load(realDisk, { path })).state;

async function lastLossOf(cluster: VolumeCluster, topic: string) {
  const at = { topic, partition: 0 };
  return decodeLossRecord(at, Buffer.from(await cluster.odradek(`zk get ${lossPath(at)}`))).last;
}

/** Writes a record, and then reads all as `OFFSET VALUE`. */
async function afterNewRecord(cluster: VolumeCluster, topic: string): Promise<string[]> {
  await cluster.odradek(`produce ${topic}`, "new\n");
  const printed = await cluster.odradek(`consume ${topic} --to-end --print offset,value`);
  return printed.replaceAll("Offset:", "").replaceAll("\t", " ").trimEnd().split("\n");
}

test.runIf(hasNamespaces)(
  "format 11 opens with its losses, and carries out its deletion",
  { timeout: 180_000 },
  async () => {
    const cluster = await unpack();
    expect(await conditionOf(logOf(cluster, 2, "vanished"))).toMatchObject({
      isBlank: true,
      damage: expect.anything(),
    });
    expect(existsSync(logOf(cluster, 3, "dropped"))).toBe(true);
    await cluster.start(1, 2);
    expect(await cluster.odradek(ORDERS_OF_3)).toContain("dropped@");
    await cluster.start(3);
    await expect.poll(() => cluster.odradek(ORDERS_OF_3), WAIT).not.toContain("dropped@");
    expect(existsSync(logOf(cluster, 3, "dropped"))).toBe(false);
    expect(await cluster.json("set-aside list --log-dir volume-3/kafka")).toEqual([]);
    expect(await afterNewRecord(cluster, "dropped")).toEqual(["0 again", "1 new"]);

    expect(await lastLossOf(cluster, "restored")).toMatchObject({ cause: "restore", from: 1, to: 2, margin: 0 });
    expect(await afterNewRecord(cluster, "restored")).toEqual(["0 r0", "2 new"]);
    const repair = await lastLossOf(cluster, "shortened");
    expect(repair).toMatchObject({ cause: "repair", from: 2, to: 3 + MARGIN_STEP });
    expect(await afterNewRecord(cluster, "shortened")).toEqual(["0 s0", "1 s1", `${repair.to} new`]);

    const cut = await afterNewRecord(cluster, "cut");
    const powerCut = await lastLossOf(cluster, "cut");
    expect(powerCut).toMatchObject({ cause: "power-cut", from: 1 });
    expect(cut).toEqual(["0 c0", `${powerCut.to} new`]);

    await cluster.odradek(PAY, "p1\n");
    await expect.poll(() => cluster.odradek("consume payments --to-end"), WAIT).toBe("p0\np1\n");

    // The cluster forgets a deleted topic after 30 days, so its znode was saved.
    const deleted = readFileSync(join(cluster.path, "deleted-topic.json"));
    expect(decodeDeletedTopic("deleted-topic.json", deleted).ends).toEqual([{ end: 2, isKnown: true }]);

    await expect(cluster.odradek("produce vanished --timeout 2s", "refused\n")).rejects.toThrow("exited with 1");
    await cluster.odradek("recover --dir run-1 --topic vanished --yes");
    const vanished = await afterNewRecord(cluster, "vanished");
    const consent = await lastLossOf(cluster, "vanished");
    expect([vanished, consent.to >= MARGIN_STEP]).toEqual([[`${consent.to} new`], true]);
  },
);

test.runIf(hasNamespaces)("a backup of format 11 is restored into a new cluster", { timeout: 180_000 }, async () => {
  const cluster = await unpack("backup");
  await cluster.start(...NODES);
  await cluster.odradek("restore backup");
  expect(await cluster.odradek("consume payments --to-end")).toBe("p0\n");
  const records = await afterNewRecord(cluster, "restored");
  const { to } = await lastLossOf(cluster, "restored");
  expect([records, to >= 2 + MARGIN_STEP]).toEqual([["0 r0", `${to} new`], true]);
});

async function restoreWithGap(cluster: VolumeCluster): Promise<void> {
  await cluster.odradek("backup backup");
  await cluster.odradek("produce restored", "r1\n");
  await cluster.odradek("topics delete restored");
  const [name] = /restored@[\d-]+/.exec(await cluster.odradek("zk ls /brokers/deleted-topics"));
  const deleted = await cluster.odradek(`zk get /brokers/deleted-topics/${name}`);
  writeFileSync(join(cluster.path, "deleted-topic.json"), deleted);
  await cluster.odradek("restore backup --topic restored");
  await cluster.odradek("backup backup");
}

async function loseFiles(cluster: VolumeCluster): Promise<void> {
  await cluster.stop(2);
  const shortened = logOf(cluster, 2, "shortened");
  for (const name of readdirSync(shortened))
    if (name.startsWith("00000000000000000002.")) rmSync(join(shortened, name));
  rmSync(logOf(cluster, 2, "vanished"), { recursive: true });
  await cluster.start(2);
  await expect.poll(() => lastLossOf(cluster, "shortened"), WAIT).toMatchObject({ cause: "repair" });
  await expect.poll(() => conditionOf(logOf(cluster, 2, "vanished")), WAIT).toMatchObject({ isBlank: true });
}

const written = process.env["WRITE_FIXTURE"];
test.runIf(written)("writes the fixture of format 11", { timeout: 600_000 }, async () => {
  const cluster = clusterOf(await earlierRelease(written));
  await cluster.start(...NODES);
  const replicas = { restored: "1:2", shortened: "2", vanished: "2", dropped: "1:3", cut: "3", payments: "1:2" };
  for (const [topic, assignment] of Object.entries(replicas))
    await cluster.odradek(`topics create ${topic} --replica-assignment ${assignment} --config segment.bytes=100`);
  for (const value of ["s0", "s1", "s2"]) await cluster.odradek("produce shortened", value);
  for (const topic of ["restored", "vanished", "dropped"]) await cluster.odradek(`produce ${topic}`, `${topic[0]}0\n`);
  await cluster.odradek(PAY, "p0\n");
  await restoreWithGap(cluster);
  await loseFiles(cluster);

  await cluster.odradek("produce cut", "c0\n");
  await cluster.stop(3, "SIGKILL");
  await expect.poll(() => cluster.odradek("zk ls /brokers/ids"), WAIT).toBe("[1, 2]\n");
  await cluster.odradek("topics delete dropped");
  await cluster.odradek("topics create dropped --replica-assignment 1:2");
  await cluster.odradek("produce dropped", "again\n");
  await cluster.stop(2);
  await cluster.stop(1);

  // The session file names this machine, and a ballast is large.
  const excluded = [".zookeeper-session", ".odradek-ballast"].map((name) => `--exclude=${name}`);
  const names = [...NODES.map((node) => `volume-${node}`), "backup", "deleted-topic.json"];
  const args = ["-czSf", FIXTURE, "--owner=0", "--group=0", "--numeric-owner", ...excluded, ...names];
  expect(await run("tar", args, { cwd: cluster.path })).toMatchObject({ code: 0 });
});
