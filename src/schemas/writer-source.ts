import { isDeepStrictEqual } from "node:util";
import { OperationalError } from "../lib/error.ts";
import { ignoreNotFound, type RegistryClient, type SubjectVersion } from "./client.ts";
import type { SchemaSource } from "./types.ts";

/**
 * The source with which to encode a topic's keys or values. Rejects if consumers would decode them with another schema:
 * a record has only the id, and each context has ids of its own.
 */
export async function writerSource(
  client: RegistryClient,
  schema: SubjectVersion,
  topic: string,
  part: "key" | "value",
): Promise<SchemaSource> {
  const source = await client.sourceOf(schema);
  const expected = `${topic}-${part}`;
  const read = await client.byId(schema.id, expected).catch(ignoreNotFound);
  if (read !== undefined && isDeepStrictEqual(await client.sourceOf(read), source)) return source;
  const [prefix = "", context] = /^:(\.[^:]+):/.exec(schema.subject) ?? [];
  throw new OperationalError(
    "ERR_SCHEMA_REGISTRY",
    `consumers of ${topic} would take the id ${schema.id} of ${schema.subject} for a schema of another context. ` +
      `Register the schema under ${prefix}${expected} too` +
      (context === undefined
        ? ""
        : `, or give producers and consumers a registry URL that ends in /contexts/${context}`),
  );
}
