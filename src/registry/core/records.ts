import * as z from "zod/mini";
import { $ZodError } from "zod/v4/core";
import { COMPATIBILITY_LEVELS, COMPATIBILITY_POLICIES, SCHEMA_TYPES } from "../../schemas/types.ts";
import { plainSubject } from "./contexts.ts";
import { md5Of } from "./guid.ts";
import { MODES, NUMBER_MAX, type Change, type Content, type Reservation, type Version } from "./model.ts";

/** The records of `_schemas`, as Confluent's registry writes them: JSON keys and values. */

export interface TextRecord {
  readonly key: string;
  readonly value: string | null;
}

/**
 * Other registries read this as their no-op key and skip the record. The spaces make it another key for compaction, so
 * that their own no-op records do not replace it.
 */
const SEAL_KEY = '{"keytype": "NOOP", "magic": 0}';
const TENANT = "default";

export function encodeKey(change: Change): string {
  if (change.kind === "seal") return SEAL_KEY;
  if (change.kind === "context")
    return JSON.stringify({ keytype: "CONTEXT", tenant: TENANT, context: change.context, magic: 0 });
  const subject = change.subject ?? undefined;
  if (change.kind === "version")
    return JSON.stringify({ keytype: "SCHEMA", subject, version: change.version, magic: 1 });
  const keytype = { "delete-subject": "DELETE_SUBJECT", clear: "CLEAR_SUBJECT", config: "CONFIG", mode: "MODE" };
  return JSON.stringify({ keytype: keytype[change.kind], subject, magic: 0 });
}

export function encodeRecord(change: Change): TextRecord {
  const value = valueOf(change);
  return { key: encodeKey(change), value: value === null ? null : JSON.stringify(value) };
}

function valueOf(change: Change): object | null {
  if (change.kind === "seal") return { maxId: change.maxId, write: change.write };
  if (change.kind === "context") return change.value && { tenant: TENANT, context: change.context, ...change.value };
  const subject = change.subject ?? undefined;
  switch (change.kind) {
    case "version":
      return change.value && versionJson(change.value);
    case "delete-subject":
      return { subject, version: change.last };
    case "clear":
      return { subject };
    case "config":
      return change.value && { subject, ...change.value };
    case "mode":
      return change.value && { subject, mode: change.value };
  }
}

/** The fields that records and responses share. */
export function contentJson({ type, text, references, metadata, ruleSet }: Content): object {
  return {
    schemaType: type === "AVRO" ? undefined : type,
    references: references.length === 0 ? undefined : references,
    metadata,
    ruleSet,
    schema: text,
  };
}

function versionJson({ subject, version, id, content, deleted }: Version): object {
  return { subject, version, id, md5: content.md5, ...contentJson(content), deleted };
}

const subjectSchema = z.pipe(z.string(), z.transform(plainSubject));
const keySchema = z.object({ keytype: z.string(), subject: z.nullish(subjectSchema), version: z.nullish(z.int()) });
const opaque = z.nullish(z.record(z.string(), z.unknown()));
const versionSchema = z.object({
  id: z.int().check(z.gte(0)),
  schemaType: z.nullish(z.enum(SCHEMA_TYPES)),
  references: z.nullish(z.array(z.object({ name: z.string(), subject: z.string(), version: z.int() }))),
  md5: z.nullish(z.string()),
  metadata: opaque,
  ruleSet: opaque,
  schema: z.string(),
  deleted: z.nullish(z.boolean()),
});
const configSchema = z.looseObject({
  compatibilityLevel: z.nullish(z.enum(COMPATIBILITY_LEVELS)),
  // oxlint-disable-next-line promise/valid-params -- zod's catch, not that of a promise
  compatibilityPolicy: z.catch(z.nullish(z.enum(COMPATIBILITY_POLICIES)), null),
  compatibilityGroup: z.nullish(z.string()),
  normalize: z.nullish(z.boolean()),
  alias: z.nullish(z.string()),
  defaultMetadata: opaque,
  overrideMetadata: opaque,
  defaultRuleSet: opaque,
  overrideRuleSet: opaque,
});
const contextKeySchema = z.object({ context: z.string().check(z.regex(/^\.[^:]+$/)) });
const contextSchema = z.object({ maxId: z.prefault(z.int(), 0) });
const modeSchema = z.object({ mode: z.enum(MODES) });
const deletionSchema = z.object({ version: z.int() });
const reservedKeySchema = z.object({ keytype: z.literal("SCHEMA"), subject: subjectSchema, version: z.int() });
const reservedSchema = z.object({ id: z.int().check(z.lte(NUMBER_MAX)) });
const sealSchema = z.object({ maxId: z.int(), write: z.string() });

/** Undefined for a record without an effect, and a string that says why if it can't be used. */
export function decodeRecord(record: TextRecord): Change | string | undefined {
  try {
    return decode(record);
  } catch (error) {
    if (error instanceof SyntaxError) return "it is not JSON";
    if (!(error instanceof $ZodError)) throw error;
    return error.issues.map(({ path, message }) => `${path.join(".")}: ${message}`).join("; ");
  }
}

/** For a record that `decodeRecord` can't use. */
export function reservationOf({ key, value }: TextRecord): Reservation | undefined {
  try {
    const { subject, version } = reservedKeySchema.parse(JSON.parse(key));
    return { subject, version, ...reservedSchema.parse(JSON.parse(value ?? "")) };
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof $ZodError) return undefined;
    throw error;
  }
}

function decode({ key, value: text }: TextRecord): Change | string | undefined {
  const { keytype, subject = null, version } = keySchema.parse(JSON.parse(key));
  if (keytype === "NOOP" && key !== SEAL_KEY) return undefined;
  const value: unknown = text === null ? null : JSON.parse(text);
  switch (keytype) {
    case "NOOP":
      return value === null ? undefined : { kind: "seal", ...sealSchema.parse(value) };
    case "SCHEMA":
      if (subject === null || typeof version !== "number") return "the key lacks a subject or a version";
      return { kind: "version", subject, version, value: value === null ? null : versionOf(subject, version, value) };
    case "DELETE_SUBJECT":
      if (value === null || subject === null) return undefined;
      return { kind: "delete-subject", subject, last: deletionSchema.parse(value).version };
    case "CLEAR_SUBJECT":
      return value === null ? undefined : { kind: "clear", subject };
    case "CONFIG": {
      if (value === null) return { kind: "config", subject, value };
      const settings = Object.entries(configSchema.parse(value)).filter(
        ([name, setting]) => setting !== null && !["subject", "offset", "ts"].includes(name),
      );
      return { kind: "config", subject, value: Object.fromEntries(settings) };
    }
    case "CONTEXT":
      return {
        kind: "context",
        ...contextKeySchema.parse(JSON.parse(key)),
        value: value === null ? null : contextSchema.parse(value),
      };
    case "MODE":
      return { kind: "mode", subject, value: value === null ? null : modeSchema.parse(value).mode };
    default:
      return "the key's type is not supported";
  }
}

function versionOf(subject: string, version: number, value: unknown): Version {
  const { id, md5, schemaType, references, metadata, ruleSet, schema, deleted } = versionSchema.parse(value);
  const written = {
    type: schemaType ?? "AVRO",
    text: schema,
    references: references ?? [],
    metadata: metadata ?? undefined,
    ruleSet: ruleSet ?? undefined,
  };
  const plain = written.references.map((one) => ({ ...one, subject: plainSubject(one.subject) }));
  const isRespelled = plain.some((one, at) => one.subject !== written.references[at]?.subject);
  const content = { ...written, references: plain, md5: md5 ?? (isRespelled ? md5Of(written) : undefined) };
  return { subject, version, id, content, deleted: deleted === true };
}
