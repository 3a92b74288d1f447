import { expect, test } from "vitest";
import { fetchPartition } from "../src/kafka/client/fetch/fetch-partition.ts";
import { readFetched } from "../src/kafka/client/fetch/fetched-batches.ts";
import { intactBatches } from "../src/kafka/client/fetch/intact-batches.ts";
import { isOperational } from "../src/lib/error.ts";
import { shortOrFull } from "../test/support/harness/iterations.ts";
import { SEED_OFFSET } from "../test/support/harness/seed.ts";
import { LOG_DIRECTORY } from "./kafka/cluster-world.ts";
import { Scenario } from "./kafka/scenario.ts";
import { filesOfNode } from "./stored-files.ts";
import { idempotentProducer, kafkaClient, transactionalProducer } from "./kafka/transaction-clients.ts";

/** Any of three servers lose their power or their processes under load, and return in any order, up to minutes apart. */

/** The seed of the short form is quick, and its cuts leave holes that no replica can fill. */
const SEEDS = shortOrFull(
  [13],
  Array.from({ length: 100 }, (_, index) => SEED_OFFSET + index + 1),
);
const SERVERS = [1, 2, 3];
const OUTAGES_IN_A_RUN = 3;
const FATES = ["power", "power", "power", "power", "kill", "none"];
const BOOTS_MS = [0, 0, 300, 2000, 9000, 25_000, 120_000, 260_000];
/** A round of syncs, and the pause before it. */
const SYNCED_WITHIN_MS = 5000;
const WAIT_MS = 180_000;
const ASSIGNMENTS = { plain: [1, 2, 3], lone: [2], idle: [3, 1, 2], left: [2, 3, 1], right: [3, 2, 1] };
const TOPICS = Object.keys(ASSIGNMENTS);
const SETTINGS = [
  "min.insync.replicas=2",
  "transaction.state.log.num.partitions=2",
  "transaction.state.log.replication.factor=3",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000",
  "odradek.scrubber.enable=false",
];

/** Producers with and without transactions, and a reader of each topic that keeps its own offset. */
function startApplications(s) {
  const draws = s.world.prng("applications");
  const applications = {
    isWriting: true,
    isReading: true,
    /** Each with its topic, offset, value and time. */
    acknowledged: [],
    /** Each with its value, its outcome as the producer knows it, and the time of that. */
    transactions: [],
    /** By topic, what its reader has got at each offset. */
    seen: Object.fromEntries(TOPICS.map((topic) => [topic, new Map()])),
  };
  let count = 0;
  const newClient = () => kafkaClient(s.cluster, s.cluster.clients[0], `application-${count++}`);
  const recordOf = (topic, value) => ({ topic, partition: 0, key: null, value: Buffer.from(value) });

  /** Starts over with a new client after each failure, as a supervisor would. */
  async function keep(isOn, live) {
    while (isOn()) {
      const client = newClient();
      try {
        await live(client);
      } catch (error) {
        if (!isOperational(error)) throw error;
        await client.pause(1000);
      }
      await client.close();
    }
  }

  const write = (topic) => async (client) => {
    const producer = idempotentProducer(client);
    while (applications.isWriting) {
      const value = `<${topic}-${count++}>`;
      const { offset } = await producer.send(recordOf(topic, value));
      applications.acknowledged.push({ topic, offset, value, atMs: s.world.nowMs });
      await client.pause(draws.below(400));
    }
  };

  const transact = (id, pauseMsMax) => async (client) => {
    const producer = transactionalProducer(client, id, 600_000);
    await producer.init();
    while (applications.isWriting) {
      const transaction = { value: `<transaction-${count++}>`, outcome: "aborted", beganMs: s.world.nowMs };
      applications.transactions.push(transaction);
      await producer.begin();
      for (const topic of ["left", "right"]) await producer.send(recordOf(topic, transaction.value));
      await client.pause(draws.below(pauseMsMax));
      if (draws.chance(1, 3)) await producer.abort();
      else {
        transaction.outcome = "unknown";
        await producer.commit();
        Object.assign(transaction, { outcome: "committed", atMs: s.world.nowMs });
      }
      await client.pause(draws.below(pauseMsMax));
    }
  };

  const read = (topic) => {
    const at = { topic, partition: 0 };
    let offset = 0;
    return async (client) => {
      while (applications.isReading) {
        const query = { ...at, offset, bytesMax: 1 << 20, readCommitted: true, channel: "test" };
        const { bytes, aborted } = await fetchPartition(client, query);
        expect(bytes, `the reader of ${topic} is in range at ${offset}`).toBeDefined();
        const { records, next } = readFetched({ ...at, bytes, from: offset, aborted });
        for (const record of records) applications.seen[topic].set(record.offset, String(record.value));
        offset = next;
        await client.pause(200);
      }
    };
  };

  const writers = [write("plain"), write("lone"), transact("quick", 200), transact("slow", 4000)];
  const writing = Promise.all(writers.map((live) => keep(() => applications.isWriting, live)));
  const reading = Promise.all(TOPICS.map((topic) => keep(() => applications.isReading, read(topic))));
  return Object.assign(applications, { writing, reading });
}

function isWhole(s) {
  return TOPICS.every((topic) => s.isr(topic).length === ASSIGNMENTS[topic].length);
}

function leaderOf(s, topic) {
  return s.replica(s.leader(topic), topic);
}

/** The text of the intact batches on a server's disk. A torn one may still show its value. */
function stored(s, topic, id) {
  const files = filesOfNode(s.cluster.node(id));
  const directory = `${LOG_DIRECTORY}/${topic}-0`;
  const segments = files.list(directory).filter(({ name }) => name.endsWith(".log"));
  const batches = segments.flatMap(
    ({ name }) => intactBatches(files.read(`${directory}/${name}`), Number.parseInt(name, 10)).batches,
  );
  return Buffer.concat(batches).toString("latin1");
}

function lastLosses(s) {
  return Object.fromEntries(TOPICS.map((topic) => [topic, leaderOf(s, topic).losses.last]));
}

/** Returns what each disk had of topic plain while its server was down. */
async function playOutage(s, servers, draws) {
  const down = servers.filter(({ fate }) => fate !== "none").toSorted((a, b) => a.order - b.order);
  const nodesOf = (id) => [s.cluster.members[id - 1], s.cluster.node(id)];
  for (const { id, fate } of down) {
    for (const node of nodesOf(id))
      if (fate === "power") node.powerLoss();
      else node.kill();
    await s.run(draws.pick([0, 0, 5, 40]));
  }
  const downMs = s.world.nowMs;
  const disks = new Map(SERVERS.map((id) => [id, stored(s, "plain", id)]));
  for (const { id, bootMs } of down.toSorted((a, b) => a.bootMs - b.bootMs)) {
    await s.run(Math.max(0, downMs + bootMs - s.world.nowMs));
    for (const node of nodesOf(id)) s.cluster.restart(node);
  }
  await s.run(1000);
  await s.until("all replicas are in sync", () => isWhole(s), 90_000);
  return disks;
}

async function checkOutage(s, applications, servers, draws) {
  const before = lastLosses(s);
  const beganMs = s.world.nowMs;
  const disks = await playOutage(s, servers, draws);
  const after = lastLosses(s);
  const hasLoss = (topic) => after[topic]?.timeMs !== before[topic]?.timeMs;
  const fatesOf = (topic) => servers.filter(({ id }) => ASSIGNMENTS[topic].includes(id)).map(({ fate }) => fate);

  expect(after.idle, "an idle log is never in doubt").toBeUndefined();
  for (const topic of TOPICS) {
    const isSafe = !fatesOf(topic).includes("power") || fatesOf(topic).includes("none");
    if (isSafe) expect(hasLoss(topic), `${topic} has a loss, although a replica kept its records`).toBe(false);
  }

  const acknowledged = applications.acknowledged.splice(0);
  const texts = Object.fromEntries(["plain", "lone"].map((topic) => [topic, stored(s, topic, s.leader(topic))]));
  const lost = acknowledged.filter(({ topic, value }) => !texts[topic].includes(value));
  const majorityMs = servers.map(({ bootMs }) => bootMs).toSorted((a, b) => a - b)[1];
  const inTime = servers.filter(({ bootMs }) => bootMs < majorityMs + WAIT_MS);
  for (const record of lost) {
    const { topic, offset, value, atMs } = record;
    expect(beganMs - atMs, `the age of the lost ${value}`).toBeLessThan(SYNCED_WITHIN_MS);
    expect(hasLoss(topic), `the loss of ${value} is recorded`).toBe(true);
    const isRecorded = [after[topic], ...after[topic].holes].some(({ from, to }) => from <= offset && offset < to);
    if (offset >= 0) expect(isRecorded, `the gap or a hole has ${value}`).toBe(true);
    const upToIt = acknowledged.slice(0, acknowledged.indexOf(record) + 1).filter((other) => other.topic === topic);
    const holders = inTime.filter(({ id }) => upToIt.every((other) => disks.get(id).includes(other.value)));
    expect(holders, `the servers that had the lost ${value}`).toEqual([]);
  }
  const hasLostPower = servers.some(({ fate }) => fate === "power");
  return { beganMs, endedMs: s.world.nowMs, hasLostPower, kept: acknowledged.filter((one) => !lost.includes(one)) };
}

function checkReaders({ seen, transactions, acknowledged }, outages) {
  for (const { topic, offset, value } of [...outages.flatMap(({ kept }) => kept), ...acknowledged])
    if (offset >= 0) expect(seen[topic].get(offset), `what was read at ${offset} of ${topic}`).toBe(value);
  const values = ["left", "right"].map((topic) => new Set(seen[topic].values()));
  for (const { value, outcome, beganMs, atMs } of transactions) {
    const found = values.map((ofTopic) => ofTopic.has(value));
    const meetsCut = (outage) =>
      outage.hasLostPower && atMs > outage.beganMs - SYNCED_WITHIN_MS && beganMs < outage.endedMs;
    if (outcome === "aborted") expect(found, `the aborted ${value} was read`).toEqual([false, false]);
    if (outcome === "committed" && !outages.some(meetsCut))
      expect(found, `the committed ${value} was read`).toEqual([true, true]);
  }
  expect(transactions.filter(({ atMs }) => atMs > outages.at(-1).endedMs).length, "later commits").toBeGreaterThan(0);
}

test.each(SEEDS)(
  "seed %i: an outage takes only the last seconds, says so, and commits nothing that was aborted",
  async (seed) => {
    const options = { members: 3, topics: TOPICS, settings: SETTINGS, shipped: true, seed: String(seed) };
    await Scenario.play({ ...options, unsynced: true, checksEachEvent: false }, async (s) => {
      const draws = s.world.prng("outages");
      for (const topic of TOPICS) await s.topic(topic, { assignments: [ASSIGNMENTS[topic]] });
      expect(await s.write(3, "idle", ["only"])).toBe(0);
      const applications = startApplications(s);
      const outages = [];
      for (let count = 0; count < OUTAGES_IN_A_RUN; count++) {
        await s.run(10_000 + draws.below(6000));
        await s.until("all replicas are in sync", () => isWhole(s));
        const servers = SERVERS.map((id) => {
          const fate = draws.pick(FATES);
          return { id, fate, order: draws.next(), bootMs: fate === "none" ? 0 : draws.pick(BOOTS_MS) };
        });
        const outage = await checkOutage(s, applications, servers, draws).catch((cause) => {
          throw new Error(`in outage ${count + 1} of ${JSON.stringify(servers)}`, { cause });
        });
        outages.push(outage);
      }
      await s.run(15_000);
      applications.isWriting = false;
      await s.world.settle(applications.writing, 120_000);
      const isStable = ({ log }) => log.lastStableOffset === log.endOffset;
      await s.until("no transaction is open", () => TOPICS.every((topic) => isStable(leaderOf(s, topic))), 60_000);
      await s.run(3000);
      applications.isReading = false;
      await s.world.settle(applications.reading);
      checkReaders(applications, outages);
    });
  },
  600_000,
);
