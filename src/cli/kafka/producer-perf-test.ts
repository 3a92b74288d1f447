import { resolve } from "node:path";
import { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { BATCH_HEADER_BYTES, Codec } from "../../kafka/records/batch.ts";
import { UsageError } from "../../lib/error.ts";
import { javaPattern } from "../../lib/java/java-pattern.ts";
import { errorReporter, parseBootstrap, waitForCluster } from "../connection/bootstrap.ts";
import { ClientConfig, readProperties } from "../connection/client-properties.ts";
import { waitReporter } from "../connection/wait-reporter.ts";
import { LoadProducer, RECORD_OVERHEAD_BYTES, type LoadSettings } from "../perf/load-producer.ts";
import { awaitTopic, initTransactions, newProducerIdentity, produceLoad, type Load } from "../perf/produce-load.ts";
import { ProduceStats } from "../perf/produce-stats.ts";
import { metricsTable, Report } from "../perf/report.ts";
import { CODECS } from "../records/produce.ts";
import { interruptExitCode, unlessAborted, type ToolIo } from "../io/tool-io.ts";
import type { GivenOptions, OptionSpec } from "./jopt.ts";
import { exactlyOne, fileOption, pairOption } from "./options.ts";
import { ScriptExit, streamingScript, type Script } from "./script.ts";
import { readUserFile } from "../options/user-file.ts";

/** kafka-producer-perf-test.sh. Source: tools/…/ProducerPerformance.java of Apache Kafka 2.7.1. */

export const PRODUCER_PERF_OPTIONS: readonly OptionSpec[] = [
  { name: "topic", arg: "required", requiredUnless: [], help: "Topic to produce to." },
  { name: "num-records", arg: "required", type: "long", requiredUnless: [], help: "Number of records to send." },
  { name: "throughput", arg: "required", requiredUnless: [], help: "Records per second, or -1 for no limit." },
  { name: "record-size", arg: "required", type: "int", help: "Size of each record's value in bytes." },
  { name: "payload-file", arg: "required", help: "File of values to pick from at random, instead of --record-size." },
  {
    name: "payload-delimiter",
    arg: "required",
    help: "Regular expression that separates the values in --payload-file (default: \\n).",
  },
  {
    name: "producer-props",
    arg: "required",
    list: true,
    requiredUnless: ["producer.config"],
    help: "Producer configs, as key=value separated by spaces. bootstrap.servers is required.",
  },
  { name: "producer.config", arg: "required", help: "Properties file with producer configs." },
  { name: "print-metrics", arg: "none", help: "Print the producer's metrics at the end." },
  { name: "transactional-id", arg: "required", help: "Transactional id, used only with --transaction-duration-ms." },
  {
    name: "transaction-duration-ms",
    arg: "required",
    type: "long",
    help: "Commit a transaction every this many milliseconds (default: 0, no transactions).",
  },
];

const PRODUCER_PROPERTIES = [
  "acks",
  "batch.size",
  "buffer.memory",
  "client.id",
  "compression.type",
  "delivery.timeout.ms",
  "enable.idempotence",
  "linger.ms",
  "max.block.ms",
  "max.in.flight.requests.per.connection",
  "max.request.size",
  "request.timeout.ms",
  "retries",
  "retry.backoff.ms",
  "transaction.timeout.ms",
];

const DEFAULT_TRANSACTIONAL_ID = "performance-producer-default-transactional-id";
const ACKS = { all: -1, "-1": -1, "0": 0, "1": 1 } as const;
/** Brokers remember this many batches of each producer. */
const IDEMPOTENT_IN_FLIGHT_MAX = 5;
const PAYLOAD_FILE_BYTES_MAX = 256 * 1024 * 1024;

const SCRIPT: Script<ToolIo> = {
  name: "kafka-producer-perf-test.sh",
  specs: PRODUCER_PERF_OPTIONS,
  syntax: "argparse",
};

/** Exits with 1, without a result, as soon as a record can't be delivered. */
export const producerPerfTest = streamingScript(SCRIPT, async (options, io) => {
  const { host } = io;
  const config = new ClientConfig(
    await readProperties({
      disk: host.disk,
      file: fileOption(options, "producer.config"),
      pairs: pairOption(options, "producer-props"),
    }),
    PRODUCER_PROPERTIES,
  );
  for (const notice of config.notices) io.err(notice);
  const servers = config.text("bootstrap.servers");
  if (servers === undefined) throw new UsageError("no brokers given: add --producer-props bootstrap.servers=HOST:PORT");
  const bootstrap = parseBootstrap(servers, "bootstrap.servers");
  const settings = settingsOf(options, config);
  const clientId = config.text("client.id") ?? "producer-1";
  const blockMs = config.number("max.block.ms") ?? 60_000;
  const report = new Report(io);
  const { requestTimeoutMs } = settings;
  const security = await config.security(host);
  const client = new KafkaClient({
    host,
    bootstrap,
    security,
    clientId,
    requestTimeoutMs,
    onWait: waitReporter(host, io.err),
    random: host.random,
  });
  let producer: LoadProducer | undefined;

  const measure = async (load: Load): Promise<number> => {
    await waitForCluster(client, bootstrap, blockMs, io.err);
    await awaitTopic(client, settings.topic, blockMs);
    const transactions = await initTransactions(client, settings, {
      durationMs: options.number("transaction-duration-ms") ?? 0,
      timeoutMs: config.number("transaction.timeout.ms", 1) ?? 60_000,
    });
    const identity =
      transactions === undefined && config.flag("enable.idempotence") === true
        ? await newProducerIdentity(client)
        : undefined;
    const nowMs = (): number => Math.floor(host.clock.monotonicMs());
    const stats = new ProduceStats(nowMs());
    producer = new LoadProducer(client, settings, {
      acknowledged: (batch) => {
        const line = stats.acknowledged(batch, nowMs());
        if (line !== undefined) report.print(line);
      },
      retrying: errorReporter(host, io.err),
    });
    if (identity !== undefined) producer.identify(identity);
    await produceLoad(host, producer, load, transactions);
    report.print(stats.summary(nowMs()));
    if (options.has("print-metrics"))
      report.print(
        ...metricsTable("producer-metrics", clientId, {
          "record-retry-total": producer.retriedRecords,
          "record-send-total": stats.records + producer.retriedRecords,
          "records-per-request-avg": (stats.records + producer.retriedRecords) / producer.requestCount,
          "request-total": producer.requestCount,
        }),
      );
    return ScriptExit.ok;
  };

  try {
    const load = await loadOf(options, settings, io, report);
    return (await unlessAborted(measure(load), io.interrupt)) ?? interruptExitCode(io.interrupt);
  } finally {
    producer?.close();
    await client.close();
    await report.flush();
  }
});

/** The defaults are those of Apache Kafka 2.7.1's producer. */
function settingsOf(options: GivenOptions, config: ClientConfig): LoadSettings {
  const transactional = (options.number("transaction-duration-ms") ?? 0) > 0;
  const idempotent = transactional || config.flag("enable.idempotence") === true;
  const acks = ACKS[config.word("acks", ["all", "-1", "0", "1"]) ?? (idempotent ? "all" : "1")];
  const inFlightMax = config.number("max.in.flight.requests.per.connection", 1) ?? 5;
  if (idempotent && (acks !== -1 || inFlightMax > IDEMPOTENT_IN_FLIGHT_MAX))
    throw new UsageError(
      "enable.idempotence, which transactions imply, requires acks=all and max.in.flight.requests.per.connection of at most " +
        `${IDEMPOTENT_IN_FLIGHT_MAX}`,
    );
  return {
    topic: options.one("topic") ?? "",
    transactionalId: transactional ? (options.one("transactional-id") ?? DEFAULT_TRANSACTIONAL_ID) : null,
    acks,
    codec: CODECS.get(config.word("compression.type", [...CODECS.keys()]) ?? "none") ?? Codec.none,
    lingerMs: config.number("linger.ms") ?? 0,
    batchBytes: config.number("batch.size") ?? 16_384,
    bufferBytes: config.number("buffer.memory", 1) ?? 33_554_432,
    requestBytesMax: config.number("max.request.size") ?? 1_048_576,
    inFlightMax,
    retries: config.number("retries") ?? Infinity,
    retryBackoffMs: config.number("retry.backoff.ms") ?? 100,
    requestTimeoutMs: config.number("request.timeout.ms", 1) ?? 30_000,
    deliveryTimeoutMs: config.number("delivery.timeout.ms") ?? 120_000,
  };
}

async function loadOf(options: GivenOptions, settings: LoadSettings, io: ToolIo, report: Report): Promise<Load> {
  const problem = exactlyOne(options, ["record-size", "payload-file"]);
  if (problem !== undefined) throw new UsageError(problem);
  const records = options.number("num-records") ?? 0;
  if (records < 1) throw new UsageError(`--num-records ${records}: must be at least 1`);
  const rate = options.number("throughput") ?? 0;
  if (!(rate < 0 || rate > 0))
    throw new UsageError(`--throughput ${options.one("throughput")}: expected a positive number, or -1 for no limit`);
  const checkSize = (size: number): void => {
    const sizeMax = settings.requestBytesMax - BATCH_HEADER_BYTES - RECORD_OVERHEAD_BYTES;
    if (size < 0 || size > sizeMax)
      throw new UsageError(`a record of ${size} bytes can't be sent: max.request.size allows 0 to ${sizeMax}`);
  };
  const size = options.number("record-size");
  if (size !== undefined) checkSize(size);
  const payloads = size === undefined ? await readPayloads(options, io, report) : [randomLetters(size, io)];
  for (const { length } of payloads) checkSize(length);
  return { records, rate: rate < 0 ? Infinity : rate, payloads };
}

function randomLetters(size: number, { host }: ToolIo): Buffer {
  return Buffer.from(new Uint8Array(size).map(() => "A".charCodeAt(0) + host.random.below(26)));
}

/** Splits like Java's String.split, but byte by byte, so that values in any encoding are sent unchanged. */
async function readPayloads(options: GivenOptions, io: ToolIo, report: Report): Promise<Buffer[]> {
  const file = { option: "--payload-file", path: options.one("payload-file") ?? "" };
  const pattern = Buffer.from(options.one("payload-delimiter") ?? "\\n").toString("latin1");
  const delimiter = new RegExp(javaPattern(pattern, "--payload-delimiter"), "g");
  report.print(`Reading payloads from: ${resolve(file.path)}`);
  const bytes = await readUserFile(io.host.disk, file, PAYLOAD_FILE_BYTES_MAX);
  const payloads: Buffer[] = [];
  let at = 0;
  for (const { index, 0: separator } of bytes.toString("latin1").matchAll(delimiter)) {
    if (index + separator.length > 0) payloads.push(bytes.subarray(at, index));
    at = index + separator.length;
  }
  payloads.push(bytes.subarray(at));
  while (payloads.at(-1)?.length === 0) payloads.pop();
  if (payloads.length === 0) throw new UsageError(`--payload-file: ${file.path} contains no values`);
  report.print(`Number of messages read: ${payloads.length}`);
  return payloads;
}
