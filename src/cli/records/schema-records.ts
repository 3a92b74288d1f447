import { isUtf8 } from "node:buffer";
import type { Host } from "../../host/host.ts";
import { sendHttp } from "../../host/real/http/http-request.ts";
import { boundedThread } from "../../host/real/threads.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { RegistryClient, type RegistryAddress } from "../../schemas/client.ts";
import { encodeAs, formatName, type Formats } from "../../schemas/data-formats.ts";
import type { Part } from "../../schemas/format-names.ts";
import type { Converted } from "../../schemas/jobs.ts";
import { framed, RecordDecoder } from "../../schemas/record-decoder.ts";
import { SchemaWorker } from "../../schemas/worker.ts";
import { writerSource } from "../../schemas/writer-source.ts";
import type { LineRecord } from "./record-line.ts";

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

type PartEncoder = (bytes: Buffer | null, number: number) => Promise<Buffer | null>;

/**
 * Returns a function that encodes a line's key and value with their subjects or formats. It throws ERR_LINE for one that
 * does not fit. Only a subject needs the registry's address.
 */
export async function lineEncoder(
  address: RegistryAddress | undefined,
  topic: string,
  { subject, schemaVersion, message, keySubject }: Subjects,
  formats?: Formats,
): Promise<(record: LineRecord, number: number) => Promise<LineRecord>> {
  const worker = new SchemaWorker(boundedThread);

  async function encoder(
    part: Part,
    name: string | undefined,
    version: number | "latest",
    type?: string,
  ): Promise<PartEncoder> {
    const format = formats?.[part] ?? "text";
    if (format !== "text")
      return partEncoder(`--${part}-format ${formatName(format)}`, (text) => encodeAs(format, text));
    if (name === undefined) return (bytes) => Promise.resolve(bytes);
    const client = registryClient(must(address, "the registry of a subject"));
    const schema = await client.version(name, version);
    const source = await writerSource(client, schema, topic, part);
    return partEncoder(`version ${schema.version} of ${name}`, async (text) => {
      const encoded = must((await worker.encode(source, [text], type))[0], "result");
      return "value" in encoded ? { value: framed(schema.id, encoded.value) } : encoded;
    });
  }

  const [key, value] = [
    await encoder("key", keySubject, "latest"),
    await encoder("value", subject, schemaVersion ?? "latest", message),
  ];
  return async (record, number) => ({
    ...record,
    key: await key(record.key, number),
    value: await value(record.value, number),
  });
}

function partEncoder(what: string, encode: (text: string) => Promise<Converted<Buffer>>): PartEncoder {
  return async (bytes, number) => {
    if (bytes === null) return null;
    const encoded = isUtf8(bytes)
      ? await encode(bytes.toString().replace(/^\ufeff/, ""))
      : { problem: "the text is not UTF-8. Convert it with iconv -t UTF-8" };
    if ("value" in encoded) return encoded.value;
    const advice = /^\s*[[{]\s*$/.test(bytes.toString()) ? ". Put each value on one line, as jq -c does" : "";
    throw new OperationalError("ERR_LINE", `line ${number} does not fit ${what}: ${encoded.problem}${advice}`);
  };
}
