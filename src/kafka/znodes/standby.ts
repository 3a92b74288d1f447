import { must } from "../../lib/assert.ts";
import { decodeJson, encodeJson, type ZnodeObject } from "./json.ts";
import { paths } from "./paths.ts";
import {
  create,
  expectCode,
  getData,
  sendAfterSync,
  sendOne,
  setData,
  ZkCode,
  type Step,
  type ZkReply,
} from "./requests.ts";

const STATES = ["following", "taking-over", "taken-over"] as const;

/** One way in which the records of followed topics differ from the source's. */
export interface RecordDifference {
  /** A later release may know more kinds. */
  readonly kind: string;
  readonly count: number;
  /** The first `TOPICS_MAX` of them. */
  readonly topics: readonly string[];
}

/** What the follower and the take-over have reported about this cluster as a standby. Everyone may read it. */
export interface StandbyRecord {
  readonly state: (typeof STATES)[number];
  /** The source's cluster ID. */
  readonly source: string;
  /** The ID of the backup in the follower's directory. Undefined before the first cut. */
  readonly backup: string | undefined;
  readonly maxLagMs: number;
  /** A follower reports every few seconds, even during a long copy. */
  readonly reportedMs: number;
  /** The standby has all that the source had committed at this time. Undefined during the first copy. */
  readonly cutMs: number | undefined;
  /** A later cut, of which the standby has only some records, and how many groups stay at their offsets of `cutMs`. */
  readonly partialCut?: { readonly timeMs: number; readonly deferredGroups: number } | undefined;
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

/** Every scrape of a broker reads the znode, so it stays small. */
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

/** Undefined if the cluster has never been a standby. Throws ERR_ZNODE. */
export function* readStandbyRecord(): Step<StandbyRecord | undefined> {
  return decodeStandbyRecord((yield* readZnode()).data);
}

/** After a conflicting write, `change` is called again. Returns the stored record. */
export function* updateStandbyRecord(
  change: (stored: StandbyRecord | undefined) => StandbyRecord,
): Step<StandbyRecord> {
  for (;;) {
    const { data: stored, stat } = yield* readZnode();
    const record = change(decodeStandbyRecord(stored));
    const data = encodeStandbyRecord(record);
    if (stored?.equals(data) === true) return record;
    const write = stat === undefined ? create(paths.standby, data) : setData(paths.standby, data, stat.version);
    const { code } = expectCode(write, yield* sendOne(write), ZkCode.BAD_VERSION, ZkCode.NODE_EXISTS);
    if (code === ZkCode.OK) return record;
  }
}

function* readZnode(): Step<ZkReply> {
  const read = getData(paths.standby);
  const [reply] = yield* sendAfterSync([read]);
  return expectCode(read, must(reply, "reply"), ZkCode.NO_NODE);
}

function encodeStandbyRecord(record: StandbyRecord): Buffer {
  const { cutMs, partialCut, takeOver } = record;
  return encodeJson({
    version: 1,
    state: record.state,
    source: record.source,
    backup: record.backup ?? null,
    max_lag_ms: record.maxLagMs,
    reported: new Date(record.reportedMs).toISOString(),
    cut: cutMs === undefined ? null : new Date(cutMs).toISOString(),
    ...(partialCut && {
      partial_cut: { time: new Date(partialCut.timeMs).toISOString(), deferred_groups: partialCut.deferredGroups },
    }),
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
export function decodeStandbyRecord(data: Buffer | null): StandbyRecord | undefined {
  if (data === null) return undefined;
  const json = decodeJson(paths.standby, data);
  const state = STATES.find((one) => one === json.text("state"));
  if (state === undefined) throw json.bad("state", `one of ${STATES.join(", ")}`);
  const optionalText = (key: string): string | undefined => (json.has(key) ? json.text(key) : undefined);
  return {
    state,
    source: json.text("source"),
    backup: optionalText("backup"),
    maxLagMs: json.positiveLong("max_lag_ms"),
    reportedMs: json.time("reported"),
    cutMs: json.has("cut") ? json.time("cut") : undefined,
    ...(json.has("partial_cut") && { partialCut: decodePartialCut(json.object("partial_cut")) }),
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
