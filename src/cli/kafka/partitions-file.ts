import { partitionName, type Deletion } from "../../admin/partitions.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { UsageError } from "../../lib/error.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import type { UserFile } from "../options/user-file.ts";
import { readJsonFile } from "./json-file.ts";

/** The JSON files that list partitions. Every function throws ERR_USAGE, with the file's name and the entry's place. */

type JsonObject = Readonly<Record<string, unknown>>;

interface Entry {
  readonly at: TopicPartition;
  readonly entry: JsonObject;
  readonly place: string;
}

/** `{"partitions": [{"topic": "t", "partition": 0}]}` */
export async function readPartitionsFile(io: AdminIo, file: UserFile): Promise<TopicPartition[]> {
  return entriesOf(await readJson(io, file), file).map(({ at }) => at);
}

/** `{"version": 1, "partitions": [{"topic": "t", "partition": 0, "offset": 10}]}` */
export async function readOffsetsFile(io: AdminIo, file: UserFile): Promise<Deletion[]> {
  const json = await readJson(io, file);
  checkVersion(json, file);
  return entriesOf(json, file).map(({ at, entry: { offset }, place }) => {
    if (typeof offset !== "number" || !Number.isInteger(offset) || Math.abs(offset) > 2 ** 63)
      throw new UsageError(`${place}: "offset" must be an integer of at most 64 bits; -1 deletes all records`);
    // No log gets that far, so the broker's response is the same.
    return { ...at, offset: Math.sign(offset) * Math.min(Math.abs(offset), Number.MAX_SAFE_INTEGER) };
  });
}

export interface Assignment extends TopicPartition {
  readonly replicas: readonly number[];
  /** For each replica, an absolute path or "any". */
  readonly logDirs: readonly string[];
}

/**
 * `{"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [1, 2], "log_dirs": ["any", "/b"]}]}`
 * Like Apache's tool, it checks more than the types only if the assignment is to be executed.
 */
export async function readAssignmentFile(io: AdminIo, file: UserFile, executes: boolean): Promise<Assignment[]> {
  const json = await readJson(io, file);
  checkVersion(json, file);
  const partitions = executes ? json["partitions"] : optionalList(io, json, "partitions", file);
  return entriesOf({ partitions }, file, executes).map(({ at, entry: { replicas, log_dirs: given }, place }) => {
    if (!Array.isArray(replicas) || !replicas.every(isInt) || (executes && replicas.some((id) => id < 0)))
      throw new UsageError(`${place}: "replicas" must be a list of broker ids`);
    if (executes && new Set(replicas).size < replicas.length)
      throw new UsageError(`${place}: "replicas" lists a broker twice`);
    const isLogDir = (value: unknown): value is string =>
      typeof value === "string" && (!executes || value === "any" || /^(\/|[a-z]:[/\\])/i.test(value));
    const logDirs: unknown = given ?? replicas.map(() => "any");
    if (!Array.isArray(logDirs) || logDirs.length !== replicas.length || !logDirs.every(isLogDir))
      throw new UsageError(`${place}: "log_dirs" must have "any" or an absolute path for each replica`);
    return { ...at, replicas, logDirs };
  });
}

/** `{"version": 1, "topics": [{"topic": "t"}]}` */
export async function readTopicsFile(io: AdminIo, file: UserFile): Promise<string[]> {
  const json = await readJson(io, file);
  checkVersion(json, file);
  const topics = optionalList(io, json, "topics", file);
  if (!Array.isArray(topics))
    throw new UsageError(`${file.path}: expected an object like {"topics": [{"topic": "t"}]}`);
  const names = new Set<string>();
  for (const [index, item] of (topics as unknown[]).entries()) {
    const topic = isObject(item) ? item["topic"] : undefined;
    if (typeof topic !== "string") throw new UsageError(`${file.path}, topics[${index}]: "topic" must be a string`);
    if (names.has(topic)) throw new UsageError(`${file.path}, topics[${index}]: ${topic} is listed twice`);
    names.add(topic);
  }
  return [...names];
}

function isInt(value: unknown): value is number {
  return typeof value === "number" && (value | 0) === value;
}

function optionalList({ err }: AdminIo, json: JsonObject, key: string, { path }: UserFile): unknown {
  if (json[key] === undefined) err(`Warning: ${path} has no "${key}", which counts as an empty list`);
  return json[key] ?? [];
}

function checkVersion(json: JsonObject, { path }: UserFile): void {
  if ((json["version"] ?? 1) !== 1) throw new UsageError(`${path}: "version" must be 1`);
}

async function readJson(io: AdminIo, file: UserFile): Promise<JsonObject> {
  const json = await readJsonFile(io, file);
  if (isObject(json)) return json;
  throw new UsageError(`${file.path}: expected an object like the one that --help shows`);
}

/** Unless it `refusesRepeats`, the last entry of a partition counts. */
function entriesOf({ partitions }: JsonObject, { path }: UserFile, refusesRepeats = true): Entry[] {
  if (!Array.isArray(partitions))
    throw new UsageError(`${path}: expected an object like {"partitions": [{"topic": "t", "partition": 0}]}`);
  const entries = new Map<string, Entry>();
  for (const [index, item] of (partitions as unknown[]).entries()) {
    const place = `${path}, partitions[${index}]`;
    const entry = isObject(item) ? item : {};
    const { topic, partition } = entry;
    if (typeof topic !== "string") throw new UsageError(`${place}: "topic" must be a string`);
    if (!isInt(partition)) throw new UsageError(`${place}: "partition" must be a 32-bit integer`);
    const at = { topic, partition };
    if (refusesRepeats && entries.has(partitionName(at)))
      throw new UsageError(`${place}: ${partitionName(at)} is listed twice`);
    entries.set(partitionName(at), { at, entry, place });
  }
  return [...entries.values()];
}

function isObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
