import { parseSchema } from "./parse.ts";
import {
  SCHEMA_LIMITS,
  type CompatibilityLevel,
  type Incompatibility,
  type SchemaSource,
  type VersionedSource,
} from "./types.ts";

/** Why `candidate` may not follow the `earlier` versions, which come oldest first. Stops at the newest that objects. */
export function levelReasons(
  level: CompatibilityLevel,
  candidate: SchemaSource,
  earlier: readonly VersionedSource[],
): string[] {
  const schema = parseSchema(candidate, "stored");
  if (level === "NONE") return [];
  for (const { version, source } of level.endsWith("_TRANSITIVE") ? earlier.toReversed() : earlier.slice(-1)) {
    if (source.type !== candidate.type)
      return [`SCHEMA_TYPE_CHANGED: version ${version} is ${source.type}, and the new schema is ${candidate.type}`];
    const old = parseSchema(source, "stored");
    const reasons = new Set([
      ...(level.startsWith("FORWARD") ? [] : schema.reasons(old)).map((reason) =>
        describe(reason, `the new schema reading data of version ${version}`),
      ),
      ...(level.startsWith("BACKWARD") ? [] : old.reasons(schema)).map((reason) =>
        describe(reason, `version ${version} reading data of the new schema`),
      ),
    ]);
    if (reasons.size > 0) return [...reasons].slice(0, SCHEMA_LIMITS.reasons);
  }
  return [];
}

function describe({ rule, path, detail }: Incompatibility, direction: string): string {
  return `${rule} at ${path.slice(0, 500)}: ${detail.slice(0, 500)} (${direction})`;
}
