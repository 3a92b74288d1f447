import type { IncomingMessage } from "node:http";
import { z } from "zod";
import { toError } from "../../lib/error.ts";
import { decodeText } from "../../lib/text-file.ts";
import { sizeText } from "../../lib/wording.ts";
import { COMPATIBILITY_LEVELS, SCHEMA_LIMITS, SCHEMA_TYPES } from "../../schemas/types.ts";
import { ApiError } from "../core/errors.ts";
import { isInContext, MODES, NUMBER_MAX, plainSubject, type Config, type Mode } from "../core/model.ts";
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
  try {
    return JSON.parse(decodeText(bytes));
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
  if (isInContext(subject)) throw new ApiError("invalidSubject", "Contexts are not supported: use a plain subject.");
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
const number = z.int().min(-1).max(NUMBER_MAX);
const upperCase = z.string().toUpperCase();
/** The check of size comes first, so that a large value does not get a message for each of its parts. */
const small = z.unknown().refine((value) => !isLarger(value, METADATA_BYTES_MAX), {
  error: `larger than ${sizeText(METADATA_BYTES_MAX)}`,
});

const submissionSchema = z.object({
  schema: z.string({ error: "expected the schema as a string, with its quotes escaped" }),
  schemaType: z.enum([...SCHEMA_TYPES, ""]).nullish(),
  references: z
    .array(z.unknown())
    .max(SCHEMA_LIMITS.dependencies)
    .pipe(z.array(z.object({ name, subject: name, version: number })))
    .nullish(),
  metadata: small
    .pipe(
      z.object({
        tags: z.record(z.string(), z.array(z.string())).nullish(),
        properties: z.record(z.string(), z.string()).nullish(),
        sensitive: z.array(z.string()).nullish(),
      }),
    )
    .nullish(),
  ruleSet: z.record(z.string(), z.unknown()).nullish(),
  id: number.nullish(),
  version: number.nullish(),
});

function isLarger(value: unknown, bytesMax: number): boolean {
  try {
    return Buffer.byteLength(JSON.stringify(value) ?? "") > bytesMax;
  } catch {
    // Nested too deeply.
    return true;
  }
}

function withoutEmpty(object: object | null | undefined): Record<string, unknown> | undefined {
  const entries = Object.entries(object ?? {}).filter(([, value]) => Object.keys(value ?? {}).length > 0);
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

export function submissionOf(subject: string, body: unknown, normalize: boolean | undefined): Submission {
  const { schema, schemaType, references, metadata, ruleSet, id, version } = validated(
    submissionSchema,
    body,
    "invalidSchema",
  );
  if (Buffer.byteLength(schema) > SCHEMA_LIMITS.bytes)
    throw new ApiError(
      "schemaTooLarge",
      `schema: larger than ${sizeText(SCHEMA_LIMITS.bytes)}. Split it, with references.`,
    );
  const content = {
    type: schemaType || "AVRO",
    text: schema,
    references: (references ?? []).map((reference) => ({ ...reference, subject: subjectOf(reference.subject) })),
    metadata: withoutEmpty(metadata),
    ruleSet: withoutEmpty(ruleSet),
  } as const;
  // Clients send 0 or -1 for none.
  const given = (value: number | null | undefined): number | undefined => (value && value > 0 ? value : undefined);
  return { subject, content, id: given(id), version: given(version), normalize };
}

const configSchema = z.looseObject({
  compatibility: upperCase.pipe(z.enum(COMPATIBILITY_LEVELS)).nullish(),
  // What a GET returns, and some clients send back.
  compatibilityLevel: upperCase.pipe(z.enum(COMPATIBILITY_LEVELS)).nullish(),
  normalize: z.boolean().nullish(),
});

export function configOf(body: unknown): Config {
  const { compatibility, compatibilityLevel, normalize, ...rest } = validated(configSchema, body, "invalidLevel");
  const [unknown] = Object.entries(rest).find(([, value]) => value !== null && value !== false) ?? [];
  if (unknown !== undefined)
    throw new ApiError("invalidBody", `${unknown.slice(0, 100)}: not supported. Set compatibility or normalize.`);
  return { compatibilityLevel: compatibility ?? compatibilityLevel ?? undefined, normalize: normalize ?? undefined };
}

const modeSchema = z.object({ mode: upperCase.pipe(z.enum(MODES)) });

export function modeOf(body: unknown): Mode {
  return validated(modeSchema, body, "invalidMode").mode;
}
