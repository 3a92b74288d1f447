import { deepStrictEqual } from "node:assert";
import { deleteRecords } from "../../src/kafka/protocol/messages/delete-records.ts";
import { produce } from "../../src/kafka/protocol/messages/produce.ts";
import { Codec } from "../../src/kafka/records/batch.ts";
import { buildBatch } from "../../src/kafka/records/build.ts";
import { transactionalProducer } from "../kafka/transaction-clients.ts";
import { restoreDisk, type DiskCopy } from "../operators/disk-copy.ts";
import { OffsetsSite } from "./site.ts";

/** A source with every kind of gap, a target that has been used, and what a restore must make of them. */

const LEDGER = "0..10 2=a1 4=b1 6=a2";
export const EXPECTED = {
  ledger: LEDGER,
  trimmed: "0..5 1=t1 2=t2 3=t3 4=t4",
  emptied: "2..2",
  unused: "0..0",
  readers: "events-0@4 ledger-0@5",
  own: "0..1 0=mine",
  locals: "own-0@1",
};

export async function create(site: OffsetsSite, name: string, partitions = 1, configs = {}): Promise<void> {
  const replicationFactor = site.cluster.brokers.length;
  const topic = { name, partitions, replicationFactor, configs: new Map(Object.entries<string>(configs)) };
  deepStrictEqual((await site.world.settle(site.admin.cluster.createTopic(topic))).code, 0);
}

/** One compressed batch. A value's first letter is its key, and its position is its timestamp. */
export async function write(
  { world, admin }: OffsetsSite,
  topic: string,
  values: string,
  partition = 0,
): Promise<void> {
  const records = values
    .split(" ")
    .map((text, timestamp) => ({ key: Buffer.from(text.slice(0, 1)), value: Buffer.from(text), timestamp }));
  const partitionData = [{ index: partition, records: [buildBatch(records, { codec: Codec.gzip })] }];
  const sending = admin.client.sendToLeader(
    { topic, partition },
    produce,
    () => ({ transactionalId: null, acks: -1, timeoutMs: 5000, topicData: [{ name: topic, partitionData }] }),
    ({ responses }) => responses[0]?.partitionResponses[0]?.errorCode ?? 0,
  );
  await world.settle(sending);
}

async function deleteBelow({ world, admin }: OffsetsSite, partition: number, offset: number): Promise<void> {
  const sending = admin.client.sendToLeader(
    { topic: "events", partition },
    deleteRecords,
    () => ({ topics: [{ name: "events", partitions: [{ partitionIndex: partition, offset }] }], timeoutMs: 5000 }),
    ({ topics }) => topics[0]?.partitions[0]?.errorCode ?? 0,
  );
  await world.settle(sending);
}

export async function commit(
  { world, admin }: OffsetsSite,
  group: string,
  topic: string,
  offset: number,
): Promise<void> {
  deepStrictEqual(await world.settle(admin.groups.resetOffsets(group, [{ topic, partition: 0, offset }])), [0]);
}

export async function backUpSource(): Promise<DiskCopy> {
  const site = new OffsetsSite(3, 1);
  const { world } = site;
  await site.start();
  await create(site, "ledger", 1, { "segment.bytes": "160" });
  await create(site, "events", 3, { "retention.ms": "-1" });
  const producer = transactionalProducer(site.admin.client, "books", 60_000);
  await world.settle(producer.init());
  for (const text of ["aborted", "a1", "b1", "a2", "aborted"]) {
    await world.settle(producer.begin());
    const record = { topic: "ledger", partition: 0, key: Buffer.from(text.slice(0, 1)), value: Buffer.from(text) };
    await world.settle(producer.send(record));
    await world.settle(text === "aborted" ? producer.abort() : producer.commit());
  }
  await write(site, "events", "t0 t1 t2 t3 t4");
  await write(site, "events", "e0 e1", 1);
  await deleteBelow(site, 0, 1);
  await deleteBelow(site, 1, 2);
  await commit(site, "readers", "ledger", 5);
  await commit(site, "readers", "events", 4);
  deepStrictEqual(await site.read("ledger"), LEDGER);
  await site.backUp();
  await deleteBelow(site, 0, 2);
  return site.backUp();
}

/** It has records and a group of its own, and one empty partition of a topic of the backup. */
export async function usedTarget(size: number, backup: DiskCopy): Promise<OffsetsSite> {
  const site = new OffsetsSite(size, 2);
  restoreDisk(site.operator, backup);
  await site.start();
  await create(site, "own", 1, { "retention.ms": "-1" });
  await create(site, "events");
  await write(site, "own", "mine");
  await commit(site, "locals", "own", 1);
  await commit(site, "readers", "events", 0);
  return site;
}

export async function contentOf(site: OffsetsSite): Promise<typeof EXPECTED> {
  return {
    ledger: await site.read("ledger"),
    trimmed: await site.read("events", 0),
    emptied: await site.read("events", 1),
    unused: await site.read("events", 2),
    readers: await site.offsets("readers"),
    own: await site.read("own"),
    locals: await site.offsets("locals"),
  };
}
