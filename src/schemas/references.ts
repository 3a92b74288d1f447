import { sizeText } from "../lib/text/wording.ts";
import { invalidSchema, SCHEMA_LIMITS, type SchemaDependency, type SchemaReference, type SchemaType } from "./types.ts";

export interface ReferencedSchema {
  readonly text: string;
  readonly references: readonly SchemaReference[];
}

/**
 * The direct and indirect references, each after those that it needs. In Avro and Protobuf a name stands for one schema:
 * of two references with the same name, Avro takes the first depth-first, as Java does. Protobuf, whose fields have
 * numbers, takes the nearer one. In JSON Schema a name is relative to the schema that uses it. `load` returns undefined
 * for a version that does not exist.
 */
export async function resolveReferences(
  type: SchemaType,
  references: readonly SchemaReference[],
  load: (reference: SchemaReference) => ReferencedSchema | undefined | Promise<ReferencedSchema | undefined>,
): Promise<SchemaDependency[]> {
  const keyOf = ({ name, subject, version }: SchemaReference): string =>
    type === "JSON" ? JSON.stringify([name, subject, version]) : name;
  const chosen = new Map<string, SchemaReference>();
  const dependencies = new Map<string, SchemaDependency & { listedBy: number[] }>();
  const ambiguous = new Set<string>();
  let bytes = 0;

  function choose(listed: SchemaReference): SchemaReference {
    const key = keyOf(listed);
    const reference = chosen.get(key) ?? listed;
    if (chosen.set(key, reference).size > SCHEMA_LIMITS.dependencies)
      throw invalidSchema("references", `more than ${SCHEMA_LIMITS.dependencies} schemas are referred to`);
    if (reference.subject !== listed.subject || reference.version !== listed.version) ambiguous.add(key);
    return reference;
  }

  async function visit(list: readonly SchemaReference[], path: readonly SchemaReference[]): Promise<void> {
    if (type === "PROTOBUF") for (const listed of list) choose(listed);
    for (const listed of list) {
      const key = keyOf(listed);
      const reference = choose(listed);
      if (dependencies.has(key)) continue;
      if (path.some((outer) => keyOf(outer) === key))
        throw invalidSchema("references", `they form a cycle: ${[...path, listed].map(describe).join(" -> ")}`);
      const schema = await load(reference);
      if (schema === undefined) throw invalidSchema(`reference ${describe(reference)}`, "no such version exists");
      bytes += Buffer.byteLength(schema.text);
      if (bytes > SCHEMA_LIMITS.dependencyBytes)
        throw invalidSchema("references", `together they exceed ${sizeText(SCHEMA_LIMITS.dependencyBytes)}`);
      await visit(schema.references, [...path, reference]);
      dependencies.set(key, { name: listed.name, text: schema.text, listedBy: [] });
    }
    // The schema that has this list is the next to be added.
    for (const listed of list)
      dependencies.get(keyOf(listed))?.listedBy.push(path.length === 0 ? -1 : dependencies.size);
  }

  await visit(references, []);
  return [...dependencies].map(([key, one]) => ({ ...one, isAmbiguous: ambiguous.has(key) }));
}

function describe({ name, subject, version }: SchemaReference): string {
  return `${name} (subject ${subject}, version ${version})`;
}
