import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../src/lib/assert.ts";
import { Prng } from "../../src/lib/prng.ts";
import { eventually, run } from "../../test/support/harness/processes.ts";
import { produceBatch } from "../../test/support/requests/produce-batch.ts";
import { cpuPerGigabyte, throughput, type Case, type Measured, type Meter } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { scaled } from "../scale.ts";
import { connectTo, createPartitionsEverywhere, deleteTopic, retried } from "../topics.ts";

const TOPIC = "compaction";
const RECORDS_PER_KEY = 4;
const VALUE_BYTES = 100;
const COMPACTION_MS_MAX = 300_000;

interface Log {
  readonly keys: number;
  readonly batchRecords: number;
  readonly segmentBytes: number;
}

// The newest Kafka allows no segments below 1 MB.
const usual = {
  topology: "one",
  cluster: { settings: () => ({ "log.cleaner.backoff.ms": 10 }) },
  peers: ["apache"],
} as const;

export const compactionCase: Case = {
  ...usual,
  id: "compaction-segments",
  title: "Compaction of 4 MB in segments of 10 KB",
  core: true,
  timed: true,
  fillsGigabytes: () => scaled(500) / 1000,
  figures: [throughput(1)],
  run: (contestant, meter) =>
    compact(contestant, meter, { keys: scaled(9000), batchRecords: 40, segmentBytes: 10_000 }),
};

export const manyKeysCase: Case = {
  ...usual,
  id: "tools-compaction",
  title: "Compaction of a million keys",
  warmups: 2,
  fillsGigabytes: () => scaled(500) / 1000,
  figures: [cpuPerGigabyte(0.7)],
  run: (contestant, meter) =>
    compact(contestant, meter, { keys: scaled(1e6), batchRecords: 500, segmentBytes: Math.max(1e5, scaled(32e6)) }),
};

/**
 * Fills a partition, switches it to cleanup.policy=compact, and times until the cleaner's checkpoint reaches the active
 * segment. Keys are random, so nearly every batch is rewritten.
 */
async function compact(contestant: Contestant, meter: Meter, log: Log): Promise<Measured> {
  // Not createTopic, whose record has no key. The last round's topic may still hold the name.
  await retried(() => createPartitionsEverywhere(contestant, TOPIC, 1));
  const logDir = must(contestant.logDirs[0], "a log directory");
  await configure(contestant, "segment.bytes", String(log.segmentBytes));
  await fill(contestant, log);
  await run("sync", [], { timeoutMs: COMPACTION_MS_MAX });
  const { bytes, endOffset } = inactiveSegments(logDir);
  const measured = await meter(async () => {
    const began = performance.now();
    await configure(contestant, "cleanup.policy", "compact");
    await eventually(`${contestant.name} has compacted`, () => cleanedTo(logDir) >= endOffset, COMPACTION_MS_MAX);
    const seconds = (performance.now() - began) / 1000;
    const bytesLeft = inactiveSegments(logDir).bytes;
    if (bytesLeft > bytes / 2) throw new Error(`${contestant.name} kept ${bytesLeft} of ${bytes} bytes`);
    return { bytes, megabytesPerSecond: bytes / seconds / 1e6 };
  });
  await deleteTopic(contestant, TOPIC);
  return measured;
}

async function configure(contestant: Contestant, name: string, value: string): Promise<void> {
  const topic = { type: "topic", name: TOPIC } as const;
  const { code, message } = await contestant.admin.alterConfigs(topic, [{ kind: "set", name, value }]);
  if (code !== 0) throw new Error(`${contestant.name} refuses ${name}: error ${code} ${message ?? ""}`);
}

/** Every contestant gets the same batches. */
async function fill(contestant: Contestant, { keys, batchRecords }: Log): Promise<void> {
  const leader = await connectTo(contestant.bootstrap);
  const prng = new Prng(1);
  const text = Buffer.from(Array.from({ length: 100_000 }, () => prng.below(5000).toString(36)).join(" "));
  try {
    for (let sent = 0; sent < keys * RECORDS_PER_KEY; sent += batchRecords) {
      const timestamp = Date.now();
      const records = Array.from({ length: batchRecords }, () => {
        const at = prng.below(text.length - VALUE_BYTES);
        return { key: Buffer.from(`key-${prng.below(keys)}`), value: text.subarray(at, at + VALUE_BYTES), timestamp };
      });
      const code = await produceBatch(leader, TOPIC, records, "none");
      if (code !== 0) throw new Error(`${contestant.name} refuses a batch: error ${code}`);
    }
  } finally {
    leader.close();
  }
}

function inactiveSegments(logDir: string): { bytes: number; endOffset: number } {
  const directory = join(logDir, `${TOPIC}-0`);
  const names = readdirSync(directory).filter((name) => name.endsWith(".log"));
  names.sort();
  const endOffset = Number.parseInt(must(names.pop(), "an active segment"), 10);
  return { bytes: names.reduce((sum, name) => sum + statSync(join(directory, name)).size, 0), endOffset };
}

function cleanedTo(logDir: string): number {
  const path = join(logDir, "cleaner-offset-checkpoint");
  const text = existsSync(path) ? readFileSync(path, "utf8") : "";
  return Number(new RegExp(`^${TOPIC} 0 (\\d+)$`, "m").exec(text)?.[1] ?? 0);
}
