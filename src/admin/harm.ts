import { outcomeText } from "../kafka/client/admin/cluster-admin.ts";
import { mapGroups, type ListedGroup } from "../kafka/client/admin/group-admin.ts";
import { groupByLeader } from "../kafka/client/by-leader.ts";
import { partitionOffsets } from "../kafka/client/partition-offsets.ts";
import { segmentStarts } from "../kafka/client/segment-starts.ts";
import { isLowerLimit } from "../kafka/config/protection.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../kafka/protocol/topic-partition.ts";
import { must } from "../lib/assert.ts";
import { sumOf } from "../lib/collections/lists.ts";
import { ignoreOperational } from "../lib/error.ts";
import { counted, lineIf, sizeText, someOf } from "../lib/text/wording.ts";
import type { Admin } from "./admin.ts";
import type { ConfigEdit } from "./configs.ts";
import { groupPositions } from "./group-positions.ts";
import { readExtents, type PartitionExtent } from "./partition-extents.ts";
import { partitionName } from "./partitions.ts";
import { cutoffMs } from "./retention/forecast.ts";
import { settingsOf, type Configs } from "./retention/settings.ts";
import { brokerConfigs } from "./retention/survey.ts";
import { configValues, describeRetention } from "./retention/topic-configs.ts";

/** What a change of a topic would delete. */

export type TopicChange = { readonly topic: string } & (
  | { readonly kind: "delete" }
  /** `starts` are the new start offsets, by partition. */
  | { readonly kind: "trim"; readonly starts: ReadonlyMap<number, number> }
  | ({ readonly kind: "configs" } & ConfigEdit)
);

/** The figures are estimates, because offsets have gaps and records differ in size. */
export interface Harm {
  readonly topic: string;
  readonly records: number;
  /** In one replica. Null if the brokers do not tell this user. */
  readonly bytes: number | null;
  /**
   * The further records that are beyond a new retention limit, but stay until their whole segment is. Null if the brokers
   * do not list their segments: `records` then includes them.
   */
  readonly recordsLater: number | null;
  /** Compaction would remove only those of the records that have a later one with their key. */
  readonly isCompaction: boolean;
  /** The groups that have an offset in the topic, but have not read all of either kind. The furthest behind is first. */
  readonly unread: readonly { readonly group: string; readonly records: number }[];
  /** What could not be found out. */
  readonly unknown: readonly string[];
}

/** Which records go. If there are several limits, the strictest counts. */
interface Cut {
  readonly starts?: ReadonlyMap<number, number>;
  readonly isAll?: boolean;
  readonly isCompaction?: boolean;
  readonly beforeMs?: number | undefined;
  readonly keptBytes?: number | undefined;
}

interface Loss extends TopicPartition {
  readonly from: number;
  readonly to: number;
  /** The end of what goes at once. Undefined if it is not known. */
  readonly toNow: number | undefined;
  /** Of what goes at once, or else of all. */
  readonly bytes: number | null;
}

interface Position extends TopicPartition {
  readonly group: string;
  readonly offset: number;
}

const EXTENTS_TIMEOUT_MS = 3000;
const SEGMENTS_MAX = 100_000;

/** Returns a result for each change, in order. A topic that does not exist loses nothing. Changes nothing. */
export async function surveyHarm(admin: Admin, changes: readonly TopicChange[]): Promise<Harm[]> {
  if (changes.length === 0) return [];
  const existing = new Map((await admin.cluster.topics({ internal: true })).map((one) => [one.name, one.partitions]));
  const cuts = await cutsOf(admin, changes);
  const partitionsOf = changes.map(({ topic }, at) =>
    typeof cuts[at] === "object"
      ? (existing.get(topic) ?? []).map(({ index, leader }) => ({ topic, partition: index, leader }))
      : [],
  );
  const extentOf = await readExtents(admin.client, partitionsOf.flat(), EXTENTS_TIMEOUT_MS);
  const found: { topic: string; isCompaction: boolean; losses: Loss[]; unknown: string[] }[] = [];
  for (const [at, { topic }] of changes.entries()) {
    const cut = cuts[at];
    if (typeof cut !== "object") {
      const unknown = cut === undefined || !existing.has(topic) ? [] : [cut];
      found.push({ topic, isCompaction: false, losses: [], unknown });
      continue;
    }
    const partitions = must(partitionsOf[at], "the topic's partitions").filter(
      ({ partition }) => cut.starts?.has(partition) !== false,
    );
    const led = partitions.filter((one) => extentOf(one).endOffset !== null);
    const firstKept = await firstOffsetsFrom(admin, led, cut.beforeMs);
    const segments = await segmentsOf(admin, deletesSegments(cut) ? led : []);
    const losses = partitions.map((one) =>
      lossIn(one, extentOf(one), cut, firstKept.get(one.partition), segments.get(one.partition)),
    );
    const silent = partitions.filter((_, index) => losses[index] === undefined).map(partitionName);
    found.push({
      topic,
      isCompaction: cut.isCompaction === true,
      losses: losses.filter((loss) => loss !== undefined).filter(({ from, to }) => to > from),
      unknown: lineIf(silent.length > 0, `the offsets or sizes of ${someOf(silent)} can't be read`),
    });
  }
  const hasLosses = found.some(({ losses }) => losses.length > 0);
  const { positions, isComplete } = hasLosses ? await readPositions(admin) : { positions: [], isComplete: true };
  const byPartition = Map.groupBy(positions, partitionName);
  return found.map(({ topic, isCompaction, losses, unknown }) => ({
    topic,
    records: sumOf(losses, ({ from, to, toNow = to }) => toNow - from),
    recordsLater: losses.some(({ toNow }) => toNow === undefined)
      ? null
      : sumOf(losses, ({ to, toNow = to }) => to - toNow),
    bytes: losses.some(({ bytes }) => bytes === null) ? null : sumOf(losses, ({ bytes }) => bytes ?? 0),
    isCompaction,
    unread: unreadOf(losses, byPartition),
    unknown: [...unknown, ...lineIf(!isComplete && losses.length > 0, "the offsets of some groups can't be read")],
  }));
}

/** What is unknown may be harmful. */
export function isHarmful({ records, recordsLater, unknown }: Harm): boolean {
  return records > 0 || recordsLater !== 0 || unknown.length > 0;
}

/** Whole sentences, or none if the change deletes nothing. */
export function harmLines({ topic, records, recordsLater, bytes, isCompaction, unread, unknown }: Harm): string[] {
  const amount = `${counted(records, "record")}${bytes === null ? "" : ` (${sizeText(bytes)})`}`;
  const loss = isCompaction
    ? `This lets compaction delete up to ${amount} of topic ${topic}, and keep only the latest for each key.`
    : `This deletes ${recordsLater === null ? "up to" : "about"} ${amount} of topic ${topic}.`;
  const later = recordsLater ?? 0;
  const groups = unread.map((one) => `${one.group} (${counted(one.records, "record")})`);
  return [
    ...lineIf(records > 0, loss),
    ...lineIf(records === 0 && later > 0, `This deletes no record of topic ${topic} yet.`),
    ...lineIf(
      later > 0,
      `It deletes about ${counted(later, "record")} later, once a whole segment is beyond the limit.`,
    ),
    ...lineIf(groups.length > 0, `These groups have not read them all: ${someOf(groups)}.`),
    ...unknown.map((reason) => `What topic ${topic} loses is not fully known, because ${reason}.`),
  ];
}

/** For each change: undefined if it deletes nothing, and a text if that can't be found out. */
async function cutsOf(admin: Admin, changes: readonly TopicChange[]): Promise<(Cut | string | undefined)[]> {
  const edits = changes.filter((change) => change.kind === "configs").filter(touchesRetention);
  const results = await describeRetention(
    admin.cluster,
    edits.map(({ topic }) => ({ name: topic })),
  );
  const described = new Map(results.map((result) => [result.resource.name, result]));
  const needsDefaults = edits.some(({ unset }) => unset.length > 0);
  const brokers = needsDefaults ? [...(await brokerConfigs(admin)).values()] : [];
  return changes.map((change) => {
    if (change.kind === "delete") return { isAll: true };
    if (change.kind === "trim") return { starts: change.starts };
    if (!touchesRetention(change)) return undefined;
    const result = must(described.get(change.topic), "the topic's configs");
    if (result.code !== ErrorCode.NONE) return `its configs can't be read: ${outcomeText(result)}`;
    if (brokers.length === 0 && change.unset.some(isRetentionKey)) return "the brokers' defaults can't be read";
    return cutOfConfigs(configValues(result.entries), change, brokers, admin.client.host.clock.wallMs());
  });
}

function isRetentionKey(key: string): boolean {
  return ["cleanup.policy", "retention.ms", "retention.bytes", "min.compaction.lag.ms"].includes(key);
}

function touchesRetention({ set, unset }: ConfigEdit): boolean {
  return [...set.keys(), ...unset].some(isRetentionKey);
}

function cutOfConfigs(
  effective: Configs,
  edit: ConfigEdit,
  brokers: readonly Configs[],
  nowMs: number,
): Cut | undefined {
  const kept = Object.entries(effective).filter(([key]) => !edit.unset.includes(key));
  const before = settingsOf(effective, brokers);
  const after = settingsOf(Object.fromEntries([...kept, ...edit.set]), brokers);
  const beforeMs = isLowerLimit(after.retentionMs, before.retentionMs) ? cutoffMs(after, nowMs) : undefined;
  const keptBytes = isLowerLimit(after.retentionBytes, before.retentionBytes) ? after.retentionBytes : undefined;
  const compactsMore =
    after.cleanupPolicy.includes("compact") &&
    (!before.cleanupPolicy.includes("compact") || after.minCompactionLagMs < before.minCompactionLagMs);
  if (beforeMs !== undefined || keptBytes !== undefined) return { beforeMs, keptBytes, isAll: compactsMore };
  return compactsMore ? { isAll: true, isCompaction: true } : undefined;
}

/** By partition. The offset is Infinity if every record is older. */
async function firstOffsetsFrom(
  { client }: Admin,
  partitions: readonly TopicPartition[],
  timeMs: number | undefined,
): Promise<Map<number, number>> {
  if (timeMs === undefined) return new Map();
  const queries = partitions.map(({ topic, partition }) => ({ topic, partition, at: timeMs }));
  const results = (await partitionOffsets(client, queries).catch(ignoreOperational)) ?? [];
  const answered = results.filter(({ code }) => code === ErrorCode.NONE);
  return new Map(answered.map(({ partition, offset }) => [partition, offset < 0 ? Infinity : offset]));
}

/** Retention deletes only whole segments. */
function deletesSegments({ beforeMs, keptBytes, isAll }: Cut): boolean {
  return isAll !== true && (beforeMs !== undefined || keptBytes !== undefined);
}

/** By partition: the offsets at which retention can cut the log, highest first. */
async function segmentsOf(
  { client }: Admin,
  partitions: readonly TopicPartition[],
): Promise<Map<number, readonly number[]>> {
  const listed = await Promise.all(
    groupByLeader(client, partitions).map((group) =>
      segmentStarts(client, group, SEGMENTS_MAX, { timeoutMs: EXTENTS_TIMEOUT_MS }).catch(ignoreOperational),
    ),
  );
  const whole = listed
    .flatMap((results) => results ?? [])
    .filter(({ code, offsets }) => code === ErrorCode.NONE && offsets.length < SEGMENTS_MAX);
  return new Map(whole.map(({ partition, offsets }) => [partition, offsets]));
}

/** Undefined if a figure is missing. */
function lossIn(
  { topic, partition }: TopicPartition,
  { startOffset: from, endOffset: end, sizeBytes }: PartitionExtent,
  cut: Cut,
  firstKept: number | undefined,
  segments: readonly number[] | undefined,
): Loss | undefined {
  if (from === null || end === null) return undefined;
  if (cut.beforeMs !== undefined && firstKept === undefined) return undefined;
  let to = cut.isAll === true ? end : Math.max(from, firstKept ?? 0, cut.starts?.get(partition) ?? 0);
  if (cut.keptBytes !== undefined) {
    if (sizeBytes === null) return undefined;
    if (sizeBytes > cut.keptBytes) to = Math.max(to, end - Math.floor(((end - from) * cut.keptBytes) / sizeBytes));
  }
  to = Math.min(to, end);
  const isExact = !deletesSegments(cut) || to === end;
  const toNow = isExact ? to : segments && Math.max(from, segments.find((start) => start <= to) ?? from);
  const bytes = sizeBytes === null ? null : Math.round((sizeBytes * ((toNow ?? to) - from)) / Math.max(1, end - from));
  return { topic, partition, from, to, toNow, bytes };
}

async function readPositions(admin: Admin): Promise<{ positions: Position[]; isComplete: boolean }> {
  const groups = await admin.groups.list().catch(ignoreOperational);
  const read = await mapGroups(groups ?? [], (group) => positionsOf(admin, group).catch(ignoreOperational));
  return {
    positions: read.flatMap((positions) => positions ?? []).filter(({ offset }) => offset >= 0),
    isComplete: groups !== undefined && !read.includes(undefined),
  };
}

async function positionsOf(admin: Admin, { groupId: group, type }: ListedGroup): Promise<Position[]> {
  const positions = await groupPositions(admin, group, type === "share" ? "share" : "consumer").read();
  return positions.map((one) => ({ ...one, group, offset: Number(one.offset) }));
}

function unreadOf(losses: readonly Loss[], positions: ReadonlyMap<string, readonly Position[]>): Harm["unread"] {
  const unread = new Map<string, number>();
  for (const loss of losses)
    for (const { group, offset } of positions.get(partitionName(loss)) ?? [])
      if (offset < loss.to) unread.set(group, (unread.get(group) ?? 0) + loss.to - Math.max(offset, loss.from));
  return Array.from(unread, ([group, records]) => ({ group, records })).toSorted((a, b) => b.records - a.records);
}
