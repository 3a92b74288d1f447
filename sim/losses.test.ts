import { expect, test } from "vitest";
import { fetchPartition } from "../src/kafka/client/fetch/fetch-partition.ts";
import { readFetched } from "../src/kafka/client/fetch/fetched-batches.ts";
import { electLeaders } from "../src/kafka/protocol/messages/elect-leaders.ts";
import { batchIsControl, wholeBatchSize } from "../src/kafka/records/batch.ts";
import { Prng } from "../src/lib/prng.ts";
import { recoverCommand } from "../test/support/commands/recover-command.ts";
import { shortOrFull } from "../test/support/harness/iterations.ts";
import { SEED_OFFSET } from "../test/support/harness/seed.ts";
import { standbySites } from "../test/support/simulated/standby-sites.ts";

/** Losses of all kinds in a random order, through the operator's commands, with failovers before the next record. */

const SEEDS = Array.from({ length: shortOrFull(2, 100) }, (_, index) => SEED_OFFSET + index + 1);
const LOSSES_IN_A_RUN = 6;
const ORDERS = { topic: "orders", partition: 0 };
const UNCLEAN_ELECTION = 1;

async function openSites(seed) {
  const sites = await standbySites({ source: 3, target: 3, settings: ["min.insync.replicas=1"], seed });
  const { world, brokers } = sites;
  const draws = new Prng(seed).fork("losses");
  const run = (forMs) => world.run({ forMs });
  /** Every acknowledged record, by its offset. */
  const acknowledged = new Map();
  const state = {
    site: sites.source,
    ids: [1, 2, 3],
    backup: "/b1",
    /** Where the partition must go on, if that is known. */
    knownEnd: 0,
    /** Of a reader that stores its own offset. */
    position: 0,
  };
  const replicas = () =>
    state.ids
      .filter((id) => brokers.runningIds.includes(id))
      .flatMap((id) => brokers.broker(id).partitions.filter(({ topic }) => topic === ORDERS.topic));
  const leader = () => replicas().find(({ isLeader }) => isLeader);
  const until = (holds) => world.run({ until: holds, withinMs: 120_000 });
  const healed = () => until(() => leader()?.inSync.length === 2);

  async function start(id) {
    brokers.launch(id, id > 3 ? ["zookeeper.connect=zookeeper:2181/target"] : []);
    await until(() => brokers.runningIds.includes(id));
  }

  async function stop(id) {
    if (draws.chance(1, 2)) await brokers.stop(id);
    brokers.kill(id);
  }

  /** The reader must never be out of range, and gets only what was produced. */
  async function read() {
    const client = brokers.client({ bootstrap: state.ids.map((id) => ({ host: `kafka${id}`, port: 9092 })) });
    const offsets = [];
    for (;;) {
      const query = { ...ORDERS, offset: state.position, bytesMax: 1 << 20, readCommitted: true, channel: "test" };
      const { bytes, aborted } = await world.settle(fetchPartition(client, query));
      expect(bytes, `the response at offset ${state.position}`).toBeDefined();
      if (bytes.length === 0) break;
      for (let at = 0, size = 0; (size = wholeBatchSize(bytes, at, bytes.length)) > 0; at += size)
        expect(batchIsControl(bytes, at), "a consumer gets a marker").toBe(false);
      const { records, next } = readFetched({ ...ORDERS, bytes, from: state.position, aborted });
      for (const { offset, value } of records) expect(String(value)).toBe(acknowledged.get(offset));
      offsets.push(...records.map(({ offset }) => offset));
      state.position = next;
    }
    await world.settle(client.close());
    return offsets;
  }

  async function write() {
    const values = Array.from({ length: 1 + draws.below(4) }, (_, index) => `r${acknowledged.size + index}`);
    const first = await state.site.write(ORDERS.topic, values.join(" "));
    expect(first, "no offset names two records").toBeGreaterThan(Math.max(-1, ...acknowledged.keys()));
    if (state.knownEnd !== undefined) expect(first, "nothing is skipped where the end is known").toBe(state.knownEnd);
    for (const [index, value] of values.entries()) acknowledged.set(first + index, value);
    state.knownEnd = first + values.length;
    expect(await read(), "the reader gets the new records").toEqual(values.map((_, index) => first + index));
  }

  async function failOver() {
    const { leaderId } = leader();
    await stop(leaderId);
    await run(draws.pick([0, 8000]));
    await start(leaderId);
  }

  async function checkLog() {
    await healed();
    await run(2000);
    const records = await state.site.records(ORDERS.topic);
    for (const { offset, value } of records) expect(String(value), `offset ${offset}`).toBe(acknowledged.get(offset));
    const [first, second] = replicas().map(({ log }) => [log.endOffset, log.recordsEnd]);
    expect(second, "the replicas' ends").toEqual(first);
    if (records.length > 0) expect(first[1], "the consumers' end").toBe(records.at(-1).offset + 1);
  }

  const backUp = () => state.site.succeed(`backup ${state.backup}`);

  /** Half of the time, the partition gets records that the backup lacks. */
  async function backUpAndGoOn() {
    await backUp();
    if (draws.chance(1, 2)) await write();
    state.knownEnd = leader().log.endOffset;
  }

  function moveToTarget() {
    for (const id of state.ids) brokers.kill(id);
    Object.assign(state, { site: sites.target, ids: [4, 5, 6], backup: "/b2", knownEnd: undefined });
  }

  const losses = {
    async trim() {
      await write();
      await backUpAndGoOn();
      await state.site.succeed(`topics trim orders --before-offset ${state.position} --yes`);
      await state.site.succeed(`restore ${state.backup} --topic orders --yes`);
    },
    async deletion() {
      await backUpAndGoOn();
      await state.site.succeed("topics delete orders --yes");
      await run(1000);
      await state.site.succeed(`restore ${state.backup} --topic orders --yes`);
    },
    async lostLogs() {
      // A broker misses only a log that one of its checkpoints has listed.
      await run(6000);
      const ids = [...leader().inSync];
      for (const id of ids) await stop(id);
      for (const id of ids) {
        await world.settle(brokers.node(id).start().disk.removeDirectory("/kafka/orders-0"));
        await start(id);
      }
      await run(15_000);
      expect(leader()?.leaderId, "the partition waits for consent").toBeUndefined();
      const bootstrap = state.ids.map((id) => `kafka${id}:9092`).join();
      const { code, stderr } = await world.settle(recoverCommand(brokers, { bootstrap, topic: ["orders"] }), 120_000);
      expect({ code, stderr }).toMatchObject({ code: 0 });
      state.knownEnd = undefined;
    },
    /** The old leader returns with records that the new one lacks, before or after the next record. */
    async uncleanElection() {
      const { leaderId, inSync } = leader();
      const behind = inSync.find((id) => id !== leaderId);
      await stop(behind);
      await until(() => leader()?.inSync.length === 1);
      await write();
      await stop(leaderId);
      await start(behind);
      await run(10_000);
      const request = { electionType: UNCLEAN_ELECTION, topicPartitions: [{ topic: "orders", partitions: [0] }] };
      for (const id of state.ids.filter((other) => other !== leaderId))
        await brokers.send(id, electLeaders, 2, { ...request, timeoutMs: 5000 });
      await until(() => leader() !== undefined);
      state.knownEnd = undefined;
      if (draws.chance(1, 3)) await write();
      else if (draws.chance(1, 2)) await failOver();
      await start(leaderId);
    },
    async lostSite() {
      await backUpAndGoOn();
      moveToTarget();
      await state.site.succeed("restore /b1 --topic orders --yes");
    },
    async takeOver() {
      const { ended } = await sites.follow();
      const isPlanned = draws.chance(1, 2);
      await write();
      if (!isPlanned) moveToTarget();
      const { code, stdout, stderr } = await sites.takeOver();
      expect({ code, stdout, stderr }).toMatchObject({ code: 0 });
      await world.settle(ended);
      const { knownEnd } = state;
      if (isPlanned) moveToTarget();
      state.knownEnd = knownEnd;
    },
  };

  await state.site.succeed("topics create orders --partitions 1 --replication-factor 2");
  await write();
  return { draws, state, losses, write, read, failOver, healed, checkLog };
}

test.each(SEEDS)("seed %i: no offset names two records, and none is skipped where the end is known", async (seed) => {
  const { draws, state, losses, write, read, failOver, healed, checkLog } = await openSites(seed);
  const story = [];
  for (let count = 0; count < LOSSES_IN_A_RUN; count++) {
    const hasMoved = !state.ids.includes(1);
    const kind = draws.pick(
      Object.keys(losses).filter((name) => !hasMoved || !["lostSite", "takeOver"].includes(name)),
    );
    story.push(kind);
    try {
      await losses[kind]();
      await healed();
      if (draws.chance(1, 2)) await failOver();
      await checkLog();
      expect(await read(), "an idle partition has nothing new").toEqual([]);
      if (count === LOSSES_IN_A_RUN - 1 || draws.chance(1, 2)) await write();
    } catch (error) {
      throw new Error(`after ${story.join(", ")}`, { cause: error });
    }
  }
});

test("a restore into another cluster goes by the rate that the source has measured", async () => {
  const { source, target, world } = await standbySites();
  await source.succeed("topics create orders --partitions 1");
  await source.write("orders", Array.from({ length: 500 }, () => "x").join(" "));
  await world.run({ forMs: 6000 });
  await source.succeed("backup /b");
  await source.write("orders", "y");
  await source.succeed("backup /b");
  await world.run({ forMs: 1_800_000 });
  const { stdout, stderr } = await target.succeed("restore /b");
  expect(stdout + stderr).toContain("200 records per second");
  expect(await target.write("orders", "z")).toBe(501 + 2_000_000);
});
