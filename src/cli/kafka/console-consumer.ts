import { rangeAssignor, roundRobinAssignor, type Assignor } from "../../kafka/client/consumer/assignors.ts";
import type { ConsumerSource } from "../../kafka/client/consumer/consumer.ts";
import { UsageError } from "../../lib/error.ts";
import { javaPattern } from "../../lib/java/java-pattern.ts";
import { parseBootstrap } from "../connection/bootstrap.ts";
import {
  ClientConfig,
  readLiteralProperties,
  readProperties,
  readTextProperties,
} from "../connection/client-properties.ts";
import { consume, type ConsumeOutcome, type ConsumeRequest } from "../records/consume.ts";
import { deserializerNamed } from "../records/deserializers.ts";
import { INTERNAL_FORMATTERS } from "../print/internal-records.ts";
import {
  DEFAULT_FORMAT,
  formatRecord,
  type RecordFormat,
  type RecordFormatter,
  type FieldFormatter,
} from "../print/records.ts";
import { interruptExitCode, type ToolIo } from "../io/tool-io.ts";
import type { GivenOptions, OptionSpec } from "./jopt.ts";
import { conflict, fileOption, pairOption } from "./options.ts";
import { ScriptExit, streamingScript, type Script } from "./script.ts";

/**
 * kafka-console-consumer.sh. Source: core/…/tools/ConsoleConsumer.scala of Apache Kafka 2.7.1, with additions from 3.8.
 */

export const CONSOLE_CONSUMER_OPTIONS: readonly OptionSpec[] = [
  {
    name: "bootstrap-server",
    arg: "required",
    requiredUnless: [],
    help: "Brokers to connect to, as a comma-separated list of host:port.",
  },
  { name: "topic", arg: "required", help: "Topic to consume." },
  { name: "include", arg: "required", help: "Consume all topics whose whole name matches this regular expression." },
  { name: "whitelist", arg: "required", help: "Older name of --include." },
  { name: "partition", arg: "required", type: "int", onlyWith: ["topic"], help: "Consume only this partition." },
  {
    name: "offset",
    arg: "required",
    onlyWith: ["partition"],
    help: "Where to start in --partition: an offset, earliest or latest (default: latest).",
  },
  { name: "from-beginning", arg: "none", help: "Start at the earliest offset, unless the group has a committed one." },
  { name: "group", arg: "required", help: "Consumer group to join." },
  { name: "max-messages", arg: "required", type: "int", help: "Exit after this many records." },
  { name: "timeout-ms", arg: "required", type: "int", help: "Exit if no record arrives for this many milliseconds." },
  { name: "isolation-level", arg: "required", help: "read_uncommitted or read_committed (default: read_uncommitted)." },
  {
    name: "formatter",
    arg: "required",
    help:
      "kafka.tools.DefaultMessageFormatter, LoggingMessageFormatter or NoOpMessageFormatter, or one of Kafka's " +
      "formatters for __consumer_offsets and __transaction_state.",
  },
  {
    name: "property",
    arg: "required",
    list: true,
    help:
      "Formatter property, as key=value. Keys: print.timestamp, print.partition, print.offset, print.delivery, print.epoch, " +
      "print.headers, print.key, print.value, key.separator, line.separator, headers.separator, " +
      "null.literal, key.deserializer, value.deserializer, headers.deserializer.",
  },
  { name: "formatter-config", arg: "required", help: "File with formatter properties." },
  {
    name: "key-deserializer",
    arg: "required",
    help: "Deserializer for keys: a class in org.apache.kafka.common.serialization.",
  },
  {
    name: "value-deserializer",
    arg: "required",
    help: "Deserializer for values: a class in org.apache.kafka.common.serialization.",
  },
  { name: "consumer-property", arg: "required", list: true, help: "Consumer config, as key=value." },
  { name: "consumer.config", arg: "required", help: "Properties file with consumer configs." },
  { name: "skip-message-on-error", arg: "none", help: "Skip records that can't be formatted instead of exiting." },
  { name: "enable-systest-events", arg: "none", help: "Print shutdown_complete on exit." },
];

const CONSUMER_PROPERTIES = [
  "client.id",
  "group.id",
  "group.instance.id",
  "auto.offset.reset",
  "enable.auto.commit",
  "auto.commit.interval.ms",
  "isolation.level",
  "fetch.min.bytes",
  "fetch.max.bytes",
  "fetch.max.wait.ms",
  "max.partition.fetch.bytes",
  "session.timeout.ms",
  "heartbeat.interval.ms",
  "max.poll.interval.ms",
  "partition.assignment.strategy",
  "exclude.internal.topics",
  "allow.auto.create.topics",
  "metadata.max.age.ms",
  "request.timeout.ms",
];

/** Bound of the random number in a generated group id, the same as in Apache's tool. */
const GENERATED_GROUPS = 100_000;

const SCRIPT: Script<ToolIo> = { name: "kafka-console-consumer.sh", specs: CONSOLE_CONSUMER_OPTIONS };

export const consoleConsumer = streamingScript(SCRIPT, async (options, io) =>
  reportEnd(await consume(await requestOf(options, io), io), options, io),
);

/** Exits with 0 on --max-messages, on --timeout-ms, or when the output is closed. Prints the count to stderr. */
export async function reportEnd({ ended, count }: ConsumeOutcome, options: GivenOptions, io: ToolIo): Promise<number> {
  io.err(`Processed a total of ${count} messages`);
  if (options.has("enable-systest-events")) await io.output.write(Buffer.from("shutdown_complete\n"));
  if (ended === "interrupt") return interruptExitCode(io.interrupt);
  return ended === "failure" ? ScriptExit.failed : ScriptExit.ok;
}

async function requestOf(options: GivenOptions, io: ToolIo): Promise<ConsumeRequest> {
  const settings = new ClientConfig(
    await readProperties({
      disk: io.host.disk,
      file: fileOption(options, "consumer.config"),
      pairs: pairOption(options, "consumer-property"),
    }),
    CONSUMER_PROPERTIES,
  );
  for (const notice of settings.notices) io.err(notice);
  const problem =
    conflict(options, "from-beginning", ["offset"]) ?? conflict(options, "topic", ["include", "whitelist"]);
  if (problem !== undefined) throw new UsageError(problem);
  const given = settings.word("auto.offset.reset", ["earliest", "latest", "none"]);
  const fromBeginning = options.has("from-beginning");
  if (fromBeginning && given !== undefined && given !== "earliest")
    throw new UsageError(`--from-beginning can't be used with auto.offset.reset=${given}`);
  const isolation =
    options.one("isolation-level") ?? settings.word("isolation.level", ["read_uncommitted", "read_committed"]);
  if (isolation !== undefined && isolation !== "read_uncommitted" && isolation !== "read_committed")
    throw new UsageError(`--isolation-level ${isolation}: expected read_uncommitted or read_committed`);
  return {
    bootstrap: parseBootstrap(options.one("bootstrap-server") ?? "", "--bootstrap-server"),
    security: await settings.security(io.host),
    clientId: settings.text("client.id") ?? "console-consumer",
    requestTimeoutMs: settings.number("request.timeout.ms") ?? 30_000,
    consumer: {
      source: await sourceOf(options, settings, io),
      reset: given ?? (fromBeginning ? "earliest" : "latest"),
      readCommitted: isolation === "read_committed",
      fetchBytesMin: settings.number("fetch.min.bytes") ?? 1,
      fetchBytesMax: settings.number("fetch.max.bytes") ?? 52_428_800,
      fetchWaitMs: settings.number("fetch.max.wait.ms") ?? 500,
      partitionBytesMax: settings.number("max.partition.fetch.bytes") ?? 1_048_576,
      metadataMaxAgeMs: settings.number("metadata.max.age.ms") ?? 300_000,
      createTopics: settings.flag("allow.auto.create.topics") ?? true,
    },
    ...limitsOf(options),
    format: await formatOf(options, io, "property"),
    skipErrors: options.has("skip-message-on-error"),
  };
}

export function limitsOf(options: GivenOptions): Pick<ConsumeRequest, "recordsMax" | "idleMs"> {
  const max = options.number("max-messages") ?? -1;
  const timeoutMs = options.number("timeout-ms") ?? -1;
  return {
    recordsMax: max === -1 ? Infinity : max,
    idleMs: timeoutMs < 0 ? undefined : timeoutMs,
  };
}

async function sourceOf(options: GivenOptions, settings: ClientConfig, io: ToolIo): Promise<ConsumerSource> {
  const topic = options.one("topic");
  const included = options.has("include") ? "include" : "whitelist";
  const pattern = options.one(included);
  if (topic === undefined && pattern === undefined) throw new UsageError("--topic or --include is required");
  const groupId = await groupOf(options, settings, io, { file: "consumer.config", pairs: "consumer-property" });
  const partition = options.number("partition");
  if (topic !== undefined && partition !== undefined) {
    if (groupId !== undefined)
      throw new UsageError("--partition can't be used with a group: the group assigns partitions");
    return { kind: "partitions", partitions: [{ topic, partition, offset: offsetOf(options) }] };
  }
  const topics = topic === undefined ? javaPattern(pattern ?? "", `--${included}`) : [topic];
  return {
    kind: "group",
    groupId: groupId ?? `console-consumer-${io.host.random.below(GENERATED_GROUPS)}`,
    topics,
    internal: settings.flag("exclude.internal.topics") === false,
    instanceId: settings.text("group.instance.id"),
    sessionTimeoutMs: settings.number("session.timeout.ms", 1) ?? 10_000,
    heartbeatMs: settings.number("heartbeat.interval.ms", 1) ?? 3000,
    pollIntervalMsMax: settings.number("max.poll.interval.ms", 1) ?? 300_000,
    autoCommitMs:
      (settings.flag("enable.auto.commit") ?? groupId !== undefined)
        ? (settings.number("auto.commit.interval.ms") ?? 5000)
        : undefined,
    ...(settings.text("partition.assignment.strategy") !== undefined && {
      assignors: settings.parsed("partition.assignment.strategy", assignorsOf, [...ASSIGNORS.keys()].join(", ")) ?? [],
    }),
  };
}

const ASSIGNORS: ReadonlyMap<string, Assignor> = new Map([
  ["org.apache.kafka.clients.consumer.RangeAssignor", rangeAssignor],
  ["org.apache.kafka.clients.consumer.RoundRobinAssignor", roundRobinAssignor],
]);

function assignorsOf(text: string): Assignor[] | undefined {
  const assignors = text.split(",").flatMap((name) => ASSIGNORS.get(name.trim()) ?? []);
  return assignors.length === text.split(",").length ? assignors : undefined;
}

/** The group id from the options and properties, or undefined if none is given. */
export async function groupOf(
  options: GivenOptions,
  settings: ClientConfig,
  io: ToolIo,
  optionNames: { readonly file: string; readonly pairs: string },
): Promise<string | undefined> {
  const inFile = await readLiteralProperties({ disk: io.host.disk, file: fileOption(options, optionNames.file) });
  const inPairs = await readLiteralProperties({ disk: io.host.disk, pairs: pairOption(options, optionNames.pairs) });
  const given = [options.one("group"), inPairs.get("group.id")?.value.trim(), inFile.get("group.id")?.value.trim()];
  const groups = new Set(given.filter((group) => group !== undefined));
  if (groups.size > 1) throw new UsageError(`conflicting group ids: ${[...groups].join(", ")}`);
  return options.one("group") ?? settings.text("group.id");
}

function offsetOf(options: GivenOptions): number | "earliest" | "latest" {
  const text = options.one("offset")?.toLowerCase() ?? (options.has("from-beginning") ? "earliest" : "latest");
  if (text === "earliest" || text === "latest") return text;
  const offset = Number(text);
  if (!/^\+?\d+$/.test(text) || !Number.isSafeInteger(offset))
    throw new UsageError(`--offset ${text}: expected earliest, latest or an offset`);
  return offset;
}

const FORMATTER = /^(?:kafka\.tools|org\.apache\.kafka\.tools\.consumer)\.(Default|Logging|NoOp)MessageFormatter$/;
const PRINTED = ["timestamp", "partition", "offset", "delivery", "epoch", "headers", "key", "value"] as const;
const FORMAT_PROPERTIES = [
  ...PRINTED.map((field) => `print.${field}`),
  "key.separator",
  "line.separator",
  "headers.separator",
  "null.literal",
  "key.deserializer",
  "value.deserializer",
  "headers.deserializer",
];

export async function formatOf(options: GivenOptions, io: ToolIo, propertyOption: string): Promise<RecordFormatter> {
  const named = options.one("formatter") ?? "kafka.tools.DefaultMessageFormatter";
  const internal = INTERNAL_FORMATTERS.get(named);
  if (internal !== undefined)
    return ({ key, value }) => {
      const line = key === null ? undefined : internal(key, value);
      return line === undefined ? [] : [Buffer.from(`${line}\n`)];
    };
  const kind = FORMATTER.exec(named)?.[1];
  if (kind === undefined)
    throw new UsageError(
      `--formatter ${named}: Java classes can't be loaded; the built-in formatters are ` +
        "kafka.tools.DefaultMessageFormatter, LoggingMessageFormatter and NoOpMessageFormatter, and " +
        `${[...INTERNAL_FORMATTERS.keys()].join(", ")}. In a shell, put a name with a $ in single quotes`,
    );
  const properties = await readTextProperties(
    { disk: io.host.disk, file: fileOption(options, "formatter-config"), pairs: pairOption(options, propertyOption) },
    FORMAT_PROPERTIES,
    io.err,
  );
  const bytes = (key: string, otherwise: Buffer): Buffer => {
    const text = properties.get(key);
    return text === undefined ? otherwise : Buffer.from(text);
  };
  const deserializer = (key: string, option?: string): FieldFormatter | undefined => {
    const className = (option === undefined ? undefined : options.one(option)) || properties.get(key)?.trim();
    if (className === undefined) return undefined;
    const show = deserializerNamed(className);
    if (show === undefined)
      throw new UsageError(
        `${key} ${className}: supported are the deserializers in org.apache.kafka.common.serialization for ` +
          "String, ByteArray, Bytes, Short, Integer, Long, Float, Double and UUID",
      );
    return show;
  };
  const printed = PRINTED.map((field) => [
    field,
    (properties.get(`print.${field}`)?.trim().toLowerCase() ?? String(field === "value")) === "true",
  ]);
  const format: RecordFormat = {
    ...DEFAULT_FORMAT,
    ...Object.fromEntries(printed),
    keySeparator: bytes("key.separator", DEFAULT_FORMAT.keySeparator),
    lineSeparator: bytes("line.separator", DEFAULT_FORMAT.lineSeparator),
    headersSeparator: bytes("headers.separator", DEFAULT_FORMAT.headersSeparator),
    nullLiteral: bytes("null.literal", DEFAULT_FORMAT.nullLiteral),
    showKey: deserializer("key.deserializer", "key-deserializer"),
    showValue: deserializer("value.deserializer", "value-deserializer"),
    showHeader: deserializer("headers.deserializer"),
  };
  if (kind === "NoOp") return () => [];
  return (record) => {
    if (kind === "Logging") io.err(`key:${String(record.key)}, value:${String(record.value)}`);
    return formatRecord(record, format);
  };
}
