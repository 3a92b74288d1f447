import { must } from "../../lib/assert.ts";
import { errorCode } from "../../lib/error.ts";
import { decodeJson, encodeJson, type JsonObject, type ZnodeObject } from "./json.ts";
import { paths } from "./paths.ts";
import {
  create,
  expectCode,
  getData,
  remove,
  sendAfterSync,
  sendOne,
  setData,
  unexpected,
  ZkCode,
  type Step,
  type ZkReply,
} from "./requests.ts";

/** What scheduled backups have reported. Everyone may read it, so it names no directory and no remote. */
export interface BackupRecord {
  readonly maxAgeMs: number;
  readonly local: CopyRecord;
  /** Undefined if no remote copy is expected. */
  readonly remote: CopyRecord | undefined;
  /** Of the local copy's last cut with whole transactions. Undefined if the runs do not ask for one. */
  readonly wholeCut?: CopyRecord | undefined;
  /** When a restore filled the cluster. A run that began earlier did not see its records. */
  readonly restoredMs?: number | undefined;
  /** The topics of which pruning keeps records that the cluster may have lost. Undefined if there are none. */
  readonly held?: SomeTopics | undefined;
  /** The topics of which the cluster has lately deleted records before a run copied them. Undefined if there are none. */
  readonly gaps?: SomeTopics | undefined;
}

export interface SomeTopics {
  readonly count: number;
  /** The first `NAMES_MAX` of them. */
  readonly topics: readonly string[];
}

export interface CopyRecord {
  readonly expectedSinceMs: number;
  /** When the last complete run that this copy holds began. Undefined if it holds none. */
  readonly lastCompleteMs: number | undefined;
}

export interface BackupReport {
  readonly nowMs: number;
  readonly maxAgeMs: number;
  readonly hasRemote: boolean;
  /** When the complete run began that each copy now holds. A copy that is left out keeps its time. */
  readonly completeMs?: { readonly local?: number; readonly remote?: number };
  /** Whether the runs ask for whole transactions. If left out, that stays as it is. */
  readonly expectsWholeCuts?: boolean | undefined;
  /** When the run of the last whole cut began, or null if the backup has none. If left out, the stored time stays. */
  readonly wholeCutMs?: number | null;
  /** If left out, the stored ones stay. */
  readonly heldTopics?: readonly string[];
  readonly gapTopics?: readonly string[];
}

/** A gap stays in the backup, but the runs report it only for this long. */
export const GAP_SHOWN_DAYS = 7;

/** Every scrape of a broker reads the znode, so it stays small. */
const NAMES_MAX = 10;

/** Only a deploy, a restore and a backup run write the znode, so they rarely collide even once. */
const WRITE_ATTEMPTS_MAX = 5;

/** The alert rules compare the same deadline, which the brokers export, with Prometheus's clock. */
export function isOverdue(copy: CopyRecord, maxAgeMs: number, nowMs: number): boolean {
  return nowMs > deadlineOf(copy, maxAgeMs);
}

export function deadlineOf({ lastCompleteMs, expectedSinceMs }: CopyRecord, maxAgeMs: number): number {
  return (lastCompleteMs ?? expectedSinceMs) + maxAgeMs;
}

/** Says that backups are expected, and how far they have got. Writes nothing if the znode already says so. */
export function reportBackups(report: BackupReport): Step<void> {
  return update((stored) => withReport(stored, report));
}

/** Only the first restore counts, because a standby that is fed often would otherwise never have a backup. */
export function reportRestore(nowMs: number): Step<void> {
  return update((stored) =>
    stored === undefined || stored.restoredMs !== undefined ? undefined : afterRestore(stored, nowMs),
  );
}

/** Forgets the backups of the cluster as it was before the restore. No deadline moves. */
export function afterRestore({ maxAgeMs, local, remote, wholeCut }: BackupRecord, restoredMs: number): BackupRecord {
  const emptied = (copy: CopyRecord): CopyRecord => ({
    expectedSinceMs: copy.lastCompleteMs ?? copy.expectedSinceMs,
    lastCompleteMs: undefined,
  });
  return {
    maxAgeMs,
    local: emptied(local),
    remote: remote && emptied(remote),
    wholeCut: wholeCut && emptied(wholeCut),
    restoredMs,
  };
}

function* update(change: (stored: BackupRecord | undefined) => BackupRecord | undefined): Step<void> {
  for (let attempt = 1; ; attempt++) {
    const { data: stored, stat } = yield* readZnode();
    const record = change(decodeBackupRecord(stored));
    if (record === undefined) return;
    const data = encodeBackupRecord(record);
    if (stored?.equals(data) === true) return;
    const write = stat === undefined ? create(paths.backup, data) : setData(paths.backup, data, stat.version);
    const reply = expectCode(write, yield* sendOne(write), ZkCode.BAD_VERSION, ZkCode.NODE_EXISTS, ZkCode.NO_NODE);
    if (reply.code === ZkCode.OK) return;
    if (attempt === WRITE_ATTEMPTS_MAX) throw unexpected(write, reply);
  }
}

/** Returns whether backups were expected. */
export function* stopExpectingBackups(): Step<boolean> {
  // Without the right to delete, ZooKeeper refuses even if there is nothing to delete.
  if ((yield* readZnode()).code === ZkCode.NO_NODE) return false;
  const request = remove(paths.backup);
  expectCode(request, yield* sendOne(request), ZkCode.NO_NODE);
  return true;
}

/** Undefined if no backups are expected, or if the znode is malformed. */
export function* readBackupRecord(): Step<BackupRecord | undefined> {
  return decodeBackupRecord((yield* readZnode()).data);
}

function* readZnode(): Step<ZkReply> {
  const read = getData(paths.backup);
  const [reply] = yield* sendAfterSync([read]);
  return expectCode(read, must(reply, "reply"), ZkCode.NO_NODE);
}

function withReport(stored: BackupRecord | undefined, report: BackupReport): BackupRecord {
  // A restore's clock that was far ahead must not hide all later backups.
  const isAhead = (stored?.restoredMs ?? 0) > report.nowMs + report.maxAgeMs;
  const restoredMs = isAhead ? report.nowMs : stored?.restoredMs;
  const unlessOutdated = (ms: number | undefined): number | undefined =>
    ms !== undefined && ms >= (restoredMs ?? 0) ? ms : undefined;
  const updated = (copy: CopyRecord | undefined, completeMs: number | null | undefined): CopyRecord => ({
    expectedSinceMs: copy?.expectedSinceMs ?? report.nowMs,
    lastCompleteMs: completeMs === null ? undefined : (unlessOutdated(completeMs) ?? copy?.lastCompleteMs),
  });
  const { expectsWholeCuts = stored?.wholeCut !== undefined } = report;
  return {
    maxAgeMs: report.maxAgeMs,
    local: updated(stored?.local, report.completeMs?.local),
    remote: report.hasRemote ? updated(stored?.remote, report.completeMs?.remote) : undefined,
    wholeCut: expectsWholeCuts ? updated(stored?.wholeCut, report.wholeCutMs) : undefined,
    restoredMs,
    held: report.heldTopics === undefined ? stored?.held : summarize(report.heldTopics),
    gaps: report.gapTopics === undefined ? stored?.gaps : summarize(report.gapTopics),
  };
}

function summarize(topics: readonly string[]): SomeTopics | undefined {
  return topics.length === 0 ? undefined : { count: topics.length, topics: topics.slice(0, NAMES_MAX) };
}

export function encodeBackupRecord({
  maxAgeMs,
  local,
  remote,
  wholeCut,
  restoredMs,
  held,
  gaps,
}: BackupRecord): Buffer {
  return encodeJson({
    version: 1,
    max_age_ms: maxAgeMs,
    local: encodeCopy(local),
    remote: remote === undefined ? null : encodeCopy(remote),
    ...(wholeCut !== undefined && { whole_cut: encodeCopy(wholeCut) }),
    ...(restoredMs !== undefined && { restored: new Date(restoredMs).toISOString() }),
    ...(held !== undefined && { held: { ...held } }),
    ...(gaps !== undefined && { gaps: { ...gaps } }),
  });
}

function encodeCopy({ expectedSinceMs, lastCompleteMs }: CopyRecord): JsonObject {
  return {
    expected_since: new Date(expectedSinceMs).toISOString(),
    last_complete: lastCompleteMs === undefined ? null : new Date(lastCompleteMs).toISOString(),
  };
}

/** Undefined for malformed data, which must stop nothing. The next report replaces it. */
export function decodeBackupRecord(data: Buffer | null): BackupRecord | undefined {
  try {
    const json = decodeJson(paths.backup, data);
    return {
      maxAgeMs: json.positiveLong("max_age_ms"),
      local: decodeCopy(json.object("local")),
      remote: json.has("remote") ? decodeCopy(json.object("remote")) : undefined,
      wholeCut: json.has("whole_cut") ? decodeCopy(json.object("whole_cut")) : undefined,
      restoredMs: json.has("restored") ? json.time("restored") : undefined,
      held: json.has("held") ? decodeTopics(json.object("held")) : undefined,
      gaps: json.has("gaps") ? decodeTopics(json.object("gaps")) : undefined,
    };
  } catch (error) {
    if (errorCode(error) === "ERR_ZNODE") return undefined;
    throw error;
  }
}

function decodeTopics(json: ZnodeObject): SomeTopics {
  return { count: json.positiveLong("count"), topics: json.texts("topics").slice(0, NAMES_MAX) };
}

function decodeCopy(json: ZnodeObject): CopyRecord {
  return {
    expectedSinceMs: json.time("expected_since"),
    lastCompleteMs: json.has("last_complete") ? json.time("last_complete") : undefined,
  };
}
