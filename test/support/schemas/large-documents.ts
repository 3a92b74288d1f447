import { BinaryWriter } from "@bufbuild/protobuf/wire";
import { decoderFor } from "../../../src/schemas/data-formats.ts";
import { openSchemaFile } from "../../../src/schemas/schema-file.ts";
import { program } from "../../../src/schemas/schema-jobs.ts";
import { SchemaWorker } from "../../../src/schemas/worker.ts";

const SYMBOL = "s".repeat(100_000);
const SCHEMA = {
  type: "record",
  name: "Doc",
  fields: [
    { name: "id", type: "int" },
    { name: "body", type: { type: "array", items: { type: "enum", name: "E", symbols: [SYMBOL] } } },
  ],
};
export const DOCUMENT_SCHEMA = JSON.stringify(SCHEMA);

/** A few bytes of Avro that decode to 100 KB of JSON for each symbol. */
export function document(id, symbols = 10): Buffer {
  const writer = new BinaryWriter().sint32(id);
  if (symbols > 0) writer.sint32(symbols).raw(Buffer.alloc(symbols));
  return Buffer.from(writer.sint32(0).finish());
}

/** A worker on this thread that counts the keys and values which it decodes. `onDecode` runs after each such job. */
export function countingWorker(onDecode?: () => unknown) {
  const work = { decoded: 0 };
  const run = async (input) => {
    const output = program.run(input);
    if (input.job !== "decode") return output;
    work.decoded += output.value.length;
    await onDecode?.();
    return output;
  };
  return { work, worker: new SchemaWorker(() => ({ run, close() {} })) };
}

export async function documentDecoder({ parts = ["value"], framing = "plain", onDecode } = {}) {
  const { work, worker } = countingWorker(onDecode);
  const file = await openSchemaFile({ name: "doc.avsc", text: DOCUMENT_SCHEMA, framing }, worker);
  return { work, decoder: decoderFor(Object.fromEntries(parts.map((part) => [part, file]))) };
}
