import type { SimNode } from "../../src/host/sim/node.ts";
import {
  CLEAN_SHUTDOWN_FILE,
  CLEANER_FILE,
  HIGH_WATERMARK_FILE,
  LEADER_EPOCH_FILE,
  LOG_START_FILE,
  parseSegmentFile,
  RECOVERY_POINT_FILE,
  type SegmentFileKind,
} from "../../src/kafka/log/files/names.ts";
import { STATE_FILE } from "../../src/kafka/log/files/side-format.ts";
import type { Partition } from "../../src/kafka/replication/partition.ts";
import { must } from "../../src/lib/assert.ts";
import type { Prng } from "../../src/lib/prng.ts";
import { filesOfNode } from "../stored-files.ts";
import { LOG_DIRECTORY } from "./cluster-world.ts";
import { batchesOf } from "./rot.ts";
import type { Harness } from "./harness.ts";
import { segmentsIn } from "./stored-logs.ts";

/** What an operator removes by mistake from a stopped broker. Another replica always has the records. */

/** Chooses among the names in a partition's directory. `segments`: the base offsets, ascending. */
type Removal = (segments: readonly number[], draws: Prng) => (name: string) => boolean;

const INDEXES = ["index", "timeindex", "txnindex"] as const;

const ofKinds =
  (kinds: readonly SegmentFileKind[], offset?: number) =>
  (name: string): boolean => {
    const file = parseSegmentFile(name);
    return file !== undefined && kinds.includes(file.kind) && file.offset === (offset ?? file.offset);
  };

const segment = (offset: number | undefined, draws: Prng): ReturnType<Removal> =>
  ofKinds(draws.pick([["log"], ["log", ...INDEXES], ["log", ...INDEXES, "snapshot"]] as const), offset);

const REMOVALS: Readonly<Record<string, Removal>> = {
  directory: () => () => true,
  "all files": () => () => true,
  "all segments": () => ofKinds(["log"]),
  "middle segment": (segments, draws) => segment(segments[segments.length >> 1], draws),
  "last segment": (segments, draws) => segment(segments.at(-1), draws),
  indexes: (_, draws) => ofKinds(draws.pick([INDEXES, ["index"], ["timeindex"]] as const)),
  "leader epochs": () => (name) => name === LEADER_EPOCH_FILE,
  snapshots: () => ofKinds(["snapshot"]),
};

/** A partition and the brokers that it is assigned to. */
export interface Placement {
  readonly name: string;
  readonly replicas: readonly SimNode[];
}

/**
 * The partitions that may lose files on this broker: those of permanent topics without unclean elections that are
 * neither moving nor damaged already. Call while the broker runs.
 */
export function removablePartitions(
  { cluster, convergence, topics, mayBeUnclean }: Harness,
  broker: number,
): Placement[] {
  const all = convergence.running.flatMap(({ id, partitions }) => partitions.map((replica) => ({ id, replica })));
  const isFree = ({ topic, log: { name } }: Partition): boolean =>
    topics.includes(topic) &&
    !mayBeUnclean(topic) &&
    !cluster.stableReplicas.has(name) &&
    !cluster.damagedPartitions.has(name);
  return (cluster.running(broker)?.partitions ?? []).filter(isFree).flatMap(({ log: { name } }) => {
    const same = all.filter(({ replica }) => replica.log.name === name);
    // A replica that has missed the end of a move is in an older epoch, and may be deleted at any time.
    const epoch = Math.max(...same.map(({ replica }) => replica.leaderEpoch));
    const current = same.filter(({ replica }) => replica.leaderEpoch === epoch);
    const isKnown = current.some(({ replica }) => replica.isLeader && replica.replicaCount === current.length);
    return isKnown ? [{ name, replicas: current.map(({ id }) => cluster.node(id)) }] : [];
  });
}

/**
 * Removes files of each partition that another replica has in full, or else the broker's checkpoint files. Returns
 * whether anything was removed. The broker must have stopped cleanly: after a crash, nothing tells where a log ended.
 */
export function removeFiles(harness: Harness, node: SimNode, partitions: readonly Placement[], draws: Prng): boolean {
  const { files } = node.disk;
  if (node.up || files.find(`${LOG_DIRECTORY}/${CLEAN_SHUTDOWN_FILE}`) === undefined) return false;
  const remove = (path: string): void => {
    for (const step of files.removalSteps(`${LOG_DIRECTORY}/${path}`)) step();
    node.disk.isHarmed = true;
  };
  if (draws.chance(1, 8)) {
    const checkpoints = [RECOVERY_POINT_FILE, LOG_START_FILE, HIGH_WATERMARK_FILE, CLEANER_FILE];
    const chosen = draws.chance(1, 2) ? checkpoints : [draws.pick(checkpoints)];
    harness.note(`removed ${chosen.join(", ")} from ${node.name}`);
    for (const name of chosen) remove(name);
    files.syncDirectory(LOG_DIRECTORY);
    return true;
  }
  const safe = partitions.filter(({ name, replicas }) =>
    replicas.some((other) => other !== node && secureCopy(other, node, name)),
  );
  for (const { name } of safe) {
    const kind = draws.pick(Object.keys(REMOVALS));
    const stored = filesOfNode(node);
    const isChosen = must(REMOVALS[kind], kind)(segmentsIn(stored, name), draws);
    const chosen = stored
      .list(`${LOG_DIRECTORY}/${name}`)
      .map((file) => file.name)
      .filter(isChosen);
    harness.note(`removed ${kind} of ${name} from ${node.name}: ${chosen.join(" ")}`);
    for (const file of chosen) remove(`${name}/${file}`);
    files.syncDirectory(`${LOG_DIRECTORY}/${name}`);
    if (kind === "directory") remove(name);
  }
  files.syncDirectory(LOG_DIRECTORY);
  return safe.length > 0;
}

/** Whether `other` has all that `node` has of the partition. If so, its files are written back, as a kernel may do. */
function secureCopy(other: SimNode, node: SimNode, name: string): boolean {
  const last = batchesOf(node, name).at(-1);
  const directory = `${LOG_DIRECTORY}/${name}`;
  const { files } = other.disk;
  if (last === undefined || other.disk.peek(`${directory}/${STATE_FILE}`)?.includes("damage") === true) return false;
  if (!batchesOf(other, name).some(({ bytes }) => bytes.equals(last.bytes))) return false;
  for (const file of files.directory(directory).entries.values()) if (file.kind === "file") files.sync(file);
  files.syncDirectory(directory);
  files.syncDirectory(LOG_DIRECTORY);
  return true;
}
