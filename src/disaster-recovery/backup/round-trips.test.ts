// @tier release
import { expect, test, vi } from "vitest";
import { shortOrFull } from "../../../test/support/harness/iterations.ts";
import { backupClusters } from "../../../test/support/simulated/backup-clusters.ts";
import type { Admin } from "../../admin/admin.ts";
import { apis } from "../../kafka/protocol/apis.ts";
import { OperationalError } from "../../lib/error.ts";
import { restore } from "../restore/restore.ts";
import { backUp } from "./save/backup.ts";

const OPTIONS = { directory: "/b", timeoutMs: 30_000, wholeTransactions: true };
const ROUND_TRIP_MS = 100;

/** A topic with a record in each partition, and a client that is far from both clusters while it is measured. */
async function distantClusters(partitions: number) {
  const clusters = await backupClusters({ source: 2 });
  const { source, target, world, brokers } = clusters;
  await source.succeed(`topics create t --partitions ${partitions} --replication-factor 1`);
  const writeAll = async (values: string) => {
    for (let partition = 0; partition < partitions; partition++) await source.write("t", values, partition);
  };
  await writeAll("a");
  await source.commit("g", "t", 1);
  Object.assign(brokers.clientNode.disk.options, { latencyMs: [0, 0], syncMs: [0, 0] });
  const measure = async ({ client }: Admin, run: () => Promise<{ problems: readonly string[] }>) => {
    const delay = vi
      .spyOn(world.net, "delayUs")
      .mockImplementation((...ends) =>
        ends.some(({ name }) => name === brokers.clientNode.name) ? 500 * ROUND_TRIP_MS : 1,
      );
    const send = vi.spyOn(client, "send");
    // A coordinator rests after a pause.
    await world.run({ forMs: 1500 });
    const sinceMs = world.nowMs;
    expect((await world.settle(run(), 600_000)).problems).toEqual([]);
    const requests = send.mock.calls.filter(([, api]) => api === apis.fetch || api === apis.produce).length;
    for (const spy of [delay, send]) spy.mockRestore();
    return { trips: Math.round((world.nowMs - sinceMs) / ROUND_TRIP_MS), requests };
  };
  return {
    ...clusters,
    writeAll,
    save: (more = {}) => measure(source.admin, () => backUp(source.admin, { ...OPTIONS, ...more })),
    feed: async (more = {}) => {
      await world.settle(target.admin.cluster.deleteTopics(await target.topics()));
      await world.run({ forMs: 2000 });
      return measure(target.admin, () => restore(target.admin, { ...OPTIONS, ...more }));
    },
  };
}

async function costsAt(partitions: number) {
  const { source, target, writeAll, save, feed } = await distantClusters(partitions);
  await save();
  await feed();
  await source.write("t", "b");
  const ofOne = [await save(), await feed()];
  await writeAll("c d e");
  const ofAll = [await save(), await feed()];
  expect([await target.values("t"), await target.values("t", partitions - 1)]).toEqual(["a b c d e", "a c d e"]);
  return [...ofOne, ...ofAll];
}

test("ten times as many partitions cost a backup and a restore no more round trips", { timeout: 300_000 }, async () => {
  const partitions = shortOrFull(8, 100);
  const [few, many] = [await costsAt(partitions), await costsAt(10 * partitions)];
  expect(many[0]!.trips).toBeLessThan(30);
  for (const [index, { trips, requests }] of many.entries()) {
    expect(requests).toBe(few[index]!.requests);
    // Whether a request finds an open connection depends on the broker that it picks.
    expect(trips).toBeLessThanOrEqual(few[index]!.trips + 4);
  }
});

test("idle partitions are compared only every ten minutes, and at once if their topic is recreated", async () => {
  const { source, world, brokers, writeAll, save, feed, target } = await distantClusters(4);
  const plain = { wholeTransactions: false };
  await save(plain);
  expect((await save(plain)).requests).toBe(0);
  const { clock } = brokers.clientNode.host;
  vi.spyOn(clock, "wallMs").mockReturnValue(clock.wallMs() + 600_000);
  expect((await save(plain)).requests).toBe(2);
  await source.succeed("topics delete t");
  await world.run({ forMs: 1000 });
  await source.succeed("topics create t --partitions 4 --replication-factor 1");
  await writeAll("z");
  await save(plain);
  await feed(plain);
  expect(await target.values("t", 3)).toBe("z");
});

test("records that are far larger than estimated arrive whole, and within the throttle", async () => {
  const { source, target, writeAll, save, feed } = await distantClusters(6);
  await save();
  await feed();
  for (const letter of "xyz") await writeAll(letter.repeat(5000));
  for (const run of [save, feed])
    expect((await run({ bytesPerSecond: 6000 })).trips * ROUND_TRIP_MS).toBeGreaterThan(15_000);
  for (let partition = 0; partition < 6; partition++)
    expect(await target.content("t", partition)).toEqual(await source.content("t", partition));
});

test.each(["before", "after"])(
  "each record arrives once if a shared request fails %s the broker handles it",
  async (when) => {
    const { source, target, world, writeAll } = await distantClusters(4);
    await writeAll("b c");
    for (const [{ admin }, run] of [
      [source, backUp],
      [target, restore],
    ] as const) {
      const send = admin.client.send.bind(admin.client);
      let failures = 0;
      admin.client.send = async (to, api, ...rest) => {
        const carriesRecords = api.key === apis.fetch.key || api.key === apis.produce.key;
        if (!carriesRecords || failures > 0) return send(to, api, ...rest);
        failures++;
        if (when === "after") await send(to, api, ...rest);
        throw new OperationalError("ECONNRESET", "the connection was reset");
      };
      expect([await world.settle<object>(run(admin, OPTIONS)), failures]).toMatchObject([{ problems: [] }, 1]);
    }
    for (let partition = 0; partition < 4; partition++) expect(await target.values("t", partition)).toBe("a b c");
  },
);
