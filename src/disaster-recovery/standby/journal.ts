import { encodeJson, findManifestFile, ignoreDamage, writeJson, type Manifest } from "../backup/format/manifest.ts";
import { saveIdleRun } from "../backup/save/idle-run.ts";
import type { Disk, FileLock } from "../../host/disk.ts";
import { replaceTextFile } from "../../host/durable-file.ts";
import type { Host } from "../../host/host.ts";
import { sleep } from "../../host/wait.ts";
import { CLOSING_CONFIGS } from "../../kafka/marks/standby.ts";
import { desanitizeName, sanitizeName } from "../../kafka/znodes/names.ts";
import { ignoreCodes } from "../../lib/error.ts";

/** The files that make a backup's directory the journal of a standby. */

/**
 * The manifest as a run left it. Its record files may have been pruned since, so records are read by the newest manifest.
 * `completeMs` is when the source last had nothing more, and `transactions` also counts a source without any as whole.
 */
export type CutManifest = Manifest;

export interface JournaledCuts {
  /** The last one that the standby has got completely. */
  readonly applied: CutManifest | undefined;
  /** The one that the standby has, or is getting. */
  readonly newest: CutManifest | undefined;
  /** The directory's, if the caller has just read it. */
  readonly manifest?: Manifest;
}

const APPLIED = "standby-applied.json";
const PENDING = "standby-pending.json";
const WAITING = "standby-waiting.json";
const CLOSED_TOPICS = "standby-closed-topics.txt";
const UNFOLLOWED = "standby-unfollowed.txt";
const KEPT_USERS = "standby-kept-users.txt";
/** Held while the journal or the standby changes. A follower does not hold it while it waits for the source. */
export const APPLY_LOCK = "standby-apply.lock";
export const FOLLOWER_LOCK = "standby-follower.lock";
const POLL_MS = 50;

/** A damaged cut counts as none, until the next one replaces it. */
export async function readCuts(disk: Disk, root: string): Promise<JournaledCuts> {
  const read = (name: string): Promise<CutManifest | "damaged" | undefined> =>
    findManifestFile(disk, `${root}/${name}`).catch((error: unknown) => ignoreDamage(error) ?? "damaged");
  const intact = (found: CutManifest | "damaged" | undefined): CutManifest | undefined =>
    found === "damaged" ? undefined : found;
  // A follower may rename the first file to the second meanwhile.
  const [pending, applied] = [await read(PENDING), await read(APPLIED)];
  // The standby may have a part of a damaged pending cut, so the applied one cannot stand in for that.
  return { applied: intact(applied), newest: intact(pending ?? applied) };
}

/** The cut is durable before any of it reaches the standby, so an interrupted cycle can always be finished. */
export function beginCut(disk: Disk, root: string, cut: CutManifest): Promise<void> {
  return writeJson(disk, root, PENDING, encodeJson(cut));
}

/** Returns false, and changes nothing, unless the standby has all of this cut already. Its time is then all that is new. */
export async function renewAppliedCut(
  disk: Disk,
  root: string,
  { applied, newest }: JournaledCuts,
  cut: CutManifest,
): Promise<boolean> {
  return applied !== undefined && newest === applied && (await saveIdleRun(disk, root, APPLIED, cut));
}

/** Needs no sync, because applying a cut again changes nothing. */
export async function finishCut(disk: Disk, root: string, { applied, newest }: JournaledCuts): Promise<void> {
  if (newest !== applied) await disk.rename(`${root}/${PENDING}`, `${root}/${APPLIED}`);
}

/** The cut with the transactions that the standby has not got, because they may be split. Undefined unless it is beyond `newest`. */
export async function readWaitingCut(
  disk: Disk,
  root: string,
  newest: CutManifest | undefined,
): Promise<CutManifest | undefined> {
  const waiting = await findManifestFile(disk, `${root}/${WAITING}`).catch(ignoreDamage);
  if (waiting === undefined || newest?.transactions?.whole !== true) return undefined;
  return waiting.id === newest.id && waiting.startedMs >= newest.startedMs ? waiting : undefined;
}

export function saveWaitingCut(disk: Disk, root: string, cut: CutManifest | undefined): Promise<void> {
  return cut === undefined ? disk.remove(`${root}/${WAITING}`) : writeJson(disk, root, WAITING, encodeJson(cut));
}

/** The values that a topic had before a take-over closed it. Undefined stands for the default. */
export type EarlierConfigs = Readonly<Record<string, string | undefined>>;

/** A line has a topic and the values of CLOSING_CONFIGS, with `=` between them. */
export function saveClosedTopics(disk: Disk, root: string, closed: ReadonlyMap<string, EarlierConfigs>): Promise<void> {
  const lines = Array.from(closed, ([topic, earlier]) =>
    [topic, ...Object.values(earlier).map((value) => value?.trim() ?? "")].join("="),
  );
  return saveLines(disk, root, CLOSED_TOPICS, lines);
}

export async function readClosedTopics(disk: Disk, root: string): Promise<Map<string, EarlierConfigs>> {
  const closed = new Map<string, EarlierConfigs>();
  for (const line of await readLines(disk, root, CLOSED_TOPICS)) {
    const [topic = "", ...values] = line.split("=");
    // Releases up to 0.12.0 changed only the limit, and left it out of the line if it was the default.
    const keys = Object.keys(CLOSING_CONFIGS).slice(0, Math.max(1, values.length));
    closed.set(topic, Object.fromEntries(keys.map((key, index) => [key, values[index] || undefined])));
  }
  return closed;
}

/** Stores the marks of the copies that a forced take-over goes without, although they are in its cut. */
export function saveUnfollowed(disk: Disk, root: string, marks: readonly string[]): Promise<void> {
  return saveLines(disk, root, UNFOLLOWED, marks);
}

export function readUnfollowed(disk: Disk, root: string): Promise<string[]> {
  return readLines(disk, root, UNFOLLOWED);
}

/** Stores which copied users the source has lost, so that they do not pass for the standby's own. */
export function saveKeptUsers(disk: Disk, root: string, names: ReadonlySet<string>): Promise<void> {
  return saveLines(disk, root, KEPT_USERS, [...names].map(sanitizeName));
}

export async function readKeptUsers(disk: Disk, root: string): Promise<Set<string>> {
  return new Set((await readLines(disk, root, KEPT_USERS)).map(desanitizeName));
}

export function saveLines(disk: Disk, root: string, name: string, lines: readonly string[]): Promise<void> {
  if (lines.length === 0) return disk.remove(`${root}/${name}`);
  return replaceTextFile(disk, root, name, lines.join("\n"), "private");
}

export async function readLines(disk: Disk, root: string, name: string): Promise<string[]> {
  const bytes = await disk.readFile(`${root}/${name}`).catch(ignoreCodes("ENOENT"));
  return bytes?.toString().split("\n") ?? [];
}

/** Undefined if another process holds the lock for all of `timeoutMs`. */
export async function awaitLock(host: Host, path: string, timeoutMs: number): Promise<FileLock | undefined> {
  const untilMs = host.clock.monotonicMs() + timeoutMs;
  for (;;) {
    const lock = await host.disk.lock(path);
    if (lock !== undefined || host.clock.monotonicMs() >= untilMs) return lock;
    await sleep(host.timers, POLL_MS);
  }
}
