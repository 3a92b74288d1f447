// @tier release
import { expect, onTestFinished, test, vi } from "vitest";
import { shortOrFull } from "../../../test/support/harness/iterations.ts";
import { bytesWritten } from "../../../test/support/simulated/disk-use.ts";
import { standbySites, TAKE_OVER } from "../../../test/support/simulated/standby-sites.ts";
import { sleep } from "../../host/wait.ts";
import { alterScramUser } from "../../kafka/client/admin/scram-users.ts";
import { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { apis } from "../../kafka/protocol/apis.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { readManifestFile, requireManifest } from "../backup/format/manifest.ts";
import { findSource } from "./take-over/find-source.ts";

const CYCLES = 5;
const STANDBY_BROKER = 3;

/** Each topic has a record and a group. The first has had a transaction, and the source has deleted the second's record. */
async function idleFollower(topics: number, options = "") {
  const sites = await standbySites({
    source: 2,
    settings: ["offsets.topic.num.partitions=4", "offsets.topic.replication.factor=1"],
  });
  const { source, world, operator } = sites;
  for (let index = 0; index < topics; index++) {
    await world.settle(source.admin.cluster.createTopic({ name: `t${index}`, partitions: 1, replicationFactor: 1 }));
    await source.write(`t${index}`, "a");
    for (const topic of new Set([`t${index}`, "t0"])) await source.commit(`g${index}`, topic, 1);
  }
  await world.settle((await source.openTransaction("t0", "b")).commit());
  const set = [{ mechanism: "SCRAM-SHA-256", password: "secret", iterations: 4096 }];
  await world.settle(alterScramUser(source.admin.client, "shop", { set }));
  await sites.follow(options);
  await source.succeed("topics trim t1 --before-offset 1");
  await world.run({ forMs: 4000 });
  return {
    ...sites,
    manifest: () => world.settle(requireManifest(operator.host.disk, "/s")),
    /** Without the idle runs since. */
    written: () => world.settle(readManifestFile(operator.host.disk, "/s/backup.json")),
    nowMs: () => sites.brokers.clientNode.host.clock.wallMs(),
  };
}

test("an idle cycle writes as little for ten times the topics and groups, even if groups repeat their commits", async () => {
  const perCycle = async (topics: number) => {
    const { source, world, operator, status, nowMs } = await idleFollower(topics);
    const bytes = await bytesWritten(operator, async () => {
      for (let cycle = 0; cycle < CYCLES; cycle++) {
        await source.commit("g0", "t0", 1);
        await world.run({ forMs: 1000 });
      }
    });
    const lag = await status();
    expect(lag).toMatchObject({ ok: true, doubt: null });
    expect(nowMs() - Date.parse(lag.cut)).toBeLessThan(2500);
    return bytes / CYCLES;
  };
  const topics = shortOrFull(4, 20);
  const sizes = [await perCycle(topics), await perCycle(10 * topics)];
  for (const bytes of sizes) expect(bytes).toSatisfy((count: number) => count > 0 && count < 800);
});

test("idle cycles count for the backup's age, for pruning and for the time of a take-over's cut", async () => {
  const { target, world, operator, manifest, written, nowMs } = await idleFollower(2);
  await world.run({ forMs: 30_000 });
  const sinceMs = nowMs() - 2000;
  operator.powerLoss();
  operator.start();
  const [before, now] = [await written(), await manifest()];
  expect(before.startedMs).toBeLessThan(sinceMs - 25_000);
  expect(now.startedMs).toBeGreaterThan(sinceMs);
  expect([now.completeMs, now.topics[0]!.seenMs, now.readMs.passwords]).toEqual(Array(3).fill(now.startedMs));
  expect(now.topics[1]!.partitions[0]!.files[0]!.goneForMs).toBeGreaterThan(28_000);
  expect((await target.succeed("backup /s --check")).stdout).toContain(new Date(now.startedMs).toISOString());
  const { cut } = JSON.parse((await target.succeed(`${TAKE_OVER} --without-source --json`)).stdout);
  expect(Date.parse(cut)).toBeGreaterThan(sinceMs);
});

test("a take-over that cannot reach the source notices that an idle follower does", async () => {
  const { world, operator } = await idleFollower(2);
  const options = { host: operator.host, directory: "/s", reachSource: () => Promise.resolve(undefined) };
  await expect(world.settle(findSource(options))).rejects.toThrow("the follower still reaches it");
});

test("partitions that fell idle at different times are compared together, which renews the manifest", async () => {
  const { source, world, written } = await idleFollower(3, "--interval 1m");
  for (let index = 0; index < 3; index++) {
    await source.write(`t${index}`, "c");
    await world.run({ forMs: 60_000 });
  }
  // The cycle after the last change adds it to the history.
  await world.run({ forMs: 60_000 });
  const times = new Set<number>();
  for (let minute = 0; minute < 10; minute++) {
    times.add((await written()).startedMs);
    await world.run({ forMs: 60_000 });
  }
  expect(times.size).toBe(2);
});

test("any change ends the idle cycles, and a damaged or outdated file of theirs is ignored", async () => {
  const { source, target, world, operator, put, caughtUp, manifest, written } = await idleFollower(2);
  const outdated = await world.settle(operator.host.disk.readFile("/s/backup.idle.json"));
  await source.commit("g1", "t1", 0);
  await source.succeed("topics alter t0 --set max.message.bytes=5000");
  await caughtUp();
  expect(await target.offsets("g1")).toBe("t0-0@1 t1-0@0");
  expect(await target.configs("t0")).toMatchObject({ "max.message.bytes": "5000" });

  put("/s/backup.copy.json", "{");
  await caughtUp();
  operator.kill();
  for (const content of [outdated, "{"]) {
    put("/s/backup.idle.json", content);
    expect(await manifest()).toEqual(await written());
  }
  expect(await world.settle(readManifestFile(operator.host.disk, "/s/backup.copy.json"))).toEqual(await written());
  put("/s/standby-applied.idle.json", "{");
  await target.succeed(`${TAKE_OVER} --without-source`);
});

test("refusals whose words and order vary do not end the idle cycles", async () => {
  const { world, operator, written, status } = await idleFollower(2);
  const refused = [apis.describeAcls.key, apis.describeClientQuotas.key];
  const send: KafkaClient["send"] = Reflect.get(KafkaClient.prototype, "send");
  let count = 0;
  const spy = vi.spyOn(KafkaClient.prototype, "send").mockImplementation(async function (this: KafkaClient, ...args) {
    const reply = await send.apply(this, args);
    if (!refused.includes(args[1].key) || this.brokerIds.includes(STANDBY_BROKER)) return reply;
    const errorMessage = `connectionId=${++count}`;
    await sleep(operator.host.timers, 50 * (count % 3));
    Object.assign(reply.response as object, { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED, errorMessage });
    return reply;
  });
  onTestFinished(() => spy.mockRestore());
  await world.run({ forMs: 3000 });
  const { startedMs } = await written();
  await world.run({ forMs: 6000 });
  expect((await written()).startedMs).toBe(startedMs);
  expect((await status()).notices).toEqual(
    ["ACLs", "quotas"].map((what) => `The ${what} were not copied: the broker returned CLUSTER_AUTHORIZATION_FAILED.`),
  );
});
