import { sizeText } from "../lib/wording.ts";
import { invalidSchema, SCHEMA_LIMITS, type SchemaDependency, type SchemaReference } from "./types.ts";

export interface ReferencedSchema {
  readonly text: string;
  readonly references: readonly SchemaReference[];
}

/**
 * The direct and indirect references, each after those that it needs. A name stands for one schema: of two references
 * with the same name, the nearer one counts. `load` returns undefined for a version that does not exist.
 */
export async function resolveReferences(
  references: readonly SchemaReference[],
  load: (reference: SchemaReference) => ReferencedSchema | undefined | Promise<ReferencedSchema | undefined>,
): Promise<SchemaDependency[]> {
  const chosen = new Map<string, SchemaReference>();
  const dependencies = new Map<string, SchemaDependency>();
  let bytes = 0;

  async function visit(list: readonly SchemaReference[], path: readonly SchemaReference[]): Promise<void> {
    for (const reference of list) if (!chosen.has(reference.name)) chosen.set(reference.name, reference);
    if (chosen.size > SCHEMA_LIMITS.dependencies)
      throw invalidSchema("references", `more than ${SCHEMA_LIMITS.dependencies} schemas are referred to`);
    for (const listed of list) {
      const { name } = listed;
      if (dependencies.has(name)) continue;
      if (path.some((outer) => outer.name === name))
        throw invalidSchema("references", `they form a cycle: ${[...path, listed].map(describe).join(" -> ")}`);
      const reference = chosen.get(name) ?? listed;
      const schema = await load(reference);
      if (schema === undefined) throw invalidSchema(`reference ${describe(reference)}`, "no such version exists");
      bytes += Buffer.byteLength(schema.text);
      if (bytes > SCHEMA_LIMITS.dependencyBytes)
        throw invalidSchema("references", `together they exceed ${sizeText(SCHEMA_LIMITS.dependencyBytes)}`);
      await visit(schema.references, [...path, reference]);
      dependencies.set(name, { name, text: schema.text });
    }
  }

  await visit(references, []);
  return [...dependencies.values()];
}

function describe({ name, subject, version }: SchemaReference): string {
  return `${name} (subject ${subject}, version ${version})`;
}
