import { errorCode } from "../lib/error.ts";
import { parseSchema } from "./parse.ts";
import {
  SCHEMA_LIMITS,
  type CompatibilityLevel,
  type CompatibilityPolicy,
  type Incompatibility,
  type ParsedSchema,
  type SchemaSource,
  type VersionedSource,
} from "./types.ts";

/**
 * Why `candidate` may not follow the `earlier` versions, which come oldest first. Stops at the newest that objects. A
 * version that can't be parsed has no objection, or its subject could never change again.
 */
export function levelReasons(
  level: CompatibilityLevel,
  candidate: SchemaSource,
  earlier: readonly VersionedSource[],
  policy?: CompatibilityPolicy,
): string[] {
  const schema = parseSchema(candidate, "stored");
  if (level === "NONE") return [];
  for (const { version, source } of level.endsWith("_TRANSITIVE") ? earlier.toReversed() : earlier.slice(-1)) {
    if (source.type !== candidate.type)
      return [`SCHEMA_TYPE_CHANGED: version ${version} is ${source.type}, and the new schema is ${candidate.type}`];
    const old = comparable(source);
    if (old === undefined) continue;
    const reasons = new Set([
      ...(level.startsWith("FORWARD") ? [] : schema.reasons(old, policy)).map((reason) =>
        describe(reason, `the new schema reading data of version ${version}`),
      ),
      ...(level.startsWith("BACKWARD") ? [] : old.reasons(schema, policy)).map((reason) =>
        describe(reason, `version ${version} reading data of the new schema`),
      ),
    ]);
    if (reasons.size > 0) return [...reasons].slice(0, SCHEMA_LIMITS.reasons);
  }
  return [];
}

function comparable(source: SchemaSource): ParsedSchema | undefined {
  try {
    // A stored JSON schema would be compiled only in the comparison.
    return parseSchema(source, source.type === "JSON" ? "lenient" : "stored");
  } catch (error) {
    if (errorCode(error) === "ERR_SCHEMA") return undefined;
    throw error;
  }
}

function describe({ rule, path, detail }: Incompatibility, direction: string): string {
  return `${rule} at ${path.slice(0, 500)}: ${detail.slice(0, 500)} (${direction})`;
}
