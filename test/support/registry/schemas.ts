import { program } from "../../../src/schemas/schema-jobs.ts";
import { SchemaWorker } from "../../../src/schemas/worker.ts";

/** Does the schema work on the calling thread, as the simulation needs it. */
export function inlineSchemaWork(): SchemaWorker {
  return new SchemaWorker(() => ({ run: async (input) => program.run(input as never), close: () => undefined }));
}

/** An Avro record of ints in its canonical form. With defaults, any two of one name are compatible. */
export function avroRecord(name: string, fields: readonly string[] = [], hasDefaults = true): string {
  return JSON.stringify({
    type: "record",
    name,
    fields: fields.map((field) => ({ name: field, type: "int", ...(hasDefaults && { default: 0 }) })),
  });
}
