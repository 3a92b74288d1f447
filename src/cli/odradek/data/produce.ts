import { Option, type Command } from "commander";
import { ignoreOperational, UsageError } from "../../../lib/error.ts";
import type { Formats } from "../../../schemas/data-formats.ts";
import { isCharset, PARTS, type Part } from "../../../schemas/format-names.ts";
import { bootstrapOf, type BootstrapOptions } from "../../connection/bootstrap.ts";
import { readCommandConfig, securityOf } from "../../connection/client-security.ts";
import {
  addRegistryAddressOptions,
  registryOf,
  requireRegistry,
  type RegistryOptions,
} from "../../connection/registry-address.ts";
import { lineEncoder, type Subjects } from "../../records/schema-records.ts";
import { addFormatOptions, formatsOf, type FormatOptions } from "../../records/format-options.ts";
import { lossWarner, plainDataWarner } from "../../records/schema-warnings.ts";
import { duration } from "../../options/quantities.ts";
import { collect, positive, wholeNumber } from "../cluster-command.ts";
import { lineBytesMaxFor, RECORD_BYTES_MAX } from "../../records/input-records.ts";
import { CODECS, produce, type ProduceRequest } from "../../records/produce.ts";
import { parseJsonLine, type OnLoss } from "../../records/record-json.ts";
import { DEFAULT_LINE_RULES, parseLine, type LineRecord, type LineRules } from "../../records/record-line.ts";
import { interruptExitCode, type ToolIo, type ToolRun } from "../../io/tool-io.ts";
import { addBootstrapOptions } from "../bootstrap-options.ts";
import { ExitCode } from "../../io/command-io.ts";
import { SIZE_KEY } from "../../profiles/settings.ts";
import { printAdvice } from "../../io/advice.ts";

export interface ProduceOptions
  extends BootstrapOptions, Pick<RegistryOptions, "registry" | "registryCa">, Subjects, FormatOptions {
  readonly timeout: number;
  readonly kcatHeaders?: boolean;
  readonly json?: boolean;
  readonly partition?: number;
  readonly repartition?: boolean;
  readonly key?: string;
  readonly header?: readonly string[];
  readonly keySeparator?: string;
  readonly headers?: boolean;
  readonly null?: string;
  readonly compression: string;
  readonly acks: string;
  readonly sync?: boolean;
  readonly transactionalId?: string;
  readonly transactionTimeout?: number;
}

const ACKS: Readonly<Record<string, -1 | 0 | 1>> = { all: -1, 0: 0, 1: 1 };

/** Sends each input line as a record. Exits with 0 only if every record was acknowledged, and committed if asked. */
export async function produceCommand(topic: string, options: ProduceOptions, io: ToolIo): Promise<number> {
  const { sync = false, timeout } = options;
  const rules = { ...lineRules(options), ...(options.kcatHeaders === true && { headersKeySeparator: "=" }) };
  const acks = ACKS[options.acks] ?? -1;
  const transaction = transactionOf(options);
  const formats = await formatsOf(options, io.host.disk);
  const encoded = encodedParts(options, formats);
  const parse = parserOf({ ...rules, acceptsPrintedHeaders: true }, options, encoded, lossWarner(formats, io.err));
  const encode = encoded.key || encoded.value ? await encoderOf(topic, options, formats, io) : undefined;
  const plainParts = PARTS.filter((part) => !encoded[part] && formats[part] === undefined);
  const registry = await registryOf(options, io.host.disk).catch(ignoreOperational);
  const warn = registry && (await plainDataWarner(registry, topic, plainParts, io.err));
  // In text and hex, a blank line is an empty value.
  const hasTypedValues = encoded.value && formats.value !== "hex" && !isCharset(formats.value);
  const recordBytesMax = await recordBytesMaxOf(options, io);
  const {
    ended,
    failed,
    errorCodes = [],
    isUnconfirmed = false,
  } = await produce(
    {
      bootstrap: await bootstrapOf(options),
      security: await securityOf(options, io, [SIZE_KEY]),
      clientId: "odradek-produce",
      topic,
      rules,
      parse: (line, number) => {
        const record = parse(line, number);
        warn?.(record);
        return record;
      },
      encode,
      isText: options.json === true || hasTypedValues || options.keySubject !== undefined,
      lineBytesMax: lineBytesMaxFor(recordBytesMax, options.json === true || encoded.key || encoded.value),
      sync,
      transaction,
      producer: {
        acks,
        codec: CODECS.get(options.compression) ?? 0,
        lingerMs: sync || io.interactive ? 0 : LINGER_MS,
        batchBytes: 131_072,
        bufferBytes: 33_554_432,
        recordBytesMax,
        retries: Infinity,
        giveUpAfterMs: timeout,
        retryBackoffMs: RETRY_MS,
        requestTimeoutMs: timeout,
        metadataTimeoutMs: timeout,
        metadataMaxAgeMs: 300_000,
        idempotent: acks === -1,
      },
    },
    io,
  );
  printAdvice(io, errorCodes);
  if (ended === "interrupt") return interruptExitCode(io.interrupt);
  if (isUnconfirmed) {
    io.err("a broker may have refused records. With --acks 0 it cannot say why, so try --acks 1");
    return ExitCode.failed;
  }
  return ended === "failure" || failed > 0 ? ExitCode.failed : ExitCode.ok;
}

/** Unless the client's file has a limit, the topic decides. With --acks 0, nobody would learn of its refusal. */
async function recordBytesMaxOf({ commandConfig = "", acks }: ProduceOptions, { host }: ToolIo): Promise<number> {
  const config = commandConfig === "" ? undefined : await readCommandConfig(host, commandConfig);
  return config?.number(SIZE_KEY) ?? (acks === "0" ? UNACKNOWLEDGED_BYTES_MAX : RECORD_BYTES_MAX);
}

function parserOf(
  rules: LineRules,
  options: ProduceOptions,
  encoded: Record<Part, boolean>,
  onLoss: OnLoss,
): (line: Buffer, number: number) => LineRecord {
  const { json = false, repartition = false, partition, key, header = [] } = options;
  if (repartition && !json) throw new UsageError("--repartition requires --json");
  const fixedKey = key === undefined ? undefined : Buffer.from(key);
  const addedHeaders = header.map(parseHeader);
  return (line, number) => {
    const record = json ? parseJsonLine(line, number, encoded, onLoss) : parseLine(line, number, rules);
    return {
      key: fixedKey ?? record.key,
      value: record.value,
      headers: joined(record.headers, addedHeaders),
      timestamp: record.timestamp,
      partition: repartition ? undefined : (partition ?? record.partition),
    };
  };
}

function joined<Item>(first: readonly Item[], second: readonly Item[]): readonly Item[] {
  if (first.length === 0) return second;
  return second.length === 0 ? first : [...first, ...second];
}

function parseHeader(text: string): LineRecord["headers"][number] {
  const at = text.search(/[:=]/);
  if (at < 1) throw new UsageError(`--header ${text}: expected NAME:VALUE or NAME=VALUE`);
  const value = text.slice(at + 1);
  // As in HTTP, blanks after a colon only set the value apart.
  return { key: text.slice(0, at), value: Buffer.from(text[at] === ":" ? value.replace(/^ +/, "") : value) };
}

/** Which parts are converted before they are sent. Throws ERR_USAGE for options that do not go together. */
function encodedParts(options: ProduceOptions, formats: Formats): Record<Part, boolean> {
  const { subject, keySubject, schemaVersion, message, keySeparator, key, json } = options;
  if (subject === undefined && (schemaVersion ?? message) !== undefined)
    throw new UsageError("--schema-version and --message require --subject");
  const hasKeys = [keySeparator, key, json].some((option) => option !== undefined);
  if (keySubject !== undefined && !hasKeys)
    throw new UsageError("--key-subject requires --key-separator, --key or --json");
  if (formats.key !== undefined && !hasKeys)
    throw new UsageError("--key-format requires --key-separator, --key or --json");
  const isEncoded = (part: Part, option: string, name: string | undefined): boolean => {
    if (formats[part] === undefined) return name !== undefined;
    if (name !== undefined) throw new UsageError(`${option} can't be used with --${part}-format: give one of them`);
    return formats[part] !== "text";
  };
  return { key: isEncoded("key", "--key-subject", keySubject), value: isEncoded("value", "--subject", subject) };
}

async function encoderOf(
  topic: string,
  options: ProduceOptions,
  formats: Formats,
  { host }: ToolIo,
): Promise<ProduceRequest["encode"]> {
  const hasSubject = (options.subject ?? options.keySubject) !== undefined;
  return lineEncoder(hasSubject ? await requireRegistry(options, host.disk) : undefined, topic, options, formats);
}

function transactionOf({ transactionalId, transactionTimeout, acks }: ProduceOptions): ProduceRequest["transaction"] {
  if (transactionalId === undefined) {
    if (transactionTimeout !== undefined) throw new UsageError("--transaction-timeout requires --transactional-id");
    return undefined;
  }
  if (transactionalId === "" || Buffer.byteLength(transactionalId) > ID_BYTES_MAX)
    throw new UsageError(`--transactional-id must have 1 to ${ID_BYTES_MAX} bytes`);
  if (acks !== "all") throw new UsageError("--transactional-id requires --acks all");
  const transactionTimeoutMs = transactionTimeout ?? TRANSACTION_TIMEOUT_MS;
  return { transactionalId, transactionTimeoutMs };
}

/** Throws ERR_USAGE if the flags would make lines ambiguous. Unlike Kafka's script, ignores separators not in use. */
export function lineRules({
  keySeparator,
  headers = false,
  null: nullMarker,
}: Pick<ProduceOptions, "keySeparator" | "headers" | "null">): LineRules {
  if (keySeparator === "") throw new UsageError("--key-separator is empty: give at least one character");
  const { headersDelimiter, headersSeparator, headersKeySeparator } = DEFAULT_LINE_RULES;
  const conflict = (flag: string): UsageError =>
    new UsageError(`--null ${JSON.stringify(nullMarker)} is also a separator of ${flag}: choose other text`);
  if (nullMarker !== undefined) {
    if (nullMarker === keySeparator) throw conflict("--key-separator");
    if (headers && [headersDelimiter, headersSeparator, headersKeySeparator].includes(nullMarker))
      throw conflict("--headers");
  }
  return { ...DEFAULT_LINE_RULES, ...(keySeparator !== undefined && { key: true, keySeparator }), headers, nullMarker };
}

const UNACKNOWLEDGED_BYTES_MAX = 1_048_576;
const LINGER_MS = 20;
const RETRY_MS = 250;
const TRANSACTION_TIMEOUT_MS = 60_000;
/** The limit of the protocol's field. */
const ID_BYTES_MAX = 0x7fff;

/** `run` provides the command's streams and exits the process with its exit code. */
export function addProduce(program: Command, directory: string, run: (command: ToolRun) => Promise<void>): void {
  const command = program.command("produce <topic>").description("send each line of standard input as a record");
  addFormatOptions(addRegistryAddressOptions(addBootstrapOptions(command, directory)))
    .option("-p, --partition <n>", "write to this partition (default: chosen by the key)", wholeNumber)
    .addOption(new Option("-k, --key <text>", "the key of every record").conflicts("keySeparator"))
    .option("-H, --header <name:value>", "add this header to every record; repeatable", collect)
    .addOption(
      new Option(
        "--json",
        "each line is a record from consume --json --raw; keeps its partition and timestamp",
      ).conflicts(["keySeparator", "headers", "null"]),
    )
    .addOption(new Option("--repartition", "with --json, choose partitions by the key instead").conflicts("partition"))
    .option("--subject <subject>", "each value is JSON, to be encoded with this subject's schema")
    .option("--schema-version <n>", "the version of --subject (default: the latest)", positive)
    .option("--message <name>", "the Protobuf message of --subject (default: the first)")
    .option("--key-subject <subject>", "each key is JSON, to be encoded with this subject's latest schema")
    .option(
      "--timeout <duration>",
      "how long to wait for the cluster before the first record is acknowledged, and after the input has ended",
      duration,
      30_000,
    )
    .option("--key-separator <text>", "split each line into key and value at the first occurrence of this text")
    .option("--headers", "each line starts with headers (a:1,b:2) followed by a tab")
    .addOption(
      new Option("--kcat-headers", "like --headers, for the a=1,b=2 that %h prints").implies({ headers: true }),
    )
    .option("--null <text>", "text that represents a null key, value (a tombstone) or header value, or no headers")
    .addOption(new Option("-z, --compression <codec>", "compression codec").choices([...CODECS.keys()]).default("none"))
    .addOption(
      new Option("--acks <acks>", "acknowledgements required for each record")
        .choices(Object.keys(ACKS))
        .default("all"),
    )
    .option("--sync", "send one record at a time and stop at the first failure")
    .option("--transactional-id <id>", "send all input in one transaction, which an error or a signal aborts")
    .option(
      "--transaction-timeout <duration>",
      `how long the transaction may stay open (default: ${TRANSACTION_TIMEOUT_MS})`,
      duration,
    )
    .action((topic: string, options: ProduceOptions) => run((io) => produceCommand(topic, options, io)));
}
