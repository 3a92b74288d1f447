import { createHash } from "node:crypto";
import { posix } from "node:path";
import { StringDecoder } from "node:string_decoder";
import * as z from "zod/mini";
import { $ZodError } from "zod/v4/core";
import type { Disk } from "../../../host/disk.ts";
import { replaceFile } from "../../../host/durable-file.ts";
import {
  namesOf,
  OPERATION_CODES,
  PATTERN_TYPE_CODES,
  PERMISSION_CODES,
  RESOURCE_TYPE_CODES,
} from "../../../kafka/protocol/acls.ts";
import { QUOTA_KEYS } from "../../../kafka/protocol/quotas.ts";
import { scramMechanisms } from "../../../kafka/security/sasl/mechanism.ts";
import { errorCode, ignoreCodes, ignoreOperational, OperationalError } from "../../../lib/error.ts";
import { decodeLeniently } from "../../../lib/text/text-file.ts";
import { upgradeManifest, upgradeMetadataVersion } from "./upgrade.ts";

/** The JSON files of a backup, and the names of its record files. docs/internals/backup.md describes the format. */

export const MANIFEST = "backup.json";
export const MANIFEST_COPY = "backup.copy.json";
export const USERS = "users.json";
/** The directory of the earlier versions of the metadata. */
export const VERSIONS = "metadata";
/** Stands for the cluster's id in the directory of a backup run. */
export const CLUSTER_PLACEHOLDER = "{cluster}";

const FORMAT = "odradek-backup";
/** Files of the versions from 1 on are upgraded when they are read. */
const FORMAT_VERSION = 5;
/** The longest string that V8 holds. A file is written and read as one string, so this limits both. */
const JSON_CHARS_MAX = 2 ** 29 - 24;
const JSON_BYTES_MAX = 3 * JSON_CHARS_MAX;
const TRAILER = "}\n";
/** Leaves room for the copy's number in a file name of 255 bytes. */
const NAME_LENGTH_MAX = 200;

const count = z.int().check(z.minimum(0));
const settings = z.record(z.string(), z.string());
const entityName = z.exactOptional(z.nullable(z.string()));

const recordFile = z.object({
  offset: count,
  bytes: count,
  records: count,
  crc32c: count,
  /** For how long the source has had none of the file's records, as pruning counts time. */
  goneForMs: z.optional(count),
  /** Keeps the files of a partition's snapshots apart. */
  generation: z.optional(count),
});

/** The source's offset behind a record, and the number of records that were copied before that offset. */
const boundary = z.object({ offset: count, position: count });

/** A number of offsets, and the first and last of them. */
const offsetSpan = z.object({ offsets: count, first: count, last: count });

const snapshot = z.object({
  files: z.array(recordFile),
  end: boundary,
  /** The records for which compaction had removed others lie before this offset. */
  sourceEnd: count,
  /** As pruning counts time. */
  ageMs: z.optional(count),
  /** When the run began that took it. Missing if it is unknown. */
  takenMs: z.optional(count),
  /** Whether there is proof for each record that it leaves out. */
  proven: z.boolean(),
  /** It leaves out the held values too, whose tombstones were probably missed. So it serves only restores. */
  withoutHeld: z.optional(z.literal(true)),
});

const partitionCopy = z.object({
  /** The source's offset at which the next run goes on. */
  next: count,
  /** The end that the source's consumers saw, unless it is behind the last record. A gap reaches from there to `next`. */
  visibleEnd: z.optional(count),
  /** How many of the offsets before `next` the source has skipped in gaps. */
  gapOffsets: z.optional(count),
  /** Whether the last run reached the end that the partition had when that run began. */
  complete: z.boolean(),
  files: z.array(recordFile),
  last: z.optional(z.object({ offset: count, bytes: count })),
  /** When a run last found that the partition continues this copy, rounded down, and under which leader. */
  compared: z.optional(z.object({ leaderEpoch: count, atMs: count })),
  /** Why the last run did not reach the end, unless it was interrupted. */
  reason: z.optional(z.string()),
  /** While the copy is incomplete: when the last run that completed it began. */
  completedMs: z.optional(count),
  /** The offsets that were deleted before a run copied them. */
  missed: z.optional(offsetSpan),
  /** When a run last added to them, unless the operator has released the topic since. */
  missedMs: z.optional(count),
  /** The values that the source lacked at the last snapshot, although nothing had replaced them. */
  lost: z.optional(offsetSpan),
  /** The values of `next` at which that loss was found, and at which it is checked again. */
  lossCheck: z.optional(z.object({ foundAt: count, dueAt: count })),
  /** What was `lost` when the operator released it. The next snapshot leaves it out. */
  released: z.optional(offsetSpan),
  /** From this offset on, `sourceStart` does not prove that records were deleted on purpose. */
  heldFrom: z.optional(count),
  /** Whether a run has copied a transactional record. */
  hasTransactions: z.optional(z.boolean()),
  /** No transactional record lies at this offset or beyond. Missing if the copy neither has nor lacks any. */
  transactionsEnd: z.optional(count),
  /** Only in a standby's cut: delayed groups still need the records from here on, which the source has deleted. */
  neededFrom: z.optional(count),
  /** Whether a run has passed a transaction's marker before it had copied such a record. */
  hasMarkers: z.optional(z.boolean()),
  mayLackTombstones: z.optional(z.boolean()),
  /** Whether a run has since looked for the keys that those tombstones deleted. */
  deletionsChecked: z.optional(z.literal(true)),
  /** Whether the run that retired the copy found its last record gone. */
  wasTruncated: z.optional(z.boolean()),
  /** The source's log start offset at the last run that could read it. Missing if it is unknown. */
  sourceStart: z.optional(count),
  /** How many records pruning has removed. They came before those in `files`. */
  prunedRecords: z.optional(count),
  /** Oldest first. */
  snapshots: z.optional(z.array(snapshot)),
  /** The end of the snapshot that `files` begin with. The records before it have moved up to later positions. */
  compactedEnd: z.optional(boundary),
  /** By how much the last snapshot was larger than the source's log. Another one would not save that. */
  surplusBytes: z.optional(count),
});

export interface StoredGroup {
  group: string;
  /** Set for a share group. Its offsets are start offsets, and have no metadata. */
  share?: true | undefined;
}

export interface GroupOffset extends StoredGroup {
  partition: number;
  offset: number;
  metadata: string;
  /** A later offset of the group. The backup may lack what the group wrote before it committed that one. */
  newer?: number | undefined;
}

/** There may be millions, and `z.object` would copy each. */
const groupOffset = z.custom<GroupOffset>((value: unknown) => {
  const { group, partition, offset, metadata, newer = 0, share = true } = (value ?? {}) as Record<string, unknown>;
  return (
    typeof group === "string" &&
    share === true &&
    typeof metadata === "string" &&
    [partition, offset, newer].every((one) => Number.isSafeInteger(one) && Number(one) >= 0)
  );
});

const groupConfig = z.object({ group: z.string(), configs: settings });

/** For each kind of metadata that a run failed to read, the problem that says why. */
const unread = z.object({
  acls: z.optional(z.string()),
  users: z.optional(z.string()),
  quotas: z.optional(z.string()),
  groupConfigs: z.optional(z.string()),
});

export const UNREAD_KINDS = z.keyof(unread).options;

/** What a run with these `topics`, or with all, could not read. It stays until a run has covered them again. */
const report = z.object({
  topics: z.nullable(z.array(z.string())),
  problems: z.array(z.string()),
  warnings: z.array(z.string()),
  unread,
});

const topicCopy = z.object({
  number: count,
  name: z.string().check(z.regex(/^[\w.-]{1,249}$/)),
  topicId: z.nullable(z.string()),
  /** When the last run that found the topic began. */
  seenMs: count,
  /** When a run found that the topic was deleted, recreated or truncated. */
  retiredMs: z.optional(count),
  /** When pruning removed all files of this retired copy. The entry stays, because copies are found by their number. */
  prunedMs: z.optional(count),
  /** Whether any run has found the topic compacted. */
  wasCompacted: z.optional(z.boolean()),
  /** Whether the copy is pruned although its topic was truncated, or its policy has changed. */
  released: z.optional(z.boolean()),
  replicationFactor: count,
  configs: settings,
  /** Some of the values that the topic had from its brokers. */
  inherited: settings,
  partitions: z.array(partitionCopy),
  groups: z.array(groupOffset),
  /** The offsets under /consumers. Missing if there are none. */
  zookeeperGroups: z.optional(
    z.array(
      z.object({
        group: z.string().check(z.regex(/^[^/]+$/)),
        partition: count,
        offset: count,
        /** As in `groups`, but only in a standby's cut. */
        newer: z.optional(count),
      }),
    ),
  ),
});

const cutPartition = z.extend(z.pick(partitionCopy, { next: true, visibleEnd: true, last: true, sourceStart: true }), {
  /** Behind the last record. */
  position: count,
  /** The last file, as long as it was then. */
  file: z.optional(recordFile),
});

const storedCut = z.object({
  startedMs: count,
  /** For how long pruning has left out topics to keep the cut, as it counts time. */
  sparedForMs: z.optional(count),
  problems: z.array(z.string()),
  /** How many copies of topics the backup had. */
  copies: count,
  /** The copies that were current. */
  topics: z.array(
    z.extend(z.pick(topicCopy, { number: true, groups: true, zookeeperGroups: true }), {
      partitions: z.array(cutPartition),
    }),
  ),
});

export const aclSchema = z.object({
  resourceType: z.enum(namesOf(RESOURCE_TYPE_CODES)),
  name: z.string(),
  patternType: z.enum(namesOf(PATTERN_TYPE_CODES)),
  principal: z.string(),
  host: z.string(),
  operation: z.enum(namesOf(OPERATION_CODES)),
  permission: z.enum(namesOf(PERMISSION_CODES)),
});

/** When the last run that could read each kind began. A kind is missing if no run could, or the cluster has it disabled. */
const readTimes = z.partialRecord(z.enum(["acls", "users", "passwords", "quotas", "groupConfigs"]), count);

const manifestSchema = z.object({
  /** It becomes a part of paths. */
  id: z.string().check(z.regex(/^\w+$/)),
  clusterId: z.nullable(z.string()),
  /** The names and patterns of `standby follow --topic`. Every run sees only these topics. */
  selection: z.optional(z.array(z.string())),
  startedMs: count,
  /** When the last complete run began. Missing if it is unknown, or there was none. */
  completeMs: z.optional(count),
  /** What the runs failed to read, other than records. */
  reports: z.array(report),
  /** When each version of the metadata was first seen, oldest first. */
  versions: z.array(count),
  readMs: readTimes,
  /** The files with the offsets of earlier runs, in the order in which they were begun. */
  history: z.optional(z.array(recordFile)),
  /** When a run last overwrote the newest version instead of keeping it. A remote copy may still list that version. */
  overwrittenMs: z.optional(count),
  /** A standby has dropped the versions before this one. */
  prunedVersionsMs: z.optional(count),
  /** The wrong times that some `versions` had at first. A remote copy may still list one of them. */
  misdatedVersions: z.optional(z.array(count)),
  /**
   * Whether the current copies are known to end between transactions, and otherwise why not. Missing if it is even unknown
   * whether they have any.
   */
  transactions: z.optional(z.object({ whole: z.boolean(), reason: z.optional(z.string()) })),
  /** Only in a standby's cut: the end of each partition of the source's `__consumer_offsets`. */
  offsetsTopicEnds: z.optional(z.array(count)),
  /** Only in a move's cut: the Kafka Streams topics of its groups that are outside the selection. */
  streamsTopicsLeft: z.optional(z.array(z.string())),
  /** Only in a standby's cut: what shows that the source has not been started from older disks. */
  rollbackCheck: z.optional(
    z.object({
      witnesses: z.array(z.string()),
      /** By the path of a znode: how often its children have changed, and the zxid of the last change. */
      counters: z.record(z.string(), z.object({ count: z.int(), zxid: count })),
      /** When the last run began that could not rule it out. */
      doubtedMs: z.optional(count),
      /** No run has read all of the source since, so more may turn out to be missing. */
      isPending: z.boolean(),
    }),
  ),
  /** Where the last run with whole transactions ended. */
  wholeCut: z.optional(storedCut),
  topics: z.array(topicCopy),
  users: z.array(z.object({ name: z.string(), copied: z.boolean() })),
  acls: z.array(aclSchema),
  quotas: z.array(
    z.object({
      entity: z.object({ user: entityName, clientId: entityName, ip: entityName }),
      values: z.partialRecord(z.enum(QUOTA_KEYS), z.number()),
    }),
  ),
  groupConfigs: z.array(groupConfig),
  /** The dynamic configs for all brokers. Missing if no run has read them. */
  clusterDefaults: z.optional(z.object({ configs: settings, readMs: count })),
  /** A broker has `log.cleaner.enable=false`, so it keeps every value of a compacted topic. */
  cleanerDisabled: z.optional(z.literal(true)),
  /** What the source's brokers have measured. Only Odradek's do, and tell only a super user. */
  fastestRate: z.optional(z.object({ offsets: count, intervalMs: count, sinceMs: z.optional(count) })),
  /** The dynamic configs of single brokers, by ID, without passwords. */
  brokerConfigs: z.optional(z.record(z.string(), settings)),
});

const usersSchema = z.array(
  z.object({ name: z.string(), credentials: z.partialRecord(z.enum(scramMechanisms), z.string()) }),
);

const versionSchema = z.extend(z.pick(manifestSchema, { users: true, acls: true, quotas: true }), {
  /** When the last run that saw this version began. */
  lastMs: count,
  readMs: readTimes,
  /** Those of all `reports`. */
  problems: z.array(z.string()),
  unread,
  topics: z.array(
    z.extend(
      z.omit(topicCopy, {
        retiredMs: true,
        prunedMs: true,
        wasCompacted: true,
        released: true,
        groups: true,
        zookeeperGroups: true,
      }),
      {
        partitions: count,
      },
    ),
  ),
  credentials: usersSchema,
  groupConfigs: manifestSchema.shape.groupConfigs,
  clusterDefaults: manifestSchema.shape.clusterDefaults,
});

/** The last run that has found nothing new since a manifest was written. */
const idleRunSchema = z.extend(z.pick(manifestSchema, { startedMs: true, offsetsTopicEnds: true }), {
  /** The manifest to which it applies. Any other has been written since. */
  manifest: z.pick(manifestSchema, { id: true, startedMs: true }),
});

const envelope = z.object({ format: z.literal(FORMAT), version: z.int(), sha256: z.unknown(), content: z.unknown() });

export type RecordFile = z.infer<typeof recordFile>;
export type OffsetSpan = z.infer<typeof offsetSpan>;
export type Snapshot = z.infer<typeof snapshot>;
export type PartitionCopy = z.infer<typeof partitionCopy>;
export type TopicCopy = z.infer<typeof topicCopy>;
export type CutPartition = z.infer<typeof cutPartition>;
export type StoredCut = z.infer<typeof storedCut>;
export type GroupConfig = z.infer<typeof groupConfig>;
export type Manifest = z.infer<typeof manifestSchema>;
export type IdleRun = z.infer<typeof idleRunSchema>;
export type MetadataVersion = z.infer<typeof versionSchema>;
type Report = z.infer<typeof report>;
export type Unread = z.infer<typeof unread>;
export type UserCredentials = z.infer<typeof usersSchema>[number];

/** A file of a backup that is missing or does not have the content that was written. */
export class DamagedFile extends OperationalError {
  readonly file: string;
  readonly problem: string;

  constructor(file: string, problem: string) {
    super("ERR_BACKUP_DAMAGED", `${file}: ${problem}`);
    this.file = file;
    this.problem = problem;
  }
}

/** A `catch` handler for a file that the caller can do without. */
export function ignoreDamage(error: unknown): undefined {
  if (!(error instanceof DamagedFile)) throw error;
}

export function versionFileName(sinceMs: number): string {
  return `${sinceMs}.json`;
}

export function partitionDirectory(root: string, { number, name }: TopicCopy, partition: number): string {
  // The number keeps apart the copies of one topic, and names that differ only by case.
  return `${root}/topics/${number}-${name.slice(0, NAME_LENGTH_MAX).replace(/\.$/, "_")}/${partition}`;
}

/** The number of the copy that this file belongs to, if any. */
export function copyNumberOf(root: string, path: string): number | undefined {
  const number = /^\/topics\/(\d+)-/.exec(path.slice(root.length))?.[1];
  return number === undefined ? undefined : Number(number);
}

export function recordFilePath(
  directory: string,
  { offset, generation }: Pick<RecordFile, "offset" | "generation">,
): string {
  const suffix = generation === undefined ? "" : `.${generation}`;
  return `${directory}/${String(offset).padStart(20, "0")}${suffix}.log`;
}

export function isRecordFileName(name: string): boolean {
  return /^\d{20}(\.\d+)?\.log$/.test(name);
}

/** Undefined if the directory has no manifest. Throws a DamagedFile, or ERR_BACKUP for a newer format. */
export async function readManifest(disk: Disk, root: string): Promise<Manifest | undefined> {
  const hasCopy = (await disk.stat(`${root}/${MANIFEST_COPY}`)) !== undefined;
  try {
    const manifest = await findManifestFile(disk, `${root}/${MANIFEST}`);
    if (manifest === undefined && hasCopy) throw new DamagedFile(`${root}/${MANIFEST}`, "the file is missing");
    return manifest;
  } catch (error) {
    if (!(error instanceof DamagedFile) || !hasCopy) throw error;
    throw new DamagedFile(error.file, `${error.problem}. Replace it with a copy of ${MANIFEST_COPY}`);
  }
}

/** Like `readManifest`, but throws ERR_BACKUP if there is none. */
export async function requireManifest(disk: Disk, root: string): Promise<Manifest> {
  const manifest = await readManifest(disk, root);
  if (manifest !== undefined) return manifest;
  const advice = root.includes(CLUSTER_PLACEHOLDER)
    ? `Only a backup run replaces ${CLUSTER_PLACEHOLDER}, so name one of the folders ${root.replaceAll(CLUSTER_PLACEHOLDER, "*")}`
    : "Check the path";
  throw new OperationalError("ERR_BACKUP", `${root} is not a backup: it has no ${MANIFEST}. ${advice}`);
}

/** Throws a DamagedFile if the manifest names a copied user and the file is missing. */
export async function readCredentials(disk: Disk, root: string, { users }: Manifest): Promise<UserCredentials[]> {
  if (!users.some(({ copied }) => copied)) return [];
  return requireJson(disk, `${root}/${USERS}`, usersSchema);
}

/** Throws a DamagedFile. */
export function readVersionFile(disk: Disk, root: string, sinceMs: number): Promise<MetadataVersion> {
  return requireJson(disk, `${root}/${VERSIONS}/${versionFileName(sinceMs)}`, versionSchema, upgradeMetadataVersion);
}

/** Throws a DamagedFile. */
export function readManifestFile(disk: Disk, path: string): Promise<Manifest> {
  return requireJson(disk, path, manifestSchema, manifestUpgrade(disk, path));
}

function manifestUpgrade(disk: Disk, path: string): Upgrade {
  const listVersionFiles = async (): Promise<string[]> => {
    const files = await disk.readDirectory(`${posix.dirname(path)}/${VERSIONS}`).catch(ignoreCodes("ENOENT"));
    return files?.map(({ name }) => name) ?? [];
  };
  return (content) => upgradeManifest(content, listVersionFiles);
}

/** The manifest as of its last run, even if that was idle. Undefined if there is no such file. Throws a DamagedFile. */
export async function findManifestFile(disk: Disk, path: string): Promise<Manifest | undefined> {
  // In this order, the time never goes back while a follower runs. Without that file, the manifest is only older.
  const idle = await readJson(disk, idleRunFileOf(path), idleRunSchema).catch(ignoreOperational);
  const manifest = await readJson(disk, path, manifestSchema, manifestUpgrade(disk, path));
  if (manifest !== undefined && idle?.manifest.id === manifest.id && idle.manifest.startedMs === manifest.startedMs)
    advanceTo(idle, manifest);
  return manifest;
}

export function idleRunFileOf(manifestFile: string): string {
  return manifestFile.replace(/(\.json)?$/, ".idle.json");
}

/** What the runs failed to read, other than records. */
export function problemsOf({ reports }: Manifest): string[] {
  return [...new Set(reports.flatMap(({ problems }) => problems))];
}

/** The manifest with the `problems` of another run in place of its own. */
export function withProblems(manifest: Manifest, problems: readonly string[]): Manifest {
  const reports = manifest.reports.map((one): Report => ({ ...one, problems: [] }));
  if (problems.length > 0) reports.push({ topics: null, problems: [...problems], warnings: [], unread: {} });
  return { ...manifest, reports };
}

/** Changes the manifest as a run does that finds nothing new. */
export function advanceTo({ startedMs, offsetsTopicEnds }: IdleRun, manifest: Manifest): void {
  const { startedMs: earlierMs, readMs, clusterDefaults } = manifest;
  const renewed = (ms: number): number => (ms === earlierMs ? startedMs : ms);
  const wasComplete = manifest.completeMs === earlierMs && problemsOf(manifest).length === 0;
  const agedMs = wasComplete ? startedMs - earlierMs : 0;
  manifest.startedMs = startedMs;
  manifest.completeMs &&= renewed(manifest.completeMs);
  manifest.offsetsTopicEnds = offsetsTopicEnds;
  manifest.readMs = Object.fromEntries(Object.entries(readMs).map(([kind, ms]) => [kind, renewed(ms)]));
  if (clusterDefaults !== undefined) clusterDefaults.readMs = renewed(clusterDefaults.readMs);
  for (const topic of manifest.topics) {
    topic.seenMs = renewed(topic.seenMs);
    for (const { files, snapshots = [] } of topic.partitions) {
      for (const file of files) if (file.goneForMs !== undefined) file.goneForMs += agedMs;
      // The age of a snapshot that cannot expire stays at 0.
      for (const one of snapshots) one.ageMs &&= one.ageMs + agedMs;
    }
  }
}

/** The bytes of any of a backup's JSON files, if its checksum matches. Throws a DamagedFile. */
export async function readVerifiedJson(disk: Disk, path: string): Promise<Buffer> {
  await requireJson(disk, path, z.unknown());
  return disk.readFile(path, JSON_BYTES_MAX);
}

/** Gives the content of a file in an earlier format version the shape of the newest. */
type Upgrade = (content: unknown) => unknown;

async function requireJson<T>(disk: Disk, path: string, schema: z.ZodMiniType<T>, upgrade?: Upgrade): Promise<T> {
  const found = await readJson(disk, path, schema, upgrade);
  if (found === undefined) throw new DamagedFile(path, "the file is missing");
  return found;
}

type JsonContent = Manifest | MetadataVersion | IdleRun | readonly UserCredentials[];

function fileOf(content: JsonContent): [name: string, schema: z.ZodMiniType] {
  if ("id" in content) return [MANIFEST, manifestSchema];
  if ("manifest" in content) return [idleRunFileOf(MANIFEST), idleRunSchema];
  return "lastMs" in content ? [VERSIONS, versionSchema] : [USERS, usersSchema];
}

/** Throws ERR_BACKUP rather than encode what `readJson` would refuse. */
export function encodeJson(content: JsonContent): Buffer {
  const [name, schema] = fileOf(content);
  const refusal = (why: string): Error =>
    new OperationalError("ERR_BACKUP", `${name} is left as it was, because ${why}`);
  const issue = schema.safeParse(content).error?.issues[0];
  if (issue !== undefined) throw refusal(`it cannot hold the cluster's value for ${issue.path.join(".")}`);
  let encoded: Buffer;
  try {
    encoded = Buffer.from(header(sha256("")) + JSON.stringify(content) + TRAILER);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw refusal("it would exceed 512 MiB. Back up into a new directory, or into several with --topic");
  }
  encoded.write(header(contentChecksum(encoded)));
  return encoded;
}

export function writeJson(disk: Disk, root: string, name: string, encoded: Buffer): Promise<void> {
  return replaceFile(disk, root, name, [encoded], "private");
}

async function readJson<T>(
  disk: Disk,
  path: string,
  schema: z.ZodMiniType<T>,
  upgrade: Upgrade = (content) => content,
): Promise<T | undefined> {
  let json: unknown;
  let bytes: Buffer;
  try {
    bytes = await disk.readFile(path, JSON_BYTES_MAX);
    json = JSON.parse(textOf(bytes));
  } catch (error) {
    if (errorCode(error) === "ENOENT") return undefined;
    if (error instanceof RangeError) throw new DamagedFile(path, "the file is longer than odradek backup writes any");
    throw error instanceof SyntaxError ? new DamagedFile(path, "the file is not valid JSON") : error;
  }
  const { data: sealed } = envelope.safeParse(json);
  if (sealed === undefined) throw new DamagedFile(path, "the file was not written by odradek backup");
  if (sealed.version < 1 || sealed.version > FORMAT_VERSION)
    throw new OperationalError(
      "ERR_BACKUP",
      `${path} has format version ${sealed.version}, and this program reads up to ${FORMAT_VERSION}. Use a newer Odradek`,
    );
  // The second form accepts a file that an editor has reformatted.
  if (sealed.sha256 !== contentChecksum(bytes) && sealed.sha256 !== sha256(JSON.stringify(sealed.content ?? null)))
    throw new DamagedFile(path, "the checksum does not match");
  try {
    return schema.parse(sealed.version === FORMAT_VERSION ? sealed.content : await upgrade(sealed.content));
  } catch (error) {
    if (!(error instanceof $ZodError)) throw error;
    throw new DamagedFile(path, `invalid value at ${error.issues[0]?.path.join(".")}`);
  }
}

/** Node decodes no more bytes at once than a string has characters, even if they make fewer. */
function textOf(bytes: Buffer): string {
  if (bytes.length <= JSON_CHARS_MAX) return decodeLeniently(bytes);
  const decoder = new StringDecoder();
  let text = "";
  for (let at = 0; at < bytes.length;) text += decoder.write(bytes.subarray(at, (at += JSON_CHARS_MAX / 2)));
  return text;
}

function header(checksum: string): string {
  return `{"format":"${FORMAT}","version":${FORMAT_VERSION},"sha256":"${checksum}","content":`;
}

function contentChecksum(file: Buffer): string {
  return sha256(file.subarray(header(sha256("")).length, -TRAILER.length));
}

function sha256(data: string | Buffer): string {
  return createHash("sha256").update(data).digest("hex");
}
