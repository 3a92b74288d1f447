import { must } from "../../lib/assert.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { ignoreNotFound, type RegistryClient, type SubjectVersion } from "../../schemas/client.ts";
import type { SchemaSource } from "../../schemas/types.ts";
import { encodeAs } from "../../schemas/data-formats.ts";
import type { Part } from "../../schemas/format-names.ts";
import type { Converted } from "../../schemas/jobs.ts";
import { framed } from "../../schemas/record-decoder.ts";
import { writerSource } from "../../schemas/writer-source.ts";
import type { ConsoleContext } from "../server/context.ts";
import { FieldsError } from "../server/errors.ts";
import { formatNamed } from "./chosen-formats.ts";
import { registryClient, schemaWorker } from "./schemas.ts";

/** Turns what a user enters as a record's key and value into bytes. */

export type RawData = string | { readonly base64: string } | null;

interface JsonData {
  /** JSON as text, so that large numbers keep their digits. */
  readonly json: string;
  readonly version?: number | undefined;
  /** Instead of a version, for a copy of a record: a topic may hold the records of several subjects. */
  readonly schemaId?: number | undefined;
  /** A Protobuf message, by default the file's first. */
  readonly message?: string | undefined;
}

export type EnteredData = RawData | JsonData | { readonly text: string; readonly format: string };

export interface TopicSchema extends SubjectVersion {
  /** JSON to start from. Undefined if the schema cannot be read. */
  readonly example: string | undefined;
}

/** The latest schemas of a topic. Null means that the registry has no such subject; any other failure rejects. */
export async function topicSchemas(context: ConsoleContext, topic: string): Promise<Record<Part, TopicSchema | null>> {
  const client = registryClient(context);
  const latest = async (part: Part): Promise<TopicSchema | null> => {
    const schema = await client.version(`${topic}-${part}`, "latest").catch(ignoreNotFound);
    if (schema === undefined) return null;
    const example = client.sourceOf(schema).then((source) => context.shared(schemaWorker).example(source));
    return { ...schema, example: await example.catch(ignoreOperational) };
  };
  const [key, value] = await Promise.all([latest("key"), latest("value")]);
  // A wrong URL also gives 404, but only a registry lists subjects.
  if (key === null && value === null) await client.subjects();
  return { key, value };
}

export function rawBytes(data: RawData): Buffer | null {
  if (data === null) return null;
  return typeof data === "string" ? Buffer.from(data) : Buffer.from(data.base64, "base64");
}

async function schemaFor(
  client: RegistryClient,
  topic: string,
  part: Part,
  { schemaId: id, version }: JsonData,
): Promise<{ id: number; source: SchemaSource }> {
  const subject = `${topic}-${part}`;
  if (id !== undefined) return { id, source: await client.sourceOf(await client.byId(id, subject)) };
  const schema = await client.version(subject, version ?? "latest");
  return { id: schema.id, source: await writerSource(client, schema, topic, part) };
}

/** Rejects with a FieldsError if the key, the value or both do not fit their schemas. */
export async function encodeParts(
  context: ConsoleContext,
  topic: string,
  data: Record<Part, EnteredData>,
): Promise<Record<Part, Buffer | null>> {
  const key = await encodePart(context, topic, "key", data.key);
  const value = await encodePart(context, topic, "value", data.value);
  if ("value" in key && "value" in value) return { key: key.value, value: value.value };
  throw new FieldsError("ERR_SCHEMA_DATA", {
    ...("problem" in key && { key: key.problem }),
    ...("problem" in value && { value: value.problem }),
  });
}

async function encodePart(
  context: ConsoleContext,
  topic: string,
  part: Part,
  data: EnteredData,
): Promise<Converted<Buffer | null>> {
  if (data === null || typeof data === "string" || "base64" in data) return { value: rawBytes(data) };
  if ("format" in data) return encodeAs(formatNamed(context, data.format), data.text);
  const { id, source } = await schemaFor(registryClient(context), topic, part, data);
  const [result] = await context.shared(schemaWorker).encode(source, [data.json], data.message);
  const encoded = must(result, "result");
  return "value" in encoded ? { value: framed(id, encoded.value) } : encoded;
}
