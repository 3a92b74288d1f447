import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { realHost } from "../../src/host/real/host.ts";
import { BrokerConnection } from "../../src/kafka/client/broker-connection.ts";
import type { ConfigResource } from "../../src/kafka/client/cluster-admin.ts";
import { must } from "../../src/lib/assert.ts";
import { Prng } from "../../src/lib/prng.ts";
import { eventually, run } from "../../test/support/harness/processes.ts";
import { produceBatch } from "../../test/support/requests/produce-batch.ts";
import type { Case } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { scaled } from "../scale.ts";
import { createPartitionsEverywhere, deleteTopic, retried } from "../topics.ts";

const TOPIC = "compaction";
const RECORDS_PER_KEY = 4;
const VALUE_BYTES = 100;
const COMPACTION_MS_MAX = 300_000;

interface Shape {
  readonly codec: "none" | "lz4";
  readonly records: number;
  readonly batchRecords: number;
  readonly segmentBytes: () => number;
}

const LARGE = { records: 3_000_000, batchRecords: 150, segmentBytes: () => scaled(32_000_000) };

const BROKER_DEFAULTS = { type: "broker", name: "" } as const;

/**
 * Fills a partition, switches it to cleanup.policy=compact, and times until the cleaner's checkpoint reaches the active
 * segment. Keys are random, so nearly every batch is rewritten.
 */
function compaction(shape: Shape): Case {
  const { codec } = shape;
  return {
    id: `compaction-${codec}`,
    title: `compaction of one partition, 100 B, four records a key, ${codec === "none" ? "uncompressed" : codec}`,
    topology: "one",
    rounds: 3,
    warmups: 1,
    fillsGigabytes: 0.5,
    figures: [{ key: "megabytesPerSecond", title: "log bytes compacted", unit: "MB/s", better: "more" }],
    prepare: (contestant) => configure(contestant, BROKER_DEFAULTS, "log.cleaner.backoff.ms", "10"),
    clean: (contestant) => configure(contestant, BROKER_DEFAULTS, "log.cleaner.backoff.ms", undefined),
    run: async (contestant, meter) => {
      // Not createTopic, whose record has no key. The last round's topic may still hold the name.
      await retried(() => createPartitionsEverywhere(contestant, TOPIC, 1));
      const topic = { type: "topic", name: TOPIC } as const;
      const logDir = must(contestant.logDirs[0], "a log directory");
      await configure(contestant, topic, "segment.bytes", String(shape.segmentBytes()));
      await fill(contestant, shape);
      await run("sync", [], { timeoutMs: COMPACTION_MS_MAX });
      const { bytes, endOffset } = inactiveSegments(logDir);
      const measured = await meter(async () => {
        const began = performance.now();
        await configure(contestant, topic, "cleanup.policy", "compact");
        await eventually(`${contestant.name} has compacted`, () => cleanedTo(logDir) >= endOffset, COMPACTION_MS_MAX);
        const seconds = (performance.now() - began) / 1000;
        const bytesLeft = inactiveSegments(logDir).bytes;
        if (bytesLeft > bytes / 2) throw new Error(`${contestant.name} kept ${bytesLeft} of ${bytes} bytes`);
        return { bytes, megabytesPerSecond: bytes / seconds / 1e6 };
      });
      await deleteTopic(contestant, TOPIC);
      return measured;
    },
  };
}

export const compactionCases: readonly Case[] = [
  compaction({ ...LARGE, codec: "none" }),
  compaction({ ...LARGE, codec: "lz4" }),
  {
    ...compaction({ codec: "none", records: 36_000, batchRecords: 40, segmentBytes: () => 10_000 }),
    id: "compaction-segments",
    title: "compaction of 4 MB in segments of 10 KB",
    // The newest Kafka allows no segments below 1 MB.
    peers: ["apache"],
  },
];

async function configure(
  contestant: Contestant,
  resource: ConfigResource,
  name: string,
  value: string | undefined,
): Promise<void> {
  const change = value === undefined ? ({ kind: "delete", name } as const) : ({ kind: "set", name, value } as const);
  const { code, message } = await contestant.admin.alterConfigs(resource, [change]);
  if (code !== 0) throw new Error(`${contestant.name} refuses ${name}: error ${code} ${message ?? ""}`);
}

/** Every contestant gets the same batches. */
async function fill(contestant: Contestant, { codec, records: count, batchRecords }: Shape): Promise<void> {
  const [host = "", port] = contestant.bootstrap.split(":");
  const leader = await BrokerConnection.connect(realHost({ logLevel: "silent" }), {
    host,
    port: Number(port),
    clientId: "bench",
    connectTimeoutMs: 5000,
    requestTimeoutMs: 60_000,
  });
  const prng = new Prng(1);
  const text = Buffer.from(Array.from({ length: 100_000 }, () => prng.below(5000).toString(36)).join(" "));
  const keys = scaled(count / RECORDS_PER_KEY);
  try {
    for (let sent = 0; sent < scaled(count); sent += batchRecords) {
      const timestamp = Date.now();
      const records = Array.from({ length: batchRecords }, () => {
        const at = prng.below(text.length - VALUE_BYTES);
        return { key: Buffer.from(`key-${prng.below(keys)}`), value: text.subarray(at, at + VALUE_BYTES), timestamp };
      });
      const code = await produceBatch(leader, TOPIC, records, codec);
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
