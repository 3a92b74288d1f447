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
}

/** Only a deploy and a backup run write the znode, so they rarely collide even once. */
const WRITE_ATTEMPTS_MAX = 5;

/** The alert rules compare the same deadline, which the brokers export, with Prometheus's clock. */
export function isOverdue(copy: CopyRecord, maxAgeMs: number, nowMs: number): boolean {
  return nowMs > deadlineOf(copy, maxAgeMs);
}

export function deadlineOf({ lastCompleteMs, expectedSinceMs }: CopyRecord, maxAgeMs: number): number {
  return (lastCompleteMs ?? expectedSinceMs) + maxAgeMs;
}

/** Says that backups are expected, and how far they have got. Writes nothing if the znode already says so. */
export function* reportBackups(report: BackupReport): Step<void> {
  for (let attempt = 1; ; attempt++) {
    const { data: stored, stat } = yield* readZnode();
    const data = encodeBackupRecord(withReport(decodeBackupRecord(stored), report));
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
  const updated = (copy: "local" | "remote"): CopyRecord => ({
    expectedSinceMs: stored?.[copy]?.expectedSinceMs ?? report.nowMs,
    lastCompleteMs: report.completeMs?.[copy] ?? stored?.[copy]?.lastCompleteMs,
  });
  return {
    maxAgeMs: report.maxAgeMs,
    local: updated("local"),
    remote: report.hasRemote ? updated("remote") : undefined,
  };
}

function encodeBackupRecord({ maxAgeMs, local, remote }: BackupRecord): Buffer {
  return encodeJson({
    version: 1,
    max_age_ms: maxAgeMs,
    local: encodeCopy(local),
    remote: remote === undefined ? null : encodeCopy(remote),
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
    };
  } catch (error) {
    if (errorCode(error) === "ERR_ZNODE") return undefined;
    throw error;
  }
}

function decodeCopy(json: ZnodeObject): CopyRecord {
  return {
    expectedSinceMs: json.time("expected_since"),
    lastCompleteMs: json.has("last_complete") ? json.time("last_complete") : undefined,
  };
}
