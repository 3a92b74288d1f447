// @tier release
import { beforeAll, expect, test } from "vitest";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { adminOf, type Admin } from "../../admin/admin.ts";
import { parseFilters } from "../../admin/record-filter.ts";
import { planAbort, planKey } from "../../admin/transactions.ts";
import type { ConsumedRecord } from "../../kafka/client/fetch/fetched-batches.ts";
import { Producer, type RecordToSend } from "../../kafka/client/producer/producer.ts";
import { TransactionalProducer } from "../../kafka/client/producer/transactional-producer.ts";
import { services } from "../routes/cluster/services.ts";
import { openContext } from "../server/context.ts";
import { groupPage } from "./group-pages.ts";
import { applyReset, deleteGroup, groupDetail, groupLags, groupSummaries, previewReset } from "./groups.ts";
import { csvFile, jsonLines } from "./record-files.ts";
import { PREVIEW, recordView } from "./record-formats.ts";
import { scanRanges, type OffsetRange } from "../../admin/record-scan.ts";
import {
  allRecords,
  allRecordsInOrder,
  browseRecords,
  produceRecord,
  readRecord,
  tailRecords,
  type RecordQuery,
} from "./records.ts";
import { purgeTopic, topicUsages, topicView } from "./topics.ts";
import { abortConfirmed, transactionsView } from "./transactions.ts";

const PRODUCING = {
  codec: 0,
  lingerMs: 5,
  batchBytes: 1000,
  bufferBytes: 1 << 24,
  recordBytesMax: 1 << 20,
  retries: 50,
  retryBackoffMs: 50,
  requestTimeoutMs: 5000,
  metadataTimeoutMs: 5000,
  metadataMaxAgeMs: 60_000,
};

let brokers: SimulatedBrokers;
let admin: Admin;
const run = <T>(work: Promise<T>) => brokers.world.settle(work);
const values = (records: readonly ConsumedRecord[]) => records.map(({ value }) => Number.parseInt(String(value)));
const upTo = (count: number) => Array.from({ length: count }, (_, index) => index);

async function fill(topic: string, count: number, record: (index: number) => Partial<RecordToSend> = () => ({})) {
  await run(admin.cluster.createTopic({ name: topic, partitions: 3, replicationFactor: 1 }));
  const producer = new Producer(admin.client, { ...PRODUCING, acks: -1, idempotent: false });
  const now = admin.client.host.clock.wallMs();
  const send = (n: number) =>
    producer.send({ topic, partition: n % 3, key: null, value: Buffer.from(`${n}`), timestamp: now + n, ...record(n) });
  await run(Promise.all(upTo(count).map(send)));
  return now;
}

async function pages(query: Omit<RecordQuery, "readCommitted">) {
  const records: ConsumedRecord[] = [];
  for (let rest: readonly OffsetRange[] | undefined; rest?.length !== 0;) {
    const page = await run(browseRecords(admin, { readCommitted: false, ...query, rest }));
    records.push(...page.records);
    rest = page.rest;
  }
  return values(records);
}

beforeAll(async () => {
  brokers = await SimulatedBrokers.start(2, [
    "transaction.state.log.replication.factor=1",
    "transaction.state.log.min.isr=1",
    "transaction.state.log.num.partitions=1",
  ]);
  admin = adminOf(brokers.client(), 5000);
});

test("pages through uneven partitions in time order, in both directions and from an offset or a time", async () => {
  const topic = "paged";
  const now = await fill(topic, 200, (n) => ({ partition: n < 120 ? n % 3 : 1 }));
  expect(await pages({ topic, limit: 33, start: { kind: "oldest" } })).toEqual(upTo(200));
  expect(await pages({ topic, limit: 33, start: { kind: "newest" } })).toEqual(upTo(200).toReversed());
  expect(await pages({ topic, limit: 33, start: { kind: "time", time: now + 110 } })).toEqual(upTo(200).slice(110));
  expect(await pages({ topic, partition: 0, limit: 9, start: { kind: "offset", offset: 38 } })).toEqual([114, 117]);
  const download = allRecords(admin, { topic, readCommitted: false, limit: 7, start: { kind: "oldest" } });
  expect(values((await run(download.next())).value)).toEqual(upTo(7));
  await expect(run(readRecord(admin, { topic, partition: 0, offset: 40 }))).rejects.toThrow("no record at offset 40");
});

test("an exact download has the newest matches, oldest first", async () => {
  const topic = "replayed";
  await fill(topic, 40);
  const query = {
    topic,
    readCommitted: false,
    limit: 7,
    start: { kind: "newest" },
    filter: { text: "1", field: "value" },
  };
  const newest = values((await run(allRecords(admin, query).next())).value);
  expect(newest).toHaveLength(7);
  expect(values((await run(allRecordsInOrder(admin, query).next())).value)).toEqual(newest.toReversed());
});

test("filters on keys, values and headers, in any case and literally", async () => {
  const topic = "filtered";
  await fill(topic, 30, (n) => ({
    key: Buffer.from(`K.${n}`),
    headers: [{ key: "h", value: Buffer.from(`${n % 10}`) }],
  }));
  const found = (text: string, field: "any" | "key" | "value" | "header") =>
    pages({ topic, limit: 2, start: { kind: "oldest" }, filter: { text, field } });
  expect(await found("k.29", "key")).toEqual([29]);
  expect(await found("k.29", "value")).toEqual([]);
  expect(await found(".9", "any")).toEqual([9]);
  expect(await found("h=7", "header")).toEqual([7, 17, 27]);
});

test.each([true, false])("scans that share a read-ahead search each record once (backward: %s)", async (backward) => {
  const topic = `ahead-${backward}`;
  await fill(topic, 60);
  const searched: number[] = [];
  const matches = (record) => searched.push(...values([record])) > 0;
  const limits = { recordsMax: 7, bytesMax: Infinity, durationMsMax: 1000 };
  const options = { topic, backward, readCommitted: false, ...limits, matches, readAhead: new Map() };
  const whole = upTo(3).map((partition) => ({ partition, from: 0, to: 20 }));
  const found: number[] = [];
  for (let rest: readonly OffsetRange[] = whole; rest.length > 0;) {
    const scan = await run(scanRanges(admin.client, rest, options));
    found.push(...values(scan.records));
    rest = scan.rest;
  }
  expect(found).toEqual(backward ? upTo(60).toReversed() : upTo(60));
  expect(searched).toHaveLength(60);

  // Retention can shorten a range between two scans.
  await run(scanRanges(admin.client, whole, options));
  const shortened = await run(scanRanges(admin.client, [{ partition: 0, from: 10, to: 12 }], options));
  expect(values(shortened.records)).toEqual(backward ? [33, 30] : [30, 33]);
});

test.each([true, false])("a scan that runs out of bytes loses and repeats nothing (backward: %s)", async (backward) => {
  const topic = `large-${backward}`;
  await fill(topic, 18, (n) => ({ value: Buffer.from(`${n}`.padEnd(n % 2 === 0 ? 200_000 : 10)) }));
  const options = { topic, backward, readCommitted: false, recordsMax: 100, bytesMax: 1, durationMsMax: 1000 };
  const scans: number[][] = [];
  for (
    let rest: readonly OffsetRange[] = upTo(3).map((partition) => ({ partition, from: 0, to: 6 }));
    rest.length > 0;
  ) {
    const scan = await run(scanRanges(admin.client, rest, { ...options, matches: () => true }));
    scans.push(values(scan.records));
    rest = scan.rest;
  }
  expect(scans.length).toBeGreaterThan(1);
  expect(scans.flat()).toEqual(backward ? upTo(18).toReversed() : upTo(18));
});

test("a tail that falls behind returns the newest records and counts the others", async () => {
  const topic = "tailed";
  await fill(topic, 5);
  const tail = tailRecords(admin, { topic, readCommitted: false });
  await run(tail.next());
  await fill(topic, 300);
  const { records, arrived, skipped } = (await run(tail.next())).value;
  expect([arrived, skipped, values(records)]).toEqual([300, 50, upTo(300).slice(50).toReversed()]);
  await run(produceRecord(admin, { topic, key: null, value: Buffer.from("7") }));
  expect(values((await run(tail.next())).value.records)).toEqual([7]);
  await expect(run(produceRecord(admin, { topic: "absent", key: null, value: null }))).rejects.toThrow("not exist");
});

test("previews cut text between characters, and downloads keep bytes exact and formulas inert", () => {
  const record = (key: Buffer | null, value: Buffer | null): ConsumedRecord => ({
    topic: "t",
    partition: 0,
    offset: 1,
    leaderEpoch: 0,
    timestamp: 2n ** 62n,
    timestampType: "CreateTime",
    key,
    value,
    headers: [],
  });
  expect(recordView(record(Buffer.from([0, 1]), Buffer.from("语".repeat(200))), PREVIEW)).toMatchObject({
    timestamp: "4611686018427387904",
    key: { encoding: "base64", data: "AAE=", truncated: false },
    value: { encoding: "utf8", data: "语".repeat(170), bytes: 600, truncated: true },
  });
  const odd = [record(Buffer.from([0xff]), Buffer.from('=A1,"\u202e')), record(null, Buffer.from("-5"))];
  expect(jsonLines(odd)).toContain(String.raw`"key":{"base64":"/w=="},"value":"=A1,\"\u202e"`);
  expect(csvFile([], { timeZone: "UTC" }).lines(odd)).toBe(
    `0,1,4611686018427387904,/w==,base64,"'=A1,""\u202e",utf8,[]\n0,1,4611686018427387904,,null,-5,utf8,[]\n`,
  );
});

test("pages and searches the groups, and computes the lag of one page", async () => {
  await fill("shared", 3);
  for (const offset of upTo(5))
    await run(admin.groups.resetOffsets(`page-${offset}`, [{ topic: "shared", partition: 0, offset: 0 }]));
  const { groups, counts } = await run(groupPage(admin, { search: "PAGE-", offset: 2, limit: 2 }));
  expect(counts.matching).toBe(5);
  expect(await run(groupLags(admin, groups))).toMatchObject([
    { id: "page-2", lag: null, lagMax: 3 },
    { id: "page-3", lag: null, lagMax: 3 },
  ]);
  for (const index of upTo(5)) await run(deleteGroup(admin, `page-${index}`));
});

test("reports lag, and resets a partition to what the preview showed", async () => {
  await fill("read", 30);
  const offsets = upTo(3).map((partition) => ({ topic: "read", partition, offset: 4 }));
  await run(admin.groups.resetOffsets("g", offsets));
  expect(await run(groupSummaries(admin))).toMatchObject([{ id: "g", state: "Empty", members: 0 }]);
  expect(await run(groupLags(admin))).toEqual([
    { id: "g", lag: 18, lagMax: 18, topics: [{ topic: "read", lag: 18, lagMax: 18 }] },
  ]);
  const rows = await run(previewReset(admin, "g", { topic: "read", partition: 1 }, { kind: "shift-by", by: 99 }));
  expect(rows).toEqual([
    {
      topic: "read",
      partition: 1,
      committed: 4,
      offset: 10,
      lag: 0,
      lagMax: 0,
      old: { lag: 6, lagMax: 6 },
      clamped: true,
    },
  ]);
  await fill("read", 3);
  await run(applyReset(admin, "g", rows));
  expect((await run(groupDetail(admin, "g"))).partitions.map(({ lag }) => lag)).toEqual([7, 1, 7]);
  await run(deleteGroup(admin, "g"));
  await expect(run(groupDetail(admin, "g"))).rejects.toThrow("group g does not exist");
});

test("names the transaction that holds back a partition, and aborts only the confirmed one", async () => {
  const topic = "held";
  await fill(topic, 3);
  const transactionalId = "tx";
  const producer = new TransactionalProducer(admin.client, {
    ...PRODUCING,
    transactionalId,
    transactionTimeoutMs: 60_000,
  });
  await run(producer.init());
  await run(producer.begin());
  await run(producer.send({ topic, partition: 2, key: null, value: Buffer.from("9"), timestamp: 1234 }));
  expect(await run(transactionsView(admin))).toMatchObject({
    open: [{ transactionalId, state: "Ongoing" }],
    held: [{ topic, partition: 2, lastStableOffset: 1, highWatermark: 2, transactionalId, since: 1234 }],
    missing: null,
  });
  // Apache Kafka 2.7.1 has no version of these two APIs.
  const old = brokers.client();
  const send = old.send.bind(old);
  old.send = (to, api, request, options) =>
    send(to, api, request, /DescribeProducers|ListTransactions/.test(api.name) ? { versions: { last: -1 } } : options);
  expect(await run(transactionsView(adminOf(old, 5000)))).toMatchObject({
    open: [],
    held: [{ topic, partition: 2, producerId: expect.any(Number), transactionalId: null, since: 1234 }],
    missing: { unsupported: true },
  });
  await expect(run(abortConfirmed(admin, { transactionalId }, "other"))).rejects.toThrow("has changed");
  await run(abortConfirmed(admin, { transactionalId }, planKey(await run(planAbort(admin, { transactionalId })))));
  expect(await run(transactionsView(admin))).toMatchObject({ open: [], held: [] });
  const query = { topic, start: { kind: "newest" }, limit: 9, readCommitted: true } as const;
  expect(values((await run(browseRecords(admin, query))).records)).toEqual([2, 1, 0]);
});

test("a page warns of records that a filter cannot judge, and a download fails", async () => {
  const topic = "framed";
  await fill(topic, 1, () => ({ value: Buffer.of(0, 0, 0, 0, 1, 2) }));
  const where = parseFilters(["value.status!=ok"]);
  const query: RecordQuery = { topic, where, start: { kind: "oldest" }, limit: 9, readCommitted: false };
  const page = await run(browseRecords(admin, query));
  expect(page).toMatchObject({ records: [], undecoded: expect.stringContaining("--registry") });
  await expect(run(allRecords(admin, query).next())).rejects.toThrow("--registry");
});

test("purges a topic, and shows what is left of it while a broker is down", async () => {
  const topic = "purged";
  const context = openContext(admin.client.host, { bootstrap: [{ host: "kafka1", port: 9092 }] });
  const sample = async () => (await context.shared(services).monitor.observe()).sample;
  await fill(topic, 9);
  await fill("_schemas", 1);
  await expect(run(purgeTopic(admin, { topic: "_schemas" }, 5000))).rejects.toThrow("holds the state");
  await run(purgeTopic(admin, { topic, partition: 0 }, 5000));
  expect(await run(topicUsages(admin))).toContainEqual({ name: topic, records: 6, bytes: expect.any(Number) });
  const lost = (await run(topicView(admin, topic, sample))).partitionViews.filter(({ leader }) => leader === 2);
  await brokers.stop(2);
  while ((await run(admin.cluster.cluster())).brokers.length > 1) await run(admin.client.pause(50));
  const view = await run(topicView(admin, topic, sample));
  expect(view.brokers).toContainEqual({ id: 2, live: false });
  expect(view.partitionViews.filter(({ end }) => end === null)).toHaveLength(lost.length);
  const page = await run(browseRecords(admin, { topic, start: { kind: "oldest" }, limit: 9, readCommitted: false }));
  expect(page.problems.map(({ partition }) => partition)).toEqual(lost.map(({ partition }) => partition));
  await run(context.close());
});
