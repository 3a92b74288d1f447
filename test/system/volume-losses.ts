import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { realDisk } from "../../src/host/real/disk.ts";
import { SideFiles } from "../../src/kafka/log/files/side-files.ts";
import { OFFSET_GAP } from "../support/clusters/standby.ts";
import type { VolumeCluster } from "./volume-cluster.ts";

/**
 * Broker 2 has the only replicas of two topics:
 * - shortened: a repair has given up its last segment
 * - vanished: the broker's last start found it missing, and ended before it could mark the loss
 */
const VALUES = ["s1", "s2", "s3"];
const GAP_END = VALUES.length + OFFSET_GAP;
const WAIT = { timeout: 60_000, interval: 300 };

const onBroker = (cluster: VolumeCluster, ...names: string[]) => join(cluster.path, "volume-2/kafka", ...names);

async function gapEndOf(cluster: VolumeCluster) {
  return (await SideFiles.load(realDisk, { path: onBroker(cluster, "shortened-0") })).earlierLossMarks?.gapEnd;
}

/** Needs broker 2 to run, and leaves it stopped. */
export async function writeLosses(cluster: VolumeCluster): Promise<void> {
  for (const topic of ["shortened", "vanished"]) {
    await cluster.odradek(`topics create ${topic} --replica-assignment 2 --config segment.bytes=100`);
    for (const value of VALUES) await cluster.odradek(`produce ${topic}`, value);
  }
  await cluster.stop(2);
  for (const name of readdirSync(onBroker(cluster, "shortened-0")))
    if (name.startsWith("00000000000000000002.")) rmSync(onBroker(cluster, "shortened-0", name));
  await cluster.start(2);
  await expect.poll(() => gapEndOf(cluster), WAIT).toBe(GAP_END);
  await cluster.stop(2);
  rmSync(onBroker(cluster, "vanished-0"), { recursive: true });
  await cluster.interruptStart(2);
  await expectLossesNoted(cluster);
}

export async function expectLossesNoted(cluster: VolumeCluster): Promise<void> {
  expect(await gapEndOf(cluster)).toBe(GAP_END);
  expect(readFileSync(onBroker(cluster, ".missing-logs"), "utf8")).toBe("vanished-0\n");
}

export async function expectLossesKept(cluster: VolumeCluster): Promise<void> {
  const recover = () => cluster.odradek("recover --dir run-1 --topic vanished --yes");
  await expect.poll(recover, WAIT).toContain("Done.");
  for (const topic of ["shortened", "vanished"]) await cluster.odradek(`produce ${topic}`, "new\n");
  const [, offset] = /^Offset:(\d+)\tnew\n$/.exec(
    await cluster.odradek("consume vanished --to-end --print offset,value"),
  );
  expect(Number(offset)).toBeGreaterThanOrEqual(OFFSET_GAP);
  expect(await cluster.odradek("consume shortened --to-end --print offset,value")).toBe(
    `Offset:0\ts1\nOffset:1\ts2\nOffset:${GAP_END}\tnew\n`,
  );
}
