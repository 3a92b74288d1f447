import { partitionName } from "../../admin/partitions.ts";
import { copyNumberOf, DamagedFile } from "../backup/format/manifest.ts";
import { backUp, type BackupOptions, type BackupResult } from "../backup/save/backup.ts";
import type { Reading } from "../backup/save/reading.ts";
import type { Upkeep } from "../backup/save/store.ts";
import type { TransferOptions } from "../backup/transfer.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC } from "../../kafka/protocol/internal-topics.ts";
import { must } from "../../lib/assert.ts";
import type { Uptime } from "./rollback.ts";
import { requireSource, type Source } from "./site.ts";
import { watchUptime, type LastingConnections } from "./uptime.ts";

export type RunOptions = Omit<TransferOptions, "topics" | "zookeeper"> &
  Upkeep & { readonly wholeTransactions?: boolean; readonly connections?: LastingConnections };

export interface SourceRun extends BackupResult {
  /** By partition of `__consumer_offsets`. Undefined where no leader has responded. */
  readonly offsetsTopicEnds: readonly (number | undefined)[];
  readonly reading: Reading;
  readonly uptime: Uptime;
  /** The source's topics outside a move's selection. */
  readonly unselected: readonly string[];
  /** Also those that read no selected topic. */
  readonly groups: ReadonlySet<string>;
  /** By partition name, the offset behind the last record of a transaction that the run has copied. */
  readonly transactionEnds: ReadonlyMap<string, number>;
}

/** Adds what is new at the source to the directory. */
export async function backUpSource(source: Source, clusterId: string, options: RunOptions): Promise<SourceRun> {
  await requireSource(source, clusterId);
  const readUptime = await watchUptime(source, clusterId, options.connections);
  const readings: Reading[] = [];
  const transactionEnds = new Map<string, number>();
  let names: Pick<SourceRun, "unselected" | "groups"> = { unselected: [], groups: new Set() };
  const run = await backUpPastDamage(source, {
    ...options,
    onReading: (reading) => readings.push(reading),
    onUnselected: (unselected, groups) => (names = { unselected, groups }),
    onTransactions: (partition, end) => transactionEnds.set(partitionName(partition), end),
  });
  const reading = must(readings.at(-1), "the run's reading");
  // After the groups were read, so that a loss shows no later than the absence of its groups.
  const [offsetsTopicEnds, uptime] = await Promise.all([readOffsetsTopicEnds(source), readUptime()]);
  return { ...run, reading, transactionEnds, offsetsTopicEnds, uptime, ...names };
}

/** A damaged file fails a backup's whole run. Here its topic gets a new copy instead, so that the others go on. */
async function backUpPastDamage({ admin, zookeeper }: Source, options: BackupOptions): Promise<BackupResult> {
  const passwordAdvice =
    zookeeper === undefined
      ? "add --from-zookeeper, or set them on the standby."
      : "check that the follower reaches one of its members.";
  const abandonedCopies = new Set(options.abandonedCopies);
  for (;;)
    try {
      return await backUp(admin, {
        ...options,
        zookeeper,
        abandonedCopies,
        feedsStandby: true,
        mayLackRights: true,
        passwordAdvice,
      });
    } catch (error) {
      const number = error instanceof DamagedFile ? copyNumberOf(options.directory, error.file) : undefined;
      if (number === undefined || abandonedCopies.has(number)) throw error;
      abandonedCopies.add(number);
    }
}

/** Uses the run's metadata, because Apache's brokers create this topic when they are asked for it by name. */
async function readOffsetsTopicEnds({ admin: { client, cluster } }: Source): Promise<(number | undefined)[]> {
  const partitions = client
    .partitionsOf(GROUP_METADATA_TOPIC)
    .map((partition) => ({ topic: GROUP_METADATA_TOPIC, partition }));
  if (partitions.length === 0) return [];
  const ends = await cluster.offsets(partitions, "latest", { hasFreshLeaders: true, retryTimeoutMs: 0 });
  return ends.map(({ code, offset }) => (code === ErrorCode.NONE ? offset : undefined));
}
