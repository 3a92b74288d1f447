import { must } from "../../lib/assert.ts";
import { decodeJson, encodeJson, type ZnodeObject } from "./json.ts";
import { createWithParents } from "./operations.ts";
import { paths } from "./paths.ts";
import {
  expectCode,
  getData,
  listChildren,
  remove,
  sendAfterSync,
  sendAll,
  sendOne,
  setData,
  ZkCode,
  type Step,
  type ZkReply,
} from "./requests.ts";

/** Up to 0.11.0, a cluster had one record, at this path. Such a record stays there. */
const EARLIER_PATH = "/brokers/standby";

const STATES = ["following", "taking-over", "taken-over"] as const;

/** One way in which the records of followed topics differ from the source's. */
export interface RecordDifference {
  /** A later release may know more kinds. */
  readonly kind: string;
  readonly count: number;
  /** The first `TOPICS_MAX` of them. */
  readonly topics: readonly string[];
}

/** What one follower and its take-over have reported to this cluster. Everyone may read it. */
export interface StandbyRecord {
  /** The ID of the backup in the follower's directory. */
  readonly id: string;
  /** Its path on the follower's machine, if that is known. */
  readonly directory: string | undefined;
  /** The names and patterns of the topics that move. Undefined if the whole source is followed. */
  readonly topics: readonly string[] | undefined;
  readonly state: (typeof STATES)[number];
  /** The source's cluster ID. */
  readonly source: string;
  /** Whether the follower has begun to apply a cut. */
  readonly hasCut: boolean;
  readonly maxLagMs: number;
  /** A follower reports every few seconds, even during a long copy. */
  readonly reportedMs: number;
  /** The standby has all that the source had committed at this time. Undefined during the first copy. */
  readonly cutMs: number | undefined;
  /** A later cut, of which the standby has only some records, and how many groups stay at their offsets of `cutMs`. */
  readonly partialCut?: { readonly timeMs: number; readonly deferredGroups: number } | undefined;
  /** The time of a cut that only the directory has, because it may split transactions. */
  readonly waitingMs?: number | undefined;
  /** Why the standby may have a part of a transaction. */
  readonly doubt: string | undefined;
  /** What a long copy is doing. */
  readonly progress: string | undefined;
  /** What should have been copied in the last cycle, and was not. */
  readonly problems: readonly string[];
  /** What cannot be copied, or is left out on purpose. */
  readonly notices: readonly string[];
  /** The notices say what to do about each. */
  readonly differences: readonly RecordDifference[];
  /** The principals that ran this cluster before it became a standby. They keep their ACLs. */
  readonly operators: readonly string[];
  /** From the take-over on. */
  readonly takeOver: TakeOverDecision | undefined;
}

interface TakeOverDecision {
  /** How many offsets each partition skips. */
  readonly offsetGap: number;
  /** Whether the source was shown to have nothing more. */
  readonly isProven: boolean;
  /** Whether the deferred groups get their newest offsets. */
  readonly newestOffsets?: true;
}

/** Every scrape of a broker reads the znodes, so they stay small. */
const LINES_MAX = 20;
const LINE_CHARS_MAX = 1000;
const TOPICS_MAX = 10;

export function summarizeDifference(kind: string, topics: readonly string[]): RecordDifference {
  return { kind, count: topics.length, topics: topics.slice(0, TOPICS_MAX) };
}

/** When a standby that follows counts as lagging. During the first copy, that is when the follower has fallen silent. */
export function lagDeadlineOf({ cutMs, reportedMs, maxLagMs }: StandbyRecord): number {
  return (cutMs ?? reportedMs) + maxLagMs;
}

/** Where records may be, given the children of `paths.standbys`. */
export function standbyPaths(ids: readonly string[]): string[] {
  return [EARLIER_PATH, ...ids.map(paths.standby)];
}

/** Throws ERR_ZNODE. */
export function* readStandbyRecords(): Step<StandbyRecord[]> {
  yield [{ op: "sync", path: paths.brokers }];
  return yield* readStandbyRecordsWithoutSync();
}

export function* readStandbyRecordsWithoutSync(): Step<StandbyRecord[]> {
  const all = standbyPaths(yield* listChildren(paths.standbys));
  return znodesIn(all, yield* sendAll(all.map((path) => getData(path)))).map(({ record }) => record);
}

export function* readStandbyRecord(id: string): Step<StandbyRecord | undefined> {
  return (yield* findZnode(id))?.record;
}

/** Does nothing if there is a record with this ID. */
export function* createStandbyRecord(record: StandbyRecord): Step<void> {
  yield* createWithParents(paths.standby(record.id), encodeStandbyRecord(record));
}

/** After a conflicting write, `change` is called again. Returns the stored record, or undefined if there is none. */
export function* updateStandbyRecord(
  id: string,
  change: (stored: StandbyRecord) => StandbyRecord,
): Step<StandbyRecord | undefined> {
  for (;;) {
    const znode = yield* findZnode(id);
    if (znode === undefined) return undefined;
    const record = change(znode.record);
    const data = encodeStandbyRecord(record);
    if (znode.data.equals(data)) return record;
    const write = setData(znode.path, data, znode.version);
    if (expectCode(write, yield* sendOne(write), ZkCode.BAD_VERSION, ZkCode.NO_NODE).code === ZkCode.OK) return record;
  }
}

export function* removeStandbyRecord(id: string): Step<void> {
  const znode = yield* findZnode(id);
  if (znode !== undefined) expectCode(remove(znode.path), yield* sendOne(remove(znode.path)), ZkCode.NO_NODE);
}

interface Znode {
  readonly path: string;
  readonly data: Buffer;
  readonly version: number;
  readonly record: StandbyRecord;
}

function* findZnode(id: string): Step<Znode | undefined> {
  const all = standbyPaths([id]);
  return znodesIn(all, yield* sendAfterSync(all.map((path) => getData(path)))).find(({ record }) => record.id === id);
}

function znodesIn(all: readonly string[], replies: readonly ZkReply[]): Znode[] {
  return all.flatMap((path, index) => {
    const { data, stat } = expectCode(getData(path), must(replies[index], "reply"), ZkCode.NO_NODE);
    const record = decodeStandbyRecord(path, data);
    if (record === undefined) return [];
    return { path, data: must(data ?? undefined, "the data"), version: must(stat, "the stat").version, record };
  });
}

function encodeStandbyRecord(record: StandbyRecord): Buffer {
  const { cutMs, partialCut, waitingMs, takeOver } = record;
  return encodeJson({
    version: 1,
    state: record.state,
    source: record.source,
    backup: record.id,
    directory: record.directory ?? null,
    topics: record.topics ?? null,
    ...(!record.hasCut && { awaits_cut: true }),
    max_lag_ms: record.maxLagMs,
    reported: new Date(record.reportedMs).toISOString(),
    cut: cutMs === undefined ? null : new Date(cutMs).toISOString(),
    ...(partialCut && {
      partial_cut: { time: new Date(partialCut.timeMs).toISOString(), deferred_groups: partialCut.deferredGroups },
    }),
    ...(waitingMs !== undefined && { waiting_cut: new Date(waitingMs).toISOString() }),
    doubt: record.doubt?.slice(0, LINE_CHARS_MAX) ?? null,
    progress: record.progress ?? null,
    problems: shortened(record.problems),
    notices: shortened(record.notices),
    ...(record.differences.length > 0 && { differences: record.differences.map((one) => ({ ...one })) }),
    operators: record.operators,
    take_over:
      takeOver === undefined
        ? null
        : {
            offset_gap: takeOver.offsetGap,
            proven: takeOver.isProven,
            ...(takeOver.newestOffsets && { newest_offsets: true }),
          },
  });
}

function shortened(lines: readonly string[]): string[] {
  const more = `The follower's log has ${lines.length - LINES_MAX + 1} more.`;
  const shown = lines.length <= LINES_MAX ? lines : [...lines.slice(0, LINES_MAX - 1), more];
  return shown.map((line) => line.slice(0, LINE_CHARS_MAX));
}

/** Undefined without data. Throws ERR_ZNODE. */
export function decodeStandbyRecord(path: string, data: Buffer | null): StandbyRecord | undefined {
  if (data === null) return undefined;
  const json = decodeJson(path, data);
  // The record at EARLIER_PATH named no backup until the follower had changed the cluster.
  if (!json.has("backup")) return undefined;
  const state = STATES.find((one) => one === json.text("state"));
  if (state === undefined) throw json.bad("state", `one of ${STATES.join(", ")}`);
  const optionalText = (key: string): string | undefined => (json.has(key) ? json.text(key) : undefined);
  return {
    id: json.text("backup"),
    directory: optionalText("directory"),
    topics: json.has("topics") ? json.texts("topics") : undefined,
    state,
    source: json.text("source"),
    hasCut: json.value["awaits_cut"] !== true,
    maxLagMs: json.positiveLong("max_lag_ms"),
    reportedMs: json.time("reported"),
    cutMs: json.has("cut") ? json.time("cut") : undefined,
    ...(json.has("partial_cut") && { partialCut: decodePartialCut(json.object("partial_cut")) }),
    ...(json.has("waiting_cut") && { waitingMs: json.time("waiting_cut") }),
    doubt: optionalText("doubt"),
    progress: optionalText("progress"),
    problems: json.texts("problems"),
    notices: json.texts("notices"),
    differences: json.has("differences") ? json.objects("differences").map(decodeDifference) : [],
    operators: json.texts("operators"),
    takeOver: state === "following" ? undefined : decodeTakeOver(json.object("take_over")),
  };
}

function decodeDifference(json: ZnodeObject): RecordDifference {
  return { kind: json.text("kind"), count: json.positiveLong("count"), topics: json.texts("topics") };
}

function decodePartialCut(json: ZnodeObject): StandbyRecord["partialCut"] {
  return { timeMs: json.time("time"), deferredGroups: json.int("deferred_groups") };
}

function decodeTakeOver(json: ZnodeObject): StandbyRecord["takeOver"] {
  return {
    offsetGap: json.int("offset_gap"),
    isProven: json.value["proven"] === true,
    ...(json.value["newest_offsets"] === true && { newestOffsets: true }),
  };
}
