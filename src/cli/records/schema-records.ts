import { isUtf8 } from "node:buffer";
import type { Host } from "../../host/host.ts";
import { sendHttp } from "../../host/real/http/http-request.ts";
import { boundedThread } from "../../host/real/threads.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { RegistryClient, type RegistryAddress } from "../../schemas/client.ts";
import { framed, RecordDecoder } from "../../schemas/record-decoder.ts";
import { SchemaWorker } from "../../schemas/worker.ts";
import { writerSource } from "../../schemas/writer-source.ts";
import type { LineRecord } from "./record-line.ts";

export function recordDecoder(address: RegistryAddress, { clock }: Host): RecordDecoder {
  return new RecordDecoder(registryClient(address), new SchemaWorker(boundedThread), clock);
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

/** Returns a function that encodes the JSON in a line's value and key. It throws ERR_LINE for one that does not fit. */
export async function lineEncoder(
  address: RegistryAddress,
  topic: string,
  { subject, schemaVersion, message, keySubject }: Subjects,
): Promise<(record: LineRecord, number: number) => Promise<LineRecord>> {
  const client = registryClient(address);
  const worker = new SchemaWorker(boundedThread);

  async function encoder(part: "key" | "value", name: string | undefined, version: number | "latest", type?: string) {
    if (name === undefined) return (bytes: Buffer | null) => Promise.resolve(bytes);
    const schema = await client.version(name, version);
    const source = await writerSource(client, schema, topic, part);
    return async (bytes: Buffer | null, number: number): Promise<Buffer | null> => {
      if (bytes === null) return null;
      const [result] = isUtf8(bytes)
        ? await worker.encode(source, [bytes.toString().replace(/^\ufeff/, "")], type)
        : [{ problem: "the text is not UTF-8. Convert it with iconv -t UTF-8" }];
      const encoded = must(result, "result");
      if ("value" in encoded) return framed(schema.id, encoded.value);
      const advice = /^\s*[[{]\s*$/.test(bytes.toString()) ? ". Put each value on one line, as jq -c does" : "";
      throw new OperationalError(
        "ERR_LINE",
        `line ${number} does not fit version ${schema.version} of ${name}: ${encoded.problem}${advice}`,
      );
    };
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
