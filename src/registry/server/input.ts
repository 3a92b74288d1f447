import type { IncomingMessage } from "node:http";
import { z } from "zod";
import { toError } from "../../lib/error.ts";
import { decodeStrictly, textLayout } from "../../lib/text/text-file.ts";
import { sizeText } from "../../lib/text/wording.ts";
import { COMPATIBILITY_LEVELS, COMPATIBILITY_POLICIES, SCHEMA_LIMITS, SCHEMA_TYPES } from "../../schemas/types.ts";
import { RULE_LISTS, withoutEmpty } from "../core/annotations.ts";
import { plainSubject } from "../core/contexts.ts";
import { ApiError } from "../core/errors.ts";
import { MODES, NUMBER_MAX, type ConfigUpdate, type Mode } from "../core/model.ts";
import type { VersionName } from "../core/queries.ts";
import type { Submission } from "../registry.ts";

/** Room for the largest schema after JSON has escaped it. */
export const BODY_BYTES_MAX = 4 * 1024 * 1024;
/** Of all requests in progress. */
const HELD_BYTES_MAX = 64 * 1024 * 1024;
const NAME_LENGTH_MAX = 1024;
const METADATA_BYTES_MAX = 64 * 1024;
const PROBLEMS_MAX = 5;

/** Reads request bodies within a limit for each, and one for all that are being handled. */
export class Bodies {
  #heldBytes = 0;

  async use<T>(incoming: IncomingMessage, handle: (body: unknown) => T | Promise<T>): Promise<T> {
    const chunks: Buffer[] = [];
    let bytes = 0;
    try {
      await new Promise<void>((resolve, reject) => {
        const onData = (chunk: Buffer): void => {
          const refusal = this.#refusal(bytes + chunk.length, chunk.length);
          if (refusal !== undefined) {
            incoming.off("data", onData);
            return reject(refusal);
          }
          chunks.push(chunk);
          bytes += chunk.length;
          this.#heldBytes += chunk.length;
        };
        const onClose = (): void => reject(new ApiError("badRequest", "The request was cut off."));
        if (incoming.destroyed) onClose();
        incoming.on("data", onData).once("end", resolve).once("close", onClose);
      });
      return await handle(parseJson(Buffer.concat(chunks.splice(0))));
    } finally {
      this.#heldBytes -= bytes;
    }
  }

  #refusal(bodyBytes: number, newBytes: number): ApiError | undefined {
    if (bodyBytes > BODY_BYTES_MAX)
      return new ApiError("bodyTooLarge", `The request's body is larger than ${sizeText(BODY_BYTES_MAX)}.`);
    if (this.#heldBytes + newBytes <= HELD_BYTES_MAX) return undefined;
    return new ApiError("busy", `Requests of ${sizeText(HELD_BYTES_MAX)} are in progress: try again later.`);
  }
}

function parseJson(bytes: Buffer): unknown {
  const { wide, markBytes } = textLayout(bytes);
  const text = decodeStrictly(bytes.subarray(markBytes), wide);
  if (text === undefined)
    throw new ApiError("badRequest", "The request's body is not UTF-8: send JSON in that encoding.");
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new ApiError("badRequest", `The request's body is not JSON: ${toError(error).message}`);
  }
}

function validated<T>(schema: z.ZodType<T>, body: unknown, kind: ConstructorParameters<typeof ApiError>[0]): T {
  const result = schema.safeParse(body);
  if (result.success) return result.data;
  const problems = result.error.issues
    .slice(0, PROBLEMS_MAX)
    .map(({ path, message }) => `${path.join(".") || "body"}: ${message}`.slice(0, 300));
  throw new ApiError(kind, problems.join("; "));
}

export function subjectOf(text: string): string {
  const subject = plainSubject(text);
  if (subject === "" || subject.length > NAME_LENGTH_MAX || /\p{Cc}/u.test(subject))
    throw new ApiError("invalidSubject", `A subject has 1 to ${NAME_LENGTH_MAX} characters, and no control character.`);
  return subject;
}

function wholeNumber(text: string): number | undefined {
  return /^\d{1,10}$/.test(text) && Number(text) <= NUMBER_MAX ? Number(text) : undefined;
}

export function idOf(text: string): number {
  const id = wholeNumber(text);
  if (id === undefined)
    throw new ApiError("schemaNotFound", `Schema not found: an id is a number up to ${NUMBER_MAX}.`);
  return id;
}

export function guidIn(text: string): string {
  if (/^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text)) return text.toLowerCase();
  throw new ApiError("schemaNotFound", "Schema not found: a GUID has the form of a UUID.");
}

export function versionOf(text: string): VersionName {
  if (text === "-1" || text.toLowerCase() === "latest") return "latest";
  const version = wholeNumber(text);
  if (!version) throw new ApiError("invalidVersion", `A version is a number from 1 to ${NUMBER_MAX}, or "latest".`);
  return version;
}

/** Python sends `True`. */
export function flagOf(name: string, text: string | undefined): boolean | undefined {
  if (text === undefined || text === "") return undefined;
  if (/^(true|false)$/i.test(text)) return text.length === 4;
  throw new ApiError("badRequest", `The parameter ${name} must be true or false.`);
}

/** A negative number means none. */
export function countOf(name: string, text: string | undefined): number | undefined {
  if (text === undefined || /^-\d+$/.test(text)) return undefined;
  const count = wholeNumber(text);
  if (count === undefined) throw new ApiError("badRequest", `The parameter ${name} must be a whole number.`);
  return count;
}

const name = z.string().min(1).max(NAME_LENGTH_MAX);
/** Confluent's JSON parser converts between strings, numbers and booleans, and scripts rely on that. */
const number = z.preprocess(
  (value) => (typeof value === "string" && /^-?\d+$/.test(value) ? Number(value) : value),
  z.int().min(-1).max(NUMBER_MAX),
);
const boolean = z.preprocess(
  (value) => (value === "true" || value === "false" ? value === "true" : value),
  z.boolean(),
);
const string = z.preprocess(
  (value) => (["number", "boolean"].includes(typeof value) ? String(value) : value),
  z.string(),
);
const upperCase = z.string().toUpperCase();
/** The check of size comes first, so that a large value does not get a message for each of its parts. */
const small = z.unknown().refine((value) => !isLarger(value, METADATA_BYTES_MAX), {
  error: `larger than ${sizeText(METADATA_BYTES_MAX)}`,
});

const unsupported = z
  .unknown()
  .refine((value) => !value || (Array.isArray(value) && value.length === 0), { error: "not supported. Leave it out" })
  .optional();

const metadataSchema = small.pipe(
  z
    .object({
      tags: z.record(z.string(), z.array(string)).nullish(),
      properties: z.record(z.string(), string).nullish(),
      sensitive: z.array(string).nullish(),
    })
    .transform(withoutEmpty),
);

function rulesWith(modes: readonly [string, ...string[]]) {
  const rule = z.object({
    name,
    doc: z.string().nullish(),
    kind: z
      .enum(["TRANSFORM", "CONDITION"])
      .nullish()
      .transform((kind) => kind ?? "TRANSFORM"),
    mode: z.preprocess((mode) => mode ?? "WRITEREAD", z.enum(modes)),
    type: name,
    tags: z.array(string).nullish(),
    params: z.record(z.string(), string).nullish(),
    expr: z.string().nullish(),
    onSuccess: z.string().nullish(),
    onFailure: z.string().nullish(),
    disabled: boolean.nullish(),
  });
  return z
    .array(
      rule.transform(({ disabled, ...rest }) => ({
        ...withoutEmpty(rest),
        name: rest.name,
        disabled: disabled === true,
      })),
    )
    .nullish();
}

const ruleSetSchema = small.pipe(
  z
    .object({
      migrationRules: rulesWith(["UPGRADE", "DOWNGRADE", "UPDOWN"]),
      domainRules: rulesWith(["WRITE", "READ", "WRITEREAD"]),
      encodingRules: rulesWith(["WRITE", "READ", "WRITEREAD"]),
      enableAt: z.enum(["ALL", "CLIENT", "GATEWAY", "SERVER", "NONE"]).nullish(),
    })
    .refine(
      (ruleSet) => {
        const names = RULE_LISTS.flatMap((key) => ruleSet[key] ?? []).map((rule) => rule.name);
        return new Set(names).size === names.length;
      },
      { error: "two rules have the same name" },
    )
    .transform(withoutEmpty),
);

const submissionSchema = z.object({
  schema: z.string({ error: "expected the schema as a string, with its quotes escaped" }).nullish(),
  schemaType: z.enum([...SCHEMA_TYPES, ""]).nullish(),
  references: z
    .array(z.unknown())
    .max(SCHEMA_LIMITS.dependencies)
    .pipe(z.array(z.object({ name, subject: name, version: number })))
    .nullish(),
  metadata: metadataSchema.nullish(),
  id: number.nullish(),
  version: number.nullish(),
  schemaTagsToAdd: unsupported,
  schemaTagsToRemove: unsupported,
  propagateSchemaTags: boolean.nullish(),
});
const submittedRulesSchema = z.object({ ruleSet: ruleSetSchema.nullish() });

function isLarger(value: unknown, bytesMax: number): boolean {
  try {
    return Buffer.byteLength(JSON.stringify(value) ?? "") > bytesMax;
  } catch {
    // Nested too deeply.
    return true;
  }
}

/** With metadata or rules, a schema that is left out stands for the subject's latest, and becomes an empty text. */
export function submissionOf(subject: string, body: unknown, normalize: boolean | undefined): Submission {
  const { schema, schemaType, references, metadata, id, version, propagateSchemaTags } = validated(
    submissionSchema,
    body,
    "invalidSchema",
  );
  const { ruleSet } = validated(submittedRulesSchema, body, "invalidRuleSet");
  if (Buffer.byteLength(schema ?? "") > SCHEMA_LIMITS.bytes)
    throw new ApiError(
      "schemaTooLarge",
      `schema: larger than ${sizeText(SCHEMA_LIMITS.bytes)}. Split it, with references.`,
    );
  const text = schema?.trim() ? schema : "";
  if (text === "" && !metadata && !ruleSet)
    throw new ApiError(
      "invalidSchema",
      "schema: missing or empty. Expected the schema as a string, with its quotes escaped.",
    );
  const content = {
    type: schemaType || "AVRO",
    text,
    references: (references ?? []).map((reference) => ({ ...reference, subject: subjectOf(reference.subject) })),
    metadata: metadata ?? undefined,
    ruleSet: ruleSet ?? undefined,
  } as const;
  // Clients send 0 for none, and as an id also -1.
  return {
    subject,
    content,
    id: id && id > 0 ? id : undefined,
    version: version || undefined,
    normalize,
    propagatesTags: propagateSchemaTags === true,
  };
}

const levelsSchema = z.looseObject({
  compatibility: upperCase.pipe(z.enum(COMPATIBILITY_LEVELS)).nullish(),
  // What a GET returns, and some clients send back.
  compatibilityLevel: upperCase.pipe(z.enum(COMPATIBILITY_LEVELS)).nullish(),
  compatibilityPolicy: upperCase.pipe(z.enum(COMPATIBILITY_POLICIES)).nullish(),
  normalize: boolean.nullish(),
});
const ruleSetsSchema = z.object({ defaultRuleSet: ruleSetSchema.nullish(), overrideRuleSet: ruleSetSchema.nullish() });
const settingsSchema = z.object({
  compatibilityGroup: z.string().max(NAME_LENGTH_MAX).nullish(),
  validateNewSchemas: boolean.nullish(),
  validateFields: boolean.nullish(),
  alias: z.string().nullish(),
  defaultMetadata: metadataSchema.nullish(),
  overrideMetadata: metadataSchema.nullish(),
});

export function configOf(body: unknown): ConfigUpdate {
  const { compatibility, compatibilityLevel, compatibilityPolicy, normalize, ...rest } = validated(
    levelsSchema,
    body,
    "invalidLevel",
  );
  const settings = {
    ...validated(settingsSchema, body, "invalidBody"),
    ...validated(ruleSetsSchema, body, "invalidRuleSet"),
  };
  const [unknown] =
    Object.entries(rest).find(([key, value]) => !Object.hasOwn(settings, key) && value !== null && value !== false) ??
    [];
  if (unknown !== undefined)
    throw new ApiError(
      "invalidBody",
      `${unknown.slice(0, 100)}: not supported. docs/develop/registry.md lists the settings.`,
    );
  if (settings.alias) subjectOf(settings.alias);
  const level = compatibility === null ? (compatibilityLevel ?? null) : (compatibility ?? compatibilityLevel);
  return { compatibilityLevel: level, compatibilityPolicy, normalize, ...settings };
}

const modeSchema = z.object({ mode: upperCase.pipe(z.enum(MODES)) });

export function modeOf(body: unknown): Mode {
  return validated(modeSchema, body, "invalidMode").mode;
}
