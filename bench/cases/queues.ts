import { cpuPerRecord, perSecond, type Case, type Load, type Measured, type Meter } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { withJavaClients } from "../drivers/java-driver.ts";
import { drive, type Arguments } from "../drivers/run.ts";
import { readIntoCache } from "../page-cache.ts";
import { roundSeconds, scaled } from "../scale.ts";
import { createTopic } from "../topics.ts";

const WORKERS = 16;
const RECORD_BYTES = 100;
/** A pass ends when the workers have taken this much of any partition. */
const USED_SHARE_MAX = 0.95;
/** Workers take records while they join, whatever the scale. */
const RECORDS_SHARE_MIN = 0.2;

interface Queue {
  /** The case's id and its topic's name. */
  readonly id: string;
  readonly title: string;
  readonly partitions: number;
  readonly records: number;
  readonly batchRecords: number;
  readonly workers: Arguments;
}

// Apache Kafka reads the header of every batch within `fetch.max.bytes`, however few it delivers. With the default of
// 50 MB and a backlog, these cases would measure little else.
/** The batches have the default size of Java's producer. */
const BULK = { records: 6_000_000, batchRecords: 150, workers: { "set.fetch.max.bytes": 256 * 1024 } };
const JOBS = {
  records: 600_000,
  batchRecords: 10,
  workers: { "set.fetch.max.bytes": 8 * 1024, "set.max.poll.records": 10, commitSync: 1 },
};

const QUEUES: readonly Queue[] = [
  { ...BULK, id: "queue-bulk-1", title: "Queue, 1 partition, polls of 500 records", partitions: 1 },
  { ...BULK, id: "queue-bulk-12", title: "Queue, 12 partitions, polls of 500 records", partitions: 12 },
  { ...JOBS, id: "queue-jobs-1", title: "Queue, 1 partition, commits of 10 records", partitions: 1 },
  { ...JOBS, id: "queue-jobs-12", title: "Queue, 12 partitions, commits of 10 records", partitions: 12 },
];

const PUBLISHED = new Set(["queue-bulk-12", "queue-jobs-1"]);

let groups = 0;

function caseOf({ id: topic, title, partitions, batchRecords, workers, ...queue }: Queue): Case {
  const filled = new WeakSet<Contestant>();
  const records = (): number => Math.max(scaled(queue.records), RECORDS_SHARE_MIN * queue.records);

  const fill = async (contestant: Contestant): Promise<void> => {
    if (filled.has(contestant)) return;
    await createTopic(contestant, topic, partitions);
    const sizes = { records: records(), size: RECORD_BYTES, batch: batchRecords * RECORD_BYTES };
    await drive("replay", { op: "produce", bootstrap: contestant.bootstrap, topic, ...sizes });
    filled.add(contestant);
  };

  /** A new group reads the topic from its start. */
  const pass = async (contestant: Contestant, meter: Meter): Promise<Measured> => {
    await readIntoCache(contestant, topic);
    const stopOffset = Math.floor((USED_SHARE_MAX * records()) / partitions);
    const place = { bootstrap: contestant.bootstrap, group: `workers-${++groups}`, topic, partitions, stopOffset };
    return withJavaClients("QueueWorkers", { ...place, workers: WORKERS, ...workers }, (run) =>
      meter(() => run({ seconds: roundSeconds() })),
    );
  };

  const warming: Load = async (contestant) => {
    await fill(contestant);
    await pass(contestant, (load) => load());
  };

  return {
    id: topic,
    title,
    topology: "queues",
    peers: ["kraft"],
    core: PUBLISHED.has(topic),
    timed: true,
    warmWith: [warming],
    figures: [perSecond("recordsPerSecond"), cpuPerRecord(0.8)],
    prepare: fill,
    run: pass,
  };
}

export const queueCases: readonly Case[] = QUEUES.map(caseOf);
