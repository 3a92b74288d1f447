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
  if ((json["version"] ?? 1) !== 1) throw usage(`${file.path}: "version" must be 1`);
  return entriesOf(json, file).map(({ at, entry: { offset }, place }) => {
    if (typeof offset !== "number" || !Number.isSafeInteger(offset))
      throw usage(`${place}: "offset" must be an integer below 2^53; -1 deletes all records`);
    return { ...at, offset };
  });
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
