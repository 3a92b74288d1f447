import { InvalidArgumentError, Option, type Command } from "commander";
import type { ConsumedRecord, ConsumerSource } from "../../../kafka/client/consumer.ts";
import { UsageError } from "../../../lib/error.ts";
import { printable } from "../../../lib/text/printable.ts";
import type { RecordDecoder } from "../../../schemas/record-decoder.ts";
import { bootstrapOf, type BootstrapOptions } from "../../connection/bootstrap.ts";
import { securityOf } from "../../connection/client-security.ts";
import { addRegistryAddressOptions, registryOf, type RegistryOptions } from "../../connection/registry-address.ts";
import { recordDecoder } from "../../records/schema-records.ts";
import { consume } from "../../records/consume.ts";
import { DEFAULT_FORMAT, formatRecord, type RecordFormat } from "../../print/records.ts";
import { interruptExitCode, type ToolIo, type ToolRun } from "../../io/tool-io.ts";
import { addBootstrapOptions } from "../bootstrap-options.ts";
import { ExitCode } from "../../io/command-io.ts";
import { milliseconds } from "./produce.ts";

export interface ConsumeOptions extends BootstrapOptions, Pick<RegistryOptions, "registry" | "registryCa"> {
  readonly raw?: boolean;
  readonly group?: string;
  readonly fromBeginning?: boolean;
  readonly partition?: number;
  readonly offset?: number;
  readonly isolation?: "read_uncommitted" | "read_committed";
  readonly max?: number;
  readonly timeout?: number;
  readonly print: readonly Field[];
  readonly separator: string;
  readonly json?: boolean;
}

const FIELDS = ["timestamp", "partition", "offset", "headers", "key", "value"] as const;
export type Field = (typeof FIELDS)[number];

/**
 * Prints records as they arrive. Without a group it reads all partitions and leaves no state in the cluster. Exits with
 * 1 only on failure: reaching --timeout is a normal end.
 */
export async function consumeCommand(topics: readonly string[], options: ConsumeOptions, io: ToolIo): Promise<number> {
  const registry = options.raw === true ? undefined : await registryOf(options, io.host.disk);
  const decoder = registry && recordDecoder(registry, io.host);
  const { ended, count } = await consume(
    {
      bootstrap: await bootstrapOf(options),
      security: await securityOf(options, io),
      clientId: "odradek-consume",
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
      consumer: {
        source: sourceOf(topics, options),
        reset: options.fromBeginning === true ? "earliest" : "latest",
        readCommitted: options.isolation === "read_committed",
        fetchBytesMin: 1,
        fetchBytesMax: 52_428_800,
        fetchWaitMs: 500,
        partitionBytesMax: 1_048_576,
        metadataMaxAgeMs: 60_000,
      },
      recordsMax: options.max ?? Infinity,
      idleMs: options.timeout,
      prepare: decoder && ((records) => decoder.decode(records)),
      format: options.json === true ? (record) => jsonLine(record, decoder) : formatter(options, decoder),
      skipErrors: false,
    },
    io,
  );
  if (ended === "interrupt") {
    io.err(`${count} ${count === 1 ? "record" : "records"}`);
    return interruptExitCode(io.interrupt);
  }
  return ended === "failure" ? ExitCode.failed : ExitCode.ok;
}

const REQUEST_TIMEOUT_MS = 30_000;

function sourceOf(
  topics: readonly string[],
  { group, partition, offset, fromBeginning }: ConsumeOptions,
): ConsumerSource {
  if (offset !== undefined && partition === undefined) throw new UsageError("--offset requires --partition");
  if (offset !== undefined && fromBeginning === true)
    throw new UsageError("--offset can't be used with --from-beginning");
  if (partition !== undefined) {
    const [topic, ...others] = topics;
    if (group !== undefined)
      throw new UsageError("--partition can't be used with --group: the group assigns partitions");
    if (topic === undefined || others.length > 0) throw new UsageError("--partition requires exactly one topic");
    return { kind: "partitions", partitions: [{ topic, partition, ...(offset !== undefined && { offset }) }] };
  }
  if (group === undefined) return { kind: "topics", topics };
  return {
    kind: "group",
    groupId: group,
    topics,
    sessionTimeoutMs: 10_000,
    heartbeatMs: 3000,
    pollIntervalMsMax: 300_000,
    autoCommitMs: 5000,
  };
}

function formatter(
  { print, separator }: ConsumeOptions,
  decoder: RecordDecoder | undefined,
): (record: ConsumedRecord) => Buffer {
  const show = (bytes: Buffer): Buffer => {
    const decoded = decoder?.get(bytes);
    if (decoded === undefined) return bytes;
    return Buffer.from("json" in decoded ? printable(decoded.json) : jsonPart(bytes, decoder));
  };
  const format: RecordFormat = {
    ...DEFAULT_FORMAT,
    ...Object.fromEntries(FIELDS.map((field) => [field, print.includes(field)])),
    keySeparator: Buffer.from(separator),
    showKey: show,
    showValue: show,
  };
  return (record) => formatRecord(record, format);
}

/** Returns valid UTF-8 as a string, and other bytes as `{ base64 }`. */
function jsonBytes(bytes: Buffer | null): string | null | { readonly base64: string } {
  if (bytes === null) return null;
  const text = bytes.toString("utf8");
  return Buffer.from(text).equals(bytes) ? text : { base64: bytes.toString("base64") };
}

/** The JSON text of a key or value. Decoded JSON is put in as it is, so that its numbers keep their digits. */
function jsonPart(bytes: Buffer | null, decoder: RecordDecoder | undefined): string {
  const decoded = decoder?.get(bytes);
  if (decoded === undefined) return JSON.stringify(jsonBytes(bytes));
  const { schemaId } = decoded;
  if ("json" in decoded) return `{"schemaId":${schemaId},"json":${printable(decoded.json)}}`;
  const named = typeof schemaId === "string" ? { schemaGuid: schemaId } : { schemaId };
  return printable(JSON.stringify({ base64: bytes?.toString("base64"), ...named, error: decoded.problem }));
}

function jsonLine(
  { topic, partition, offset, timestamp, timestampType, key, value, headers }: ConsumedRecord,
  decoder: RecordDecoder | undefined,
): Buffer {
  const place = JSON.stringify({ topic, partition, offset });
  const content = [
    `"timestampType":${JSON.stringify(timestampType)}`,
    `"key":${jsonPart(key, decoder)}`,
    `"value":${jsonPart(value, decoder)}`,
    `"headers":${JSON.stringify(headers.map((header) => ({ key: header.key, value: jsonBytes(header.value) })))}`,
  ].join(",");
  // JSON.stringify cannot write a timestamp that is a bigint.
  return Buffer.from(`${place.slice(0, -1)},"timestamp":${timestamp < 0 ? null : timestamp},${content}}\n`);
}

export function wholeNumber(text: string): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(value))
    throw new InvalidArgumentError("expected a non-negative integer.");
  return value;
}

function fields(text: string): Field[] {
  return text.split(",").map((name) => {
    const field = FIELDS.find((one) => one === name.trim());
    if (field === undefined) throw new InvalidArgumentError(`expected a comma-separated list of ${FIELDS.join(", ")}.`);
    return field;
  });
}

/** `run` provides the command's streams and exits the process with its exit code. */
export function addConsume(program: Command, directory: string, run: (command: ToolRun) => Promise<void>): void {
  const command = program.command("consume <topics...>").description("print records as they arrive; Ctrl-C stops it");
  addRegistryAddressOptions(addBootstrapOptions(command, directory))
    .option("--raw", "do not decode records with the schema registry")
    .option("--group <id>", "join this consumer group and commit the offsets of printed records")
    .option("--from-beginning", "start at the earliest offset, unless the group has a committed one")
    .option("--partition <n>", "read only this partition", wholeNumber)
    .option("--offset <n>", "start at this offset (requires --partition)", wholeNumber)
    .addOption(
      new Option("--isolation <level>", "read_committed skips aborted records and waits for open transactions")
        .choices(["read_uncommitted", "read_committed"])
        .default("read_uncommitted"),
    )
    .option("--max <n>", "exit after this many records", wholeNumber)
    .option("--timeout <ms>", "exit if no record arrives for this long", milliseconds)
    .option("--print <fields>", `comma-separated fields to print: ${FIELDS.join(",")}`, fields, ["value"] as Field[])
    .option("--separator <text>", "separator between printed fields", "\t")
    .option("--json", "print one JSON object per record")
    .action((topics: string[], options: ConsumeOptions) => run((io) => consumeCommand(topics, options, io)));
}
