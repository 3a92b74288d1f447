import type { Disk } from "../../../host/disk.ts";
import { replaceTextFile } from "../../../host/durable-file.ts";
import type { Host } from "../../../host/host.ts";
import type { BrokerConfig } from "../../../kafka/config/broker-config.ts";
import { withOverrides } from "../../../kafka/config/topic-config.ts";
import { readTextFile } from "../../../kafka/log/files/checkpoint.ts";
import { RESTORE_DIRECTORY } from "../../../kafka/log/files/names.ts";
import type { LogConfig } from "../../../kafka/log/log-config.ts";
import { OfflineLogWriter } from "../../../kafka/log/offline-writer.ts";
import { assert } from "../../../lib/assert.ts";
import { settled } from "../../../lib/error.ts";
import { readBrokerDisks, unlessMissing } from "../../recover/broker-disks.ts";
import { nameOf } from "../../recover/elections.ts";
import {
  nextFile,
  restoreError,
  type DirectorySurvey,
  type PlacedLog,
  type RestoreStep,
  type Seal,
  type StepBody,
} from "./steps.ts";

/**
 * Writes restored logs into the RESTORE_DIRECTORY of a broker's log directories, and changes nothing outside it. It holds:
 *
 * - `partial/TOPIC-N`, a log that is being written
 * - `SELECTION/TOPIC-N`, a log that is complete and durable
 * - the SEAL_FILE, once all brokers have all their logs
 */

const PARTIAL = "partial";
const SEAL_FILE = "sealed.json";
/** The syncs of this many logs may overlap with the writing of the next. */
const SYNCING_LOGS_MAX = 8;
/** A backup has the records of segments that the cleaner has merged since, which would otherwise each get their own again. */
const SEGMENT_MS_MIN = 3_600_000;

export function stagingPath(logDirectory: string): string {
  return `${logDirectory}/${RESTORE_DIRECTORY}`;
}

export function stagedPath(selection: string, log: PlacedLog): string {
  return `${stagingPath(log.logDirectory)}/${selection}/${nameOf(log)}`;
}

export async function namesIn(disk: Disk, path: string): Promise<string[]> {
  return ((await unlessMissing(disk.readDirectory(path))) ?? []).map(({ name }) => name);
}

export async function readSeal(disk: Disk, logDirectory: string): Promise<Seal | undefined> {
  const text = await readTextFile(disk, `${stagingPath(logDirectory)}/${SEAL_FILE}`);
  return text === "" ? undefined : (JSON.parse(text) as Seal);
}

export async function readUnfinished(
  disk: Disk,
  logDirectory: string,
  selection: string,
): Promise<NonNullable<DirectorySurvey["unfinished"]>> {
  const root = stagingPath(logDirectory);
  return {
    bytes: await bytesBelow(disk, root),
    staged: await namesIn(disk, `${root}/${selection}`),
    run: (await readSeal(disk, logDirectory))?.run,
  };
}

async function bytesBelow(disk: Disk, path: string): Promise<number> {
  const stat = await disk.stat(path);
  if (stat?.kind !== "directory") return stat?.size ?? 0;
  let bytes = 0;
  for (const name of await namesIn(disk, path)) bytes += await bytesBelow(disk, `${path}/${name}`);
  return bytes;
}

/** Keeps the broker from starting, and removes what earlier runs have staged and this one cannot use. */
export async function fence(
  disk: Disk,
  config: BrokerConfig,
  { selection, generation, kept }: Extract<RestoreStep, { kind: "fence" }>,
): Promise<void> {
  const found = await readBrokerDisks(disk, config);
  if (found.generation !== generation)
    throw restoreError(`broker ${found.id} has run since the plan was made. Run the command again`);
  const keptPaths = new Set(kept.map((log) => stagedPath(selection, log)));
  for (const logDirectory of config.logDirs) {
    const root = stagingPath(logDirectory);
    await disk.makeDirectory(`${root}/${selection}`);
    await disk.syncDirectory(logDirectory);
    await disk.remove(`${root}/${SEAL_FILE}`);
    await discardStaged(disk, logDirectory, keptPaths);
  }
}

/** Each log first goes back among the partial ones, so that a kill cannot leave half of it among the complete ones. */
export async function discardStaged(disk: Disk, logDirectory: string, keptPaths: ReadonlySet<string>): Promise<void> {
  const root = stagingPath(logDirectory);
  const partial = `${root}/${PARTIAL}`;
  await disk.removeDirectory(partial);
  const selections = (await disk.readDirectory(root)).filter(({ kind }) => kind === "directory");
  await disk.makeDirectory(partial);
  await disk.syncDirectory(root);
  for (const { name: selection } of selections) {
    const parent = `${root}/${selection}`;
    const unwanted = (await namesIn(disk, parent)).filter((name) => !keptPaths.has(`${parent}/${name}`));
    for (const name of unwanted) await disk.rename(`${parent}/${name}`, `${partial}/${name}`);
    await disk.syncDirectory(parent);
    for (const name of unwanted) await disk.removeDirectory(`${partial}/${name}`);
  }
}

export async function stage(
  host: Host,
  config: BrokerConfig,
  { selection, logs }: Extract<RestoreStep, { kind: "stage" }>,
  body: StepBody,
): Promise<void> {
  const { disk } = host;
  const syncing: Promise<void>[] = [];
  try {
    for (const log of logs) {
      const path = stagedPath(PARTIAL, log);
      await disk.makeDirectory(path);
      const writer = new OfflineLogWriter(host, { ...log, path, config: logConfigOf(config, log) });
      try {
        for await (const chunk of nextFile(body)) await writer.append(chunk);
      } catch (error) {
        await writer.abandon();
        throw error;
      }
      assert(writer.endOffset === log.endOffset, "a restored log must end where its plan says");
      const finishing = writer.finish().then(() => disk.rename(path, stagedPath(selection, log)));
      // A failure is thrown when its turn comes.
      void settled(finishing);
      syncing.push(finishing);
      if (syncing.length > SYNCING_LOGS_MAX) await syncing.shift();
    }
    await Promise.all(syncing);
  } finally {
    await Promise.allSettled(syncing);
  }
}

function logConfigOf(broker: BrokerConfig, { configs }: PlacedLog): LogConfig {
  const overrides = new Map(Object.entries(configs));
  const { config } = withOverrides(broker.topicDefaults, overrides, broker.interBrokerProtocolVersion);
  return {
    ...config,
    segmentMs: Math.max(config.segmentMs, SEGMENT_MS_MIN),
    maxCompactionLagMs: Math.max(config.maxCompactionLagMs, SEGMENT_MS_MIN),
  };
}

/** Records durably which logs belong to this run, so that any later run can install them. */
export async function seal(disk: Disk, { logDirs }: BrokerConfig, { selection, run, logs }: Seal): Promise<void> {
  for (const path of logs.map((log) => stagedPath(selection, log)))
    if ((await disk.stat(path)) === undefined) throw restoreError(`${path} has vanished. Run the command again`);
  for (const logDirectory of logDirs) {
    const root = stagingPath(logDirectory);
    const own: Seal = { selection, run, logs: logs.filter((log) => log.logDirectory === logDirectory) };
    for (const name of [selection, PARTIAL]) await disk.syncDirectory(`${root}/${name}`);
    await replaceTextFile(disk, root, SEAL_FILE, JSON.stringify(own));
  }
}
