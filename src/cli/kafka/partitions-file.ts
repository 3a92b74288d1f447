import { partitionName, type Deletion } from "../../admin/partitions.ts";
import type { Disk } from "../../host/disk.ts";
import type { TopicPartition } from "../../kafka/client/kafka-client.ts";
import { toError } from "../../lib/error.ts";
import { usage } from "./script.ts";
import { readUserText, type UserFile } from "../user-file.ts";

/** The JSON files that list partitions. Every function throws ERR_USAGE, with the file's name and the entry's place. */

type JsonObject = Readonly<Record<string, unknown>>;

const INT_MAX = 0x7fff_ffff;

/** `{"partitions": [{"topic": "t", "partition": 0}]}` */
export async function readPartitionsFile(disk: Disk, file: UserFile): Promise<TopicPartition[]> {
  return entriesOf(await readJson(disk, file), file).map(({ at }) => at);
}

/** `{"version": 1, "partitions": [{"topic": "t", "partition": 0, "offset": 10}]}` */
export async function readOffsetsFile(disk: Disk, file: UserFile): Promise<Deletion[]> {
  const json = await readJson(disk, file);
  checkVersion(json, file);
  return entriesOf(json, file).map(({ at, entry: { offset }, place }) => {
    if (typeof offset !== "number" || !Number.isSafeInteger(offset))
      throw usage(`${place}: "offset" must be an integer below 2^53; -1 deletes all records`);
    return { ...at, offset };
  });
}

export interface Assignment extends TopicPartition {
  readonly replicas: readonly number[];
  /** For each replica, an absolute path or "any". */
  readonly logDirs: readonly string[];
}

/** `{"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [1, 2], "log_dirs": ["any", "/b"]}]}` */
export async function readAssignmentFile(disk: Disk, file: UserFile): Promise<Assignment[]> {
  const json = await readJson(disk, file);
  checkVersion(json, file);
  return entriesOf(json, file).map(({ at, entry: { replicas, log_dirs: given }, place }) => {
    if (!Array.isArray(replicas) || !replicas.every(isBrokerId))
      throw usage(`${place}: "replicas" must be a list of broker ids`);
    if (new Set(replicas).size < replicas.length) throw usage(`${place}: "replicas" lists a broker twice`);
    const logDirs: unknown = given ?? replicas.map(() => "any");
    if (!Array.isArray(logDirs) || logDirs.length !== replicas.length || !logDirs.every(isLogDir))
      throw usage(`${place}: "log_dirs" must have "any" or an absolute path for each replica`);
    return { ...at, replicas, logDirs };
  });
}

/** `{"version": 1, "topics": [{"topic": "t"}]}` */
export async function readTopicsFile(disk: Disk, file: UserFile): Promise<string[]> {
  const json = await readJson(disk, file);
  checkVersion(json, file);
  const { topics } = json;
  if (!Array.isArray(topics)) throw usage(`${file.path}: expected an object like {"topics": [{"topic": "t"}]}`);
  const names = new Set<string>();
  for (const [index, item] of (topics as unknown[]).entries()) {
    const topic = isObject(item) ? item["topic"] : undefined;
    if (typeof topic !== "string") throw usage(`${file.path}, topics[${index}]: "topic" must be a string`);
    if (names.has(topic)) throw usage(`${file.path}, topics[${index}]: ${topic} is listed twice`);
    names.add(topic);
  }
  return [...names];
}

function isBrokerId(value: unknown): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= 0 && value <= INT_MAX;
}

function isLogDir(value: unknown): value is string {
  return typeof value === "string" && (value === "any" || value.startsWith("/"));
}

function checkVersion(json: JsonObject, { path }: UserFile): void {
  if ((json["version"] ?? 1) !== 1) throw usage(`${path}: "version" must be 1`);
}

async function readJson(disk: Disk, file: UserFile): Promise<JsonObject> {
  const text = await readUserText(disk, file);
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (error) {
    throw usage(`${file.path} is not valid JSON: ${toError(error).message}`);
  }
  return isObject(json) ? json : {};
}

function entriesOf(
  { partitions }: JsonObject,
  { path }: UserFile,
): { readonly at: TopicPartition; readonly entry: JsonObject; readonly place: string }[] {
  if (!Array.isArray(partitions))
    throw usage(`${path}: expected an object like {"partitions": [{"topic": "t", "partition": 0}]}`);
  const seen = new Set<string>();
  return partitions.map((item: unknown, index) => {
    const place = `${path}, partitions[${index}]`;
    const entry = isObject(item) ? item : {};
    const { topic, partition } = entry;
    if (typeof topic !== "string") throw usage(`${place}: "topic" must be a string`);
    if (typeof partition !== "number" || !Number.isInteger(partition) || Math.abs(partition) > INT_MAX)
      throw usage(`${place}: "partition" must be a 32-bit integer`);
    const at = { topic, partition };
    if (seen.has(partitionName(at))) throw usage(`${place}: ${partitionName(at)} is listed twice`);
    seen.add(partitionName(at));
    return { at, entry, place };
  });
}

function isObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null;
}
