import { UsageError } from "../../lib/error.ts";
import { parseBootstrap } from "../connection/bootstrap.ts";
import { ClientConfig, readProperties, readTextProperties } from "../connection/client-properties.ts";
import { lineBytesMaxFor } from "../records/input-records.ts";
import { CODECS, produce, type ProduceRequest } from "../records/produce.ts";
import { DEFAULT_LINE_RULES, ruleConflict, type LineRules } from "../records/record-line.ts";
import { interruptExitCode, type ToolIo } from "../io/tool-io.ts";
import type { GivenOptions, OptionSpec } from "./jopt.ts";
import { fileOption, pairOption } from "./options.ts";
import { ScriptExit, streamingScript, type Script } from "./script.ts";

/**
 * kafka-console-producer.sh. Source: core/…/tools/ConsoleProducer.scala of Apache Kafka 2.7.1, with improvements from
 * 3.8.
 */

export const CONSOLE_PRODUCER_OPTIONS: readonly OptionSpec[] = [
  { name: "topic", arg: "required", requiredUnless: [], help: "Topic to produce to." },
  {
    name: "bootstrap-server",
    arg: "required",
    requiredUnless: ["broker-list"],
    help: "Brokers to connect to, as a comma-separated list of host:port.",
  },
  { name: "broker-list", arg: "required", help: "Older name of --bootstrap-server." },
  { name: "sync", arg: "none", help: "Wait for each record's acknowledgement." },
  {
    name: "compression-codec",
    arg: "optional",
    help: "none, gzip, snappy, lz4 or zstd; gzip if given without a value (default: none).",
  },
  {
    name: "timeout",
    arg: "required",
    type: "int",
    help: "Milliseconds that a batch waits for more records (default: 1000).",
  },
  { name: "batch-size", arg: "required", type: "int", help: "Batch size in bytes (default: 16384)." },
  {
    name: "max-partition-memory-bytes",
    arg: "required",
    type: "long",
    help: "Batch size in bytes; overrides --batch-size.",
  },
  {
    name: "max-memory-bytes",
    arg: "required",
    type: "long",
    help: "Maximum bytes of records waiting to be sent (default: 33554432).",
  },
  { name: "request-required-acks", arg: "required", help: "Required acknowledgements: all, -1, 0 or 1 (default: -1)." },
  {
    name: "request-timeout-ms",
    arg: "required",
    type: "int",
    help: "Milliseconds to wait for a response (default: 1500).",
  },
  {
    name: "message-send-max-retries",
    arg: "required",
    type: "int",
    help: "Maximum number of retries for a batch (default: 3).",
  },
  {
    name: "retry-backoff-ms",
    arg: "required",
    type: "int",
    help: "Milliseconds to wait before a retry (default: 100).",
  },
  {
    name: "max-block-ms",
    arg: "required",
    type: "long",
    help: "Milliseconds to wait for a broker and for the topic's metadata (default: 60000).",
  },
  {
    name: "metadata-expiry-ms",
    arg: "required",
    type: "long",
    help: "Milliseconds after which metadata is refreshed (default: 300000).",
  },
  { name: "socket-buffer-size", arg: "required", type: "int", ignored: true, help: "No effect." },
  {
    name: "line-reader",
    arg: "required",
    help: "Line reader class. Only kafka.tools.ConsoleProducer$LineMessageReader is supported.",
  },
  {
    name: "property",
    arg: "required",
    list: true,
    help:
      "Line reader property, as key=value. Keys: parse.key, key.separator, parse.headers, " +
      "headers.delimiter, headers.separator, headers.key.separator, null.marker, ignore.error.",
  },
  { name: "reader-config", arg: "required", help: "File with line reader properties." },
  { name: "producer-property", arg: "required", list: true, help: "Producer config, as key=value." },
  { name: "producer.config", arg: "required", help: "Properties file with producer configs." },
];

const READERS: readonly (string | undefined)[] = [
  undefined,
  "kafka.tools.ConsoleProducer$LineMessageReader",
  "org.apache.kafka.tools.LineMessageReader",
];
const READER_PROPERTIES = [
  "topic",
  "parse.key",
  "key.separator",
  "parse.headers",
  "headers.delimiter",
  "headers.separator",
  "headers.key.separator",
  "null.marker",
  "ignore.error",
];
const PRODUCER_PROPERTIES = [
  "client.id",
  "acks",
  "linger.ms",
  "batch.size",
  "compression.type",
  "max.request.size",
  "enable.idempotence",
  "retries",
  "retry.backoff.ms",
  "request.timeout.ms",
  "max.block.ms",
  "metadata.max.age.ms",
  "buffer.memory",
];

const SCRIPT: Script<ToolIo> = { name: "kafka-console-producer.sh", specs: CONSOLE_PRODUCER_OPTIONS };

/**
 * Like Apache's tool, reports unacknowledged records but still exits with 0. Exits with 1 if a line can't be parsed, or
 * if a send fails with --sync.
 */
export const consoleProducer = streamingScript(SCRIPT, async (options, io) => {
  const { ended } = await produce(await requestOf(options, io), io);
  if (ended === "interrupt") return interruptExitCode(io.interrupt);
  return ended === "failure" ? ScriptExit.failed : ScriptExit.ok;
});

async function requestOf(options: GivenOptions, io: ToolIo): Promise<ProduceRequest> {
  const [server = options.one("broker-list") ?? "", via] = options.has("bootstrap-server")
    ? [options.one("bootstrap-server"), "--bootstrap-server"]
    : [undefined, "--broker-list"];
  const settings = new ClientConfig(
    await readProperties({
      disk: io.host.disk,
      file: fileOption(options, "producer.config"),
      pairs: pairOption(options, "producer-property"),
    }),
    PRODUCER_PROPERTIES,
  );
  for (const notice of settings.notices) io.err(notice);
  if (!options.has("compression-codec") && (settings.text("compression.type") ?? "none") !== "none")
    io.err("compression.type has no effect, as in Apache's tool: use --compression-codec");
  const sync = options.has("sync");
  /** A command-line option overrides the producer config. */
  const numberOption = (option: string, key: string, otherwise: number): number => {
    const given = options.number(option);
    if (given !== undefined && given < 0) throw new UsageError(`--${option} ${given}: must not be negative`);
    return given ?? settings.number(key) ?? otherwise;
  };
  const acks = options.has("request-required-acks")
    ? acksOf(options.one("request-required-acks") ?? "")
    : (settings.parsed("acks", (text) => ACKS.get(text.toLowerCase()), ACKS_EXPECTED) ?? -1);
  const idempotent = settings.flag("enable.idempotence");
  if (idempotent === true && acks !== -1) throw new UsageError("enable.idempotence requires acks=all");
  const recordBytesMax = settings.number("max.request.size") ?? 1_048_576;
  return {
    bootstrap: parseBootstrap(server, via),
    security: await settings.security(io.host),
    clientId: settings.text("client.id") ?? "console-producer",
    topic: options.one("topic") ?? "",
    rules: await rulesOf(options, io),
    lineBytesMax: lineBytesMaxFor(recordBytesMax),
    sync,
    producer: {
      acks,
      codec: codecOf(options),
      // Lingering is pointless when records are sent one at a time.
      lingerMs: sync ? 0 : numberOption("timeout", "linger.ms", 1000),
      batchBytes: numberOption(
        options.has("max-partition-memory-bytes") ? "max-partition-memory-bytes" : "batch-size",
        "batch.size",
        16_384,
      ),
      bufferBytes: numberOption("max-memory-bytes", "buffer.memory", 33_554_432),
      recordBytesMax,
      retries: numberOption("message-send-max-retries", "retries", 3),
      retryBackoffMs: numberOption("retry-backoff-ms", "retry.backoff.ms", 100),
      requestTimeoutMs: numberOption("request-timeout-ms", "request.timeout.ms", 1500),
      metadataTimeoutMs: numberOption("max-block-ms", "max.block.ms", 60_000),
      metadataMaxAgeMs: numberOption("metadata-expiry-ms", "metadata.max.age.ms", 300_000),
      idempotent: idempotent ?? acks === -1,
    },
  };
}

const ACKS: ReadonlyMap<string, -1 | 0 | 1> = new Map([
  ["all", -1],
  ["-1", -1],
  ["0", 0],
  ["1", 1],
]);
const ACKS_EXPECTED = "all, -1, 0 or 1";

function acksOf(text: string): -1 | 0 | 1 {
  const acks = ACKS.get(text.toLowerCase());
  if (acks === undefined) throw new UsageError(`--request-required-acks ${text}: expected ${ACKS_EXPECTED}`);
  return acks;
}

/** Ignores compression.type: as in Apache's tool, even the option's default overrides it. */
function codecOf(options: GivenOptions): number {
  if (!options.has("compression-codec")) return CODECS.get("none") ?? 0;
  const name = options.one("compression-codec") || "gzip";
  const codec = CODECS.get(name);
  if (codec === undefined)
    throw new UsageError(`--compression-codec ${name}: expected ${[...CODECS.keys()].join(", ")}`);
  return codec;
}

async function rulesOf(options: GivenOptions, io: ToolIo): Promise<LineRules> {
  const reader = options.one("line-reader");
  if (!READERS.includes(reader))
    throw new UsageError(
      `--line-reader ${reader}: Java classes can't be loaded; omit the option to use the built-in line reader`,
    );
  const properties = await readTextProperties(
    { disk: io.host.disk, file: fileOption(options, "reader-config"), pairs: pairOption(options, "property") },
    READER_PROPERTIES,
    io.err,
  );
  const text = (key: string): string | undefined => properties.get(key);
  const flag = (key: string): boolean => text(key)?.trim().toLowerCase() === "true";
  const rules: LineRules = {
    key: flag("parse.key"),
    keySeparator: text("key.separator") ?? DEFAULT_LINE_RULES.keySeparator,
    headers: flag("parse.headers"),
    headersDelimiter: text("headers.delimiter") ?? DEFAULT_LINE_RULES.headersDelimiter,
    headersSeparator: text("headers.separator") ?? DEFAULT_LINE_RULES.headersSeparator,
    headersKeySeparator: text("headers.key.separator") ?? DEFAULT_LINE_RULES.headersKeySeparator,
    lenient: flag("ignore.error"),
    nullMarker: text("null.marker"),
  };
  const conflict = ruleConflict(rules);
  if (conflict !== undefined) throw new UsageError(conflict);
  return rules;
}
