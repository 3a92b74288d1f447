import { must } from "../../../../lib/assert.ts";
import { joined } from "../../../../lib/text/printable.ts";
import { sizeText } from "../../../../lib/text/wording.ts";
import { nameOf } from "../../../recover/elections.ts";
import { restoreError, type PlacedLog } from "../steps.ts";
import type { TargetBroker } from "../cluster.ts";
import type { PlannedLog } from "./topics.ts";

/** Chooses each replica's log directory, and checks that the disks have room. */

export interface PlannedReplica extends PlannedLog {
  readonly log: PlacedLog;
  /** An earlier run has copied it. */
  readonly isStaged: boolean;
}

export interface BrokerPlan {
  readonly broker: TargetBroker;
  readonly replicas: readonly PlannedReplica[];
}

interface FileSystem {
  readonly name: string;
  /** Includes what earlier runs have staged, which is either used or removed. */
  availableBytes: number;
  neededBytes: number;
}

/** By default, the two indexes take 20 bytes for every 4 KiB. */
const INDEX_SHARE = 0.005;
/** A block for a log's directory, and for each of its small files. */
const LOG_OVERHEAD_BYTES = 32 * 1024;

/** Throws ERR_RESTORE if a disk is too small. */
export function placeLogs(brokers: readonly TargetBroker[], logs: readonly PlannedLog[]): BrokerPlan[] {
  const fileSystems = new Map<string, FileSystem>();
  const largestFirst = logs.toSorted((a, b) => b.bytes - a.bytes);
  const plans = brokers.map((broker) => {
    const own = largestFirst.filter((log) => log.brokers.includes(broker.id));
    return { broker, replicas: placeOn(broker, own, fileSystems) };
  });
  const shortages = [...fileSystems.values()]
    .filter((disk) => disk.neededBytes > 0 && roomOn(disk) < 0)
    .map(
      ({ name, neededBytes, availableBytes }) =>
        `${name} needs ${sizeText(neededBytes)}, and has ${sizeText(Math.max(0, availableBytes))} beyond its reserve`,
    );
  if (shortages.length === 0) return plans;
  const summary =
    "nothing was restored, because there is not enough space. Add some, or restore less with --topic or --skip-deleted:";
  throw restoreError(joined([summary, ...shortages], "\n  "));
}

function placeOn(
  broker: TargetBroker,
  logs: readonly PlannedLog[],
  fileSystems: Map<string, FileSystem>,
): PlannedReplica[] {
  const directories = broker.directories.map(({ path, device, spareBytes, names, unfinished }) => {
    const key = `${broker.machine} ${device}`;
    const name = `The disk of ${path} on ${broker.machine}`;
    const disk = fileSystems.get(key) ?? { name, availableBytes: spareBytes, neededBytes: 0 };
    fileSystems.set(key, disk);
    disk.availableBytes += unfinished?.bytes ?? 0;
    return { path, disk, present: new Set(names), staged: new Set(unfinished?.staged), plannedBytes: 0 };
  });
  return logs.map((planned) => {
    const name = nameOf(planned.log);
    const bytes = Math.ceil(planned.bytes * (1 + INDEX_SHARE)) + LOG_OVERHEAD_BYTES;
    const leastUsedFirst = directories.toSorted((a, b) => a.plannedBytes - b.plannedBytes);
    const directory =
      directories.find(({ present }) => present.has(name)) ??
      directories.find(({ staged }) => staged.has(name)) ??
      leastUsedFirst.find(({ disk }) => roomOn(disk) >= bytes) ??
      must(leastUsedFirst[0], "a log directory");
    directory.plannedBytes += bytes;
    directory.disk.neededBytes += bytes;
    // The commits depend on the time and on the cluster, so each run writes them anew.
    const isStaged = planned.content.kind === "records" && directory.staged.has(name);
    return { ...planned, log: { ...planned.log, logDirectory: directory.path }, isStaged };
  });
}

function roomOn({ availableBytes, neededBytes }: FileSystem): number {
  return availableBytes - neededBytes;
}
