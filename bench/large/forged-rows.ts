import { execFile } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { must } from "../../src/lib/assert.ts";
import { maxOf } from "../../src/lib/collections/lists.ts";
import { eventually } from "../../test/support/harness/processes.ts";
import { flipBit, type ForgedLog, type Shape } from "../../test/support/large/forge.ts";
import { cpuMs } from "../processes.ts";
import { quantile } from "../statistics.ts";
import { createTopic, untilEveryPartition, writeToEveryPartition } from "../topics.ts";
import { counter, MIB, STEP_MS_MAX, TOPIC, type LargeCluster } from "./cluster.ts";
import { FETCH_BYTES, replay, writesDuring } from "./loads.ts";
import { secondsOf, type Row } from "./row.ts";

/** Batches of 4 KB give the largest indexes: 5 MB for each segment. */
const SPARSE: Shape = { segments: 1, segmentBytes: 1e9, valueBytes: 4096, solidBytes: 0 };
const SOLID: Shape = { segments: 1, segmentBytes: 64 * MIB, valueBytes: 16_384, solidBytes: Infinity };
/** It would find the holes. */
const NO_SCRUBBER = { "odradek.scrubber.enable": false };
const REPLAYED_PARTITIONS = 48;

const execute = promisify(execFile);

export const memoryRow: Row = {
  title: "300 full active segments",
  topology: "one-apart",
  settings: NO_SCRUBBER,
  async measure(cluster, scaled) {
    await cluster.serve(scaled(300), await cluster.plant(scaled(300), SPARSE));
    await writeToEveryPartition(cluster.servers.bootstrap, TOPIC);
    return { "Own memory, MiB": cluster.ownMib(1) };
  },
};

export const replayRow: Row = {
  title: "A replay of 1 GB from 48 partitions",
  topology: "one-apart",
  settings: NO_SCRUBBER,
  async measure(cluster, scaled) {
    const run = await prepareReplay(cluster, scaled(1e9));
    const pid = cluster.pid(1);
    const [read, cpu] = [counter(pid, "io", "rchar"), cpuMs(pid)];
    const bytes = await run();
    return {
      "Bytes read for each byte": (counter(pid, "io", "rchar") - read) / bytes,
      "CPU time, s/GB": (cpuMs(pid) - cpu) / 1000 / (bytes / 1e9),
    };
  },
};

export const searchRow: Row = {
  title: "The first search by time in 1 TB",
  topology: "one-apart",
  settings: NO_SCRUBBER,
  async measure(cluster, scaled) {
    const log = await cluster.plant(scaled(200), { ...SPARSE, segments: 5 });
    await cluster.serve(scaled(200), log);
    const before = counter(cluster.pid(1), "io", "read_bytes");
    await search(cluster, scaled(200), log);
    return { "Disk reads, MiB": (counter(cluster.pid(1), "io", "read_bytes") - before) / MIB };
  },
};

export const slowDiskRow: Row = {
  title: "Writes beside a replay from a disk of 19 MB/s",
  topology: "apart",
  settings: NO_SCRUBBER,
  diskBytesPerSecond: 19e6,
  async measure(cluster, scaled) {
    const run = await prepareReplay(cluster, scaled(1e9));
    await cluster.servers.serving();
    await createTopic(cluster.servers, "live", 1, { assignment: [[1, 2, 3]] });
    const writeAlone = () => writesDuring(cluster, "live", () => sleep(1000 * scaled(30)));
    // The first round warms up.
    const alone = await writeAlone().then(writeAlone);
    const beside = await writesDuring(cluster, "live", run);
    return {
      "Median alone, ms": quantile(alone.waitsMs, 0.5),
      "Median beside it, ms": quantile(beside.waitsMs, 0.5),
      "p99 alone, ms": quantile(alone.waitsMs, 0.99),
      "p99 beside it, ms": quantile(beside.waitsMs, 0.99),
      "Changes of leader": beside.leaderChanges,
    };
  },
};

export const repairRow: Row = {
  title: "One flipped bit in a log of 2.5 GiB with two replicas",
  topology: "apart",
  isOursOnly: true,
  settings: { "odradek.scrubber.period.ms": 60_000 },
  async measure(cluster, scaled) {
    const log = await cluster.plant(1, { ...SOLID, segments: 2 + scaled(38) }, [1, 2]);
    const replicaOn = (id: number): string => join(cluster.logDir(id), `${TOPIC}-0`);
    const name = flipBit(replicaOn(2), must(log.baseOffsets[1], "a second segment"), 20e6);
    await cluster.serve(1, log);
    cluster.startBroker(2);
    const inSync = (): Promise<void> =>
      untilEveryPartition([cluster.address(1)], TOPIC, 1, "is in sync", ({ isrNodes }) => isrNodes.length === 2);
    const bytesRead = (): string | undefined =>
      /^(?=.*Repaired a damaged replica).*bytesRead\W+(\d+)/m.exec(cluster.broker(2).output)?.[1];
    await inSync();
    if (bytesRead() !== undefined) throw new Error("The repair ended before the writes began");
    const { waitsMs } = await writesDuring(cluster, TOPIC, () =>
      eventually("the replica is repaired", bytesRead, STEP_MS_MAX).then(inSync),
    );
    await execute("cmp", [join(replicaOn(1), name), join(replicaOn(2), name)]);
    return { "Reads of the repair, MiB": Number(bytesRead()) / MIB, "Longest write, s": maxOf(waitsMs) / 1000 };
  },
};

export const terabytesRow: Row = {
  title: "10 TB in 1,000 partitions",
  topology: "one-apart",
  settings: NO_SCRUBBER,
  async measure(cluster, scaled) {
    const partitions = scaled(1000);
    // Java's default batches need 12 GB of indexes here. Those of 4 KB would need 48 GB.
    const shape = { ...SPARSE, segments: 10, valueBytes: 16_384, solidBytes: 2 * FETCH_BYTES.partition };
    const log = await cluster.plant(partitions, shape);
    return {
      "Start, s": await secondsOf(() => cluster.serve(partitions, log)),
      "A search by time in each, s": await secondsOf(() => search(cluster, partitions, log)),
      "Reading the start of each, s": await secondsOf(() => replay(cluster.address(1), partitions, 1e6)),
      "A write to each, s": await secondsOf(() => writeToEveryPartition(cluster.servers.bootstrap, TOPIC)),
      "Own memory after that, MiB": cluster.ownMib(1),
    };
  },
};

/** The replay reads closed segments. */
async function prepareReplay(cluster: LargeCluster, totalBytes: number): Promise<() => Promise<number>> {
  const bytes = totalBytes / REPLAYED_PARTITIONS;
  const shape = { ...SPARSE, segments: 2, solidBytes: bytes + FETCH_BYTES.partition };
  await cluster.serve(REPLAYED_PARTITIONS, await cluster.plant(REPLAYED_PARTITIONS, shape));
  return () => replay(cluster.address(1), REPLAYED_PARTITIONS, bytes);
}

/** For the first record of the last closed segment. */
function search(cluster: LargeCluster, partitions: number, log: ForgedLog): Promise<void> {
  const offset = must(log.baseOffsets.at(-2), "a closed segment");
  return cluster.expectOffsets(partitions, log.firstTimestamp + offset, offset);
}
