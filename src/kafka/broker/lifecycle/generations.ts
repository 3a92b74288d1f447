import type { Timer } from "../../../host/clock.ts";
import type { Disk } from "../../../host/disk.ts";
import { replaceTextFile } from "../../../host/durable-file.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import {
  ignoreCodes,
  ignoreOperational,
  isOperational,
  OperationalError,
  plainMessage,
  toError,
} from "../../../lib/error.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { maxOf, minOf } from "../../../lib/collections/lists.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import { readTextFile } from "../../log/files/checkpoint.ts";
import type { PartitionLog } from "../../log/log.ts";
import type { LogManager } from "../../log/manager/log-manager.ts";
import { markOutdated } from "../../log/recovery/repair-log.ts";
import { RESTORED_FILE } from "../../log/set-aside/entry.ts";
import {
  LEADER_EPOCH_MARGIN,
  producerIdsToSkip,
  raiseLeaderEpochs,
  readGeneration,
  readMissingGeneration,
  skipProducerIds,
  writeGeneration,
  writeMissingGeneration,
} from "../../znodes/generation.ts";
import { readAssignments } from "../../znodes/operations.ts";
import { paths } from "../../znodes/paths.ts";
import { isGivenUp, readRecovery } from "../../znodes/recovery.ts";
import { isOutage, type ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

/** Stored next to meta.properties. Apache Kafka ignores it. */
export const GENERATION_FILE = ".generation";
/** A copy of a running node is recognized once it lacks changes that are this old. */
export const GENERATION_MS = 30_000;
const MARKS_CHECK_MS = 250;
const LOGS_AT_ONCE = 100;

export interface GenerationsOptions {
  readonly host: Host;
  readonly log: Logger;
  readonly brokerId: number;
  readonly clusterId: string;
  readonly zookeeper: ZooKeeperSession;
  readonly zookeeperTasks: TaskGroup;
  readonly logs: Pick<LogManager, "directories" | "logs">;
}

/** The generations that ZooKeeper may have. They differ while a write to it is under way. */
interface Expected {
  readonly from: number;
  readonly to: number;
}

/**
 * Detects that a log directory or ZooKeeper was restored from an older copy. Both hold a counter, which advances at
 * every start and while logs change. The side with the lower one is the copy.
 *
 * Either way the ISRs no longer say which replicas have all committed records, so the logs are repaired as if their
 * ends were lost. An older ZooKeeper would also hand out leader epochs and producer ids a second time.
 */
export class Generations {
  /** The broker has run before, and one of its log directories is now blank or an older copy. */
  readonly mayLackLogs: boolean;
  readonly #options: GenerationsOptions;
  /** The last one that ZooKeeper is known to have had. */
  #stored: number;
  #highest: number;
  /** Of the logs when the generation last advanced. */
  #fingerprint = -1;
  #timer: Timer | undefined;
  #unlisten: (() => void) | undefined;
  #writing: Promise<unknown> | undefined;
  #closed = false;

  private constructor(options: GenerationsOptions, stored: number, highest: number, mayLackLogs: boolean) {
    this.mayLackLogs = mayLackLogs;
    this.#options = options;
    this.#stored = stored;
    this.#highest = highest;
  }

  /** Must run after the logs are loaded, and before the broker registers or claims producer ids. */
  static async open(options: GenerationsOptions): Promise<Generations> {
    const { log, brokerId, zookeeper, logs } = options;
    const [stored, expected] = await Promise.all([zookeeper.run(readGeneration(brokerId)), readFiles(options)]);
    const isZooKeeperOlder = [...expected.values()].some(({ from }) => stored < from);
    const older = [...expected].filter(([, { to }]) => to < stored).map(([directory]) => directory);
    if (older.length > 0) {
      const oldest = minOf(Array.from(expected.values(), ({ to }) => to));
      const refusal = await refusalIfGivenUp(options, oldest);
      if (refusal !== undefined) throw refusal;
    }
    const restored = await readRestored(options);
    const ahead = [...logs.logs].filter(({ name }) => isZooKeeperOlder || restored.names.has(name));
    if (isZooKeeperOlder)
      log.warn("ZooKeeper was restored from an older copy; raising its leader epochs and producer ids", {
        action: "Start all brokers: a partition stays unavailable until its replicas have compared their logs",
      });
    if (isZooKeeperOlder || ahead.length > 0) await catchUpZooKeeper(options, ahead);
    if (older.length > 0)
      log.warn("Log directory was restored from an older copy; it lacks any newer records", {
        directories: older,
        action:
          "Check the topics with one replica: they go on without any such records. Replicated ones need no action",
      });
    const copied = [...logs.logs].filter(({ logDirectory }) => older.includes(logDirectory));
    const mayLackEnd = new Set(copied).difference(await findReturnedLogs(options, copied, expected));
    await forEach([...new Set([...ahead, ...copied])], LOGS_AT_ONCE, (one) =>
      markOutdated(one, { isUnflushed: false, ...(mayLackEnd.has(one) && { mayLackEnd: true }) }),
    );
    const lacksDirectory = await hasLostDirectory(options, stored, expected);
    if (lacksDirectory || older.length > 0)
      await zookeeper.run(writeMissingGeneration(brokerId, lacksDirectory ? stored : 0));
    for (const path of restored.files) await options.host.disk.remove(path);
    return new Generations(
      options,
      stored,
      maxOf(
        Array.from(expected.values(), ({ to }) => to),
        stored,
      ),
      older.length > 0 || lacksDirectory,
    );
  }

  /**
   * Call once the broker has registered: a second process with this id must not advance the first one's counter. Until
   * `areLossesMarked`, the old generation is the only sign that logs may be missing, so the next start must find it too.
   */
  start(areLossesMarked: () => boolean): void {
    const { host, zookeeper, zookeeperTasks } = this.#options;
    this.#unlisten = zookeeper.client.listen({
      connected: () => zookeeperTasks.run(() => this.#attempt(() => this.#verify())),
    });
    const begin = (): void => {
      if (!this.mayLackLogs || areLossesMarked()) this.#tick();
      else this.#timer = host.timers.after(MARKS_CHECK_MS, begin);
    };
    begin();
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.cancel();
    this.#unlisten?.();
    await this.#writing;
  }

  #tick(): void {
    const { host, zookeeperTasks } = this.#options;
    zookeeperTasks.run(async () => {
      await this.#attempt(() => this.#advance());
      if (!this.#closed) this.#timer = host.timers.after(GENERATION_MS, () => this.#tick());
    });
  }

  async #advance(): Promise<void> {
    const { brokerId, zookeeper, logs } = this.#options;
    let fingerprint = 0;
    for (const { endOffset, latestEpoch = 0 } of logs.logs) fingerprint += 1 + endOffset + latestEpoch;
    // An offline directory would fall behind, and be taken for a copy when it returns.
    if (fingerprint === this.#fingerprint || logs.directories.some(({ failure }) => failure !== undefined)) return;
    await this.#verify();
    const next = ++this.#highest;
    if (!(await this.#writeFiles({ from: this.#stored, to: next }))) return;
    await zookeeper.run(writeGeneration(brokerId, next));
    this.#stored = next;
    if (await this.#writeFiles({ from: next, to: next })) this.#fingerprint = fingerprint;
  }

  /** Nothing that a running broker knows of the cluster holds after a restore or a recovery of ZooKeeper, so it stops. */
  async #verify(): Promise<void> {
    const { brokerId, zookeeper } = this.#options;
    const known = this.#stored;
    const found = await zookeeper.run(readGeneration(brokerId));
    if (found < known) return this.#stopBroker(restoredZooKeeper(brokerId, found, known));
    if (found <= this.#highest) return;
    const refusal = await refusalIfGivenUp(this.#options, this.#highest);
    if (refusal !== undefined) this.#stopBroker(refusal);
  }

  #stopBroker(reason: OperationalError): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#options.host.fail(reason);
  }

  /** False if the broker is stopping. */
  async #writeFiles({ from, to }: Expected): Promise<boolean> {
    const { host, logs } = this.#options;
    if (this.#closed) return false;
    const text = `${headOf(this.#options)}from=${from}\nto=${to}\n`;
    const writes = logs.directories.map(({ path }) => replaceTextFile(host.disk, path, GENERATION_FILE, text));
    this.#writing = Promise.allSettled(writes);
    await this.#writing;
    await Promise.all(writes);
    return true;
  }

  /** The next period tries again. A failed disk is taken offline by the first write of a log or a checkpoint. */
  async #attempt(task: () => Promise<void>): Promise<void> {
    try {
      await task();
    } catch (error) {
      if (!isOperational(error)) throw error;
      if (!isOutage(error) && !this.#closed)
        this.#options.log.warn("Failed to advance the generation", { reason: plainMessage(toError(error)) });
    }
  }
}

function restoredZooKeeper(brokerId: number, found: number, known: number): OperationalError {
  return new OperationalError(
    "ERR_ZOOKEEPER_RESTORED",
    `ZooKeeper was restored from an older copy, or ${paths.generation(brokerId)} was removed: it has generation ` +
      `${found} instead of ${known}. Restart all brokers; they then bring ZooKeeper up to date`,
  );
}

/** As a follower, a broker that a recovery took for lost would truncate the records that only it has. */
async function refusalIfGivenUp(
  options: GenerationsOptions,
  generation: number,
): Promise<OperationalError | undefined> {
  const { brokerId, zookeeper } = options;
  const recovery = await zookeeper.run(readRecovery());
  if (!isGivenUp(recovery, brokerId, generation)) return undefined;
  return new OperationalError(
    "ERR_BROKER_GIVEN_UP",
    `"odradek recover" took broker ${brokerId} for lost, but it still has its data. It stays out, because joining would ` +
      "discard the records that only it has. To use them, run odradek recover again with this server. To join without " +
      "them, move the contents of log.dirs away. See docs/operate/servers-and-disks.md#a-lost-server-comes-back",
  );
}

/**
 * The only replicas on a disk that was merely not mounted for a while. Their partitions have waited meanwhile, or have a loss
 * on record.
 */
async function findReturnedLogs(
  { brokerId, zookeeper }: GenerationsOptions,
  copied: readonly PartitionLog[],
  files: ReadonlyMap<string, Expected>,
): Promise<Set<PartitionLog>> {
  if (copied.length === 0) return new Set();
  const missing = await zookeeper.run(readMissingGeneration(brokerId));
  const returned = copied.filter(({ logDirectory }) => missing > 0 && isAt(files.get(logDirectory), missing));
  const assignments = await zookeeper.run(readAssignments([...new Set(returned.map(({ topic }) => topic))]));
  return new Set(
    returned.filter(({ topic, partition }) => assignments.get(topic)?.get(partition)?.replicas.length === 1),
  );
}

async function hasLostDirectory(
  options: GenerationsOptions,
  generation: number,
  files: ReadonlyMap<string, Expected>,
): Promise<boolean> {
  const { brokerId, zookeeper, logs } = options;
  const hasBlankDirectory = logs.directories.some(({ path, failure }) => failure === undefined && !files.has(path));
  if (!hasBlankDirectory || generation === 0) return false;
  // A recovery has told the operator what is lost with the brokers that it gave up.
  const recovery = await zookeeper.run(readRecovery()).catch(ignoreCodes("ERR_ZNODE"));
  return recovery?.givenUp[brokerId] !== generation;
}

function isAt(file: Expected | undefined, generation: number): boolean {
  return file !== undefined && file.from <= generation && generation <= file.to;
}

type Owner = Pick<GenerationsOptions, "brokerId" | "clusterId">;

function headOf({ brokerId, clusterId }: Owner): string {
  return `broker.id=${brokerId}\ncluster.id=${clusterId}\n`;
}

/** By directory. */
async function readFiles(options: GenerationsOptions): Promise<Map<string, Expected>> {
  const found = new Map<string, Expected>();
  for (const { path, failure } of options.logs.directories) {
    const expected = failure === undefined ? await readGenerationFile(options.host.disk, path, options) : undefined;
    if (expected !== undefined) found.set(path, expected);
  }
  return found;
}

/** A file that is missing, unreadable, or another broker's or cluster's, proves nothing. */
export async function readGenerationFile(disk: Disk, directory: string, owner: Owner): Promise<Expected | undefined> {
  const head = headOf(owner);
  const text = (await readTextFile(disk, `${directory}/${GENERATION_FILE}`).catch(ignoreOperational)) ?? "";
  const match = text.startsWith(head) ? /^from=(\d{1,9})\nto=(\d{1,9})\n$/.exec(text.slice(head.length)) : null;
  return match === null ? undefined : { from: Number(match[1]), to: Number(match[2]) };
}

/** A log that an operator has moved back into a new topic is ahead of ZooKeeper, as after a restore of ZooKeeper. */
async function readRestored({ host, logs }: GenerationsOptions): Promise<{ names: Set<string>; files: string[] }> {
  const restored = { names: new Set<string>(), files: [] as string[] };
  for (const { path, failure } of logs.directories) {
    const text = failure === undefined ? await readTextFile(host.disk, `${path}/${RESTORED_FILE}`) : "";
    if (text !== "") restored.files.push(`${path}/${RESTORED_FILE}`);
    for (const name of text.split("\n")) restored.names.add(name);
  }
  return restored;
}

async function catchUpZooKeeper(
  { host, brokerId, zookeeper }: GenerationsOptions,
  logs: readonly PartitionLog[],
): Promise<void> {
  await zookeeper.run(skipProducerIds(brokerId, producerIdsToSkip(host.random)));
  await zookeeper.run(raiseLeaderEpochs(logs, LEADER_EPOCH_MARGIN));
}
