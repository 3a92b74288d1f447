import { isUtf8 } from "node:buffer";
import type { Host } from "../../host/host.ts";
import { sendHttp } from "../../host/real/http/http-request.ts";
import { boundedThread } from "../../host/real/threads.ts";
import { must } from "../../lib/assert.ts";
import { isOperational, OperationalError } from "../../lib/error.ts";
import { RegistryClient, type RegistryAddress } from "../../schemas/client.ts";
import { encodeAllAs, formatName, type Formats } from "../../schemas/data-formats.ts";
import type { Part } from "../../schemas/format-names.ts";
import type { Converted } from "../../schemas/jobs.ts";
import { framed, RecordDecoder } from "../../schemas/record-decoder.ts";
import { SchemaWorker } from "../../schemas/worker.ts";
import { writerSource } from "../../schemas/writer-source.ts";
import type { LineEncoder } from "./input-records.ts";
import type { NumberedRecord } from "./record-line.ts";

export function recordDecoder(address: RegistryAddress, { clock }: Host, needsTypes = true): RecordDecoder {
  return new RecordDecoder(registryClient(address), new SchemaWorker(boundedThread), clock, { needsTypes });
}

export function registryClient(address: RegistryAddress): RegistryClient {
  return new RegistryClient(address, sendHttp);
}

export interface Subjects {
  readonly subject?: string;
  readonly schemaVersion?: number;
  readonly message?: string;
  readonly keySubject?: string;
}

/** Returns a function that encodes keys and values with their subjects or formats. Only a subject needs the registry. */
export async function lineEncoder(
  address: RegistryAddress | undefined,
  topic: string,
  { subject, schemaVersion, message, keySubject }: Subjects,
  formats?: Formats,
): Promise<LineEncoder> {
  const worker = new SchemaWorker(boundedThread);

  async function encoder(
    part: Part,
    name: string | undefined,
    version: number | "latest",
    type?: string,
  ): Promise<LineEncoder | undefined> {
    const format = formats?.[part] ?? "text";
    if (format !== "text")
      return partEncoder(part, `--${part}-format ${formatName(format)}`, (texts) => encodeAllAs(format, texts));
    if (name === undefined) return undefined;
    const client = registryClient(must(address, "the registry of a subject"));
    const schema = await client.version(name, version);
    const source = await writerSource(client, schema, topic, part);
    return partEncoder(part, `version ${schema.version} of ${name}`, async (texts) =>
      (await worker.encode(source, texts, type)).map((encoded) =>
        "value" in encoded ? { value: framed(schema.id, encoded.value) } : encoded,
      ),
    );
  }

  const encoders = [
    await encoder("key", keySubject, "latest"),
    await encoder("value", subject, schemaVersion ?? "latest", message),
  ];
  return async (records) => {
    let done = [...records];
    for (const encode of encoders) if (encode !== undefined) done = await encode(done);
    return done;
  };
}

/** Returns the results of the first texts, as `SchemaWorker.encode` does. */
type TextEncoder = (texts: readonly string[]) => Promise<Converted<Buffer>[]>;

function partEncoder(part: Part, what: string, encodeTogether: TextEncoder): LineEncoder {
  const encode = singlyAfterFailure(encodeTogether);
  return async (records) => {
    const texts: string[] = [];
    for (const { record } of records) {
      const bytes = record[part];
      if (bytes === null) continue;
      if (!isUtf8(bytes)) break;
      texts.push(bytes.toString().replace(/^\ufeff/, ""));
    }
    const results = (texts.length === 0 ? [] : await encode(texts)).values();
    const done: NumberedRecord[] = [];
    for (const { record, number } of records) {
      const bytes = record[part];
      const result = bytes === null ? { value: null } : results.next().value;
      if (result !== undefined && "value" in result) done.push({ record: { ...record, [part]: result.value }, number });
      else if (done.length > 0) break;
      else {
        const problem = result?.problem ?? "the text is not UTF-8. Convert it with iconv -t UTF-8";
        const advice = /^\s*[[{]\s*$/.test(String(bytes)) ? ". Put each value on one line, as jq -c does" : "";
        throw new OperationalError("ERR_LINE", `line ${number} does not fit ${what}: ${problem}${advice}`);
      }
    }
    return done;
  };
}

/** The worker's limits apply to each text, and one that exceeds them must not fail those before it. */
function singlyAfterFailure(encode: TextEncoder): TextEncoder {
  let hasFailed = false;
  return async (texts) => {
    try {
      if (!hasFailed && texts.length > 1) return await encode(texts);
    } catch (error) {
      if (!isOperational(error)) throw error;
      hasFailed = true;
    }
    return encode(texts.slice(0, 1));
  };
}
