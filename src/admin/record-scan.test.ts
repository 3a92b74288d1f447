// @tier gate
import { beforeAll, describe, expect, test } from "vitest";
import { SimulatedBrokers } from "../../test/support/simulated/simulated-brokers.ts";
import { sleep } from "../host/wait.ts";
import { Producer } from "../kafka/client/producer/producer.ts";
import { adminOf } from "./admin.ts";
import { cutScan, scanRanges } from "./record-scan.ts";

const COUNT = 3000;
const IDS = Array.from({ length: COUNT }, (_, id) => id);
const idOf = ({ value }) => Number.parseInt(String(value));
/** Partition 0 has most of the records, and few of the matches. */
const partitionOf = (id) => (id % 10 < 7 ? 0 : 1 + (id % 2));
const isMatch = (id) => id % (partitionOf(id) === 0 ? 211 : 13) === 0;
const TIMESTAMPS = {
  ordered: (id) => 1e6 + id,
  stray: (id) => (id % 17 === 0 && !isMatch(id) ? (id % 2) * 2e6 : 1e6 + id),
  replayed: (id) =>
    Math.floor(id / 150) % 3 === 1 ? 1e6 + ((id * 7919) % COUNT) + (id > 1500 ? -2000 : 2000) : 1e6 + id,
};

let brokers, client;
const run = (work) => brokers.world.settle(work);

beforeAll(async () => {
  brokers = await SimulatedBrokers.start(1, []);
  client = brokers.client();
  const producer = new Producer(client, {
    acks: -1,
    idempotent: false,
    codec: 0,
    lingerMs: 5,
    batchBytes: 8000,
    bufferBytes: 1 << 24,
    recordBytesMax: 1 << 20,
    retries: 50,
    retryBackoffMs: 50,
    requestTimeoutMs: 5000,
    metadataTimeoutMs: 5000,
    metadataMaxAgeMs: 60_000,
  });
  for (const [topic, timestampOf] of Object.entries(TIMESTAMPS)) {
    await run(
      adminOf(client).cluster.createTopic({
        name: topic,
        partitions: 3,
        replicationFactor: 1,
        configs: new Map([["retention.ms", "-1"]]),
      }),
    );
    const send = (id) => {
      const value = Buffer.from(String(id).padEnd(300));
      return producer.send({ topic, partition: partitionOf(id), key: null, value, timestamp: timestampOf(id) });
    };
    await run(Promise.all(IDS.map(send)));
  }
});

const WHOLE = [0, 1, 2].map((partition) => ({
  partition,
  from: 0,
  to: IDS.filter((id) => partitionOf(id) === partition).length,
}));
const UNHURRIED = { recordsMax: COUNT, bytesMax: Infinity, durationMsMax: Infinity };

function scan(topic, backward, ranges, limits) {
  const matches = (record) => isMatch(idOf(record));
  return run(scanRanges(client, ranges, { topic, backward, readCommitted: false, matches, ...UNHURRIED, ...limits }));
}

async function matchesInPages(topic, backward, { kept = COUNT, ...limits } = {}) {
  const ids = [];
  for (let rest = WHOLE; rest.length > 0;) {
    const page = cutScan(await scan(topic, backward, rest, limits), kept, backward);
    expect(page.problems).toEqual([]);
    ids.push(...page.records.map(idOf));
    // As between the console's server and its page.
    rest = JSON.parse(JSON.stringify(page.rest.toSorted((a, b) => a.partition - b.partition)));
  }
  return ids;
}

const slowDecoder = {
  decode: (records) => sleep(client.host.timers, 700).then(() => Math.min(records.length, 45)),
  forget: () => undefined,
};

describe.each([true, false])("backward: %s", (backward) => {
  test.each(["ordered", "stray"])("the matches among %s timestamps come in the order of time", async (topic) => {
    const expected = IDS.filter(isMatch);
    expect(await matchesInPages(topic, backward)).toEqual(backward ? expected.toReversed() : expected);
  });

  test.each(Object.keys(TIMESTAMPS))("where the pages end changes nothing among %s timestamps", async (topic) => {
    const expected = await matchesInPages(topic, backward);
    for (const limits of [
      { durationMsMax: 0 },
      { durationMsMax: 0, recordsMax: 7 },
      { durationMsMax: 0, recordsMax: 7, readAhead: new Map() },
      { durationMsMax: 700, decoder: slowDecoder },
      { bytesMax: 1, recordsMax: 20, kept: 3 },
    ])
      expect(await matchesInPages(topic, backward, limits)).toEqual(expected);
  });
});

test("the newest match does not wait until the partitions without one have been read", async () => {
  const newest = COUNT - 1;
  const limits = { recordsMax: 1, matches: (record) => idOf(record) === newest };
  const { records, rest } = await scan("ordered", true, WHOLE, limits);
  expect(records.map(idOf)).toEqual([newest]);
  expect(rest.map(({ partition }) => partition)).toEqual([0, 1, 2]);
});

test("a scan holds no more partitions' records than its bytes allow", async () => {
  const readAhead = new Map();
  const { records } = await scan("ordered", true, WHOLE, { bytesMax: 1, matches: () => true, readAhead });
  expect(records.map(idOf)).toEqual(IDS.slice(-records.length).toReversed());
  expect([...readAhead.keys()]).toEqual([records[0].partition]);
});
