import { within } from "../../host/wait.ts";
import { Consumer, type ConsumerOptions } from "../../kafka/client/consumer/consumer.ts";
import { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { UsageError } from "../../lib/error.ts";
import { errorReporter, parseBootstrap } from "../connection/bootstrap.ts";
import { ClientConfig, readProperties } from "../connection/client-properties.ts";
import { waitReporter } from "../connection/wait-reporter.ts";
import { RecordCounter } from "../perf/record-counter.ts";
import { metricsTable, MIB, perSecond, Report } from "../perf/report.ts";
import { dateFormat, PERF_TEST_PATTERN } from "../print/date-format.ts";
import { interruptExitCode, type ToolIo } from "../io/tool-io.ts";
import type { GivenOptions, OptionSpec } from "./jopt.ts";
import { fileOption } from "./options.ts";
import { ScriptExit, streamingScript, type Script } from "./script.ts";

/** kafka-consumer-perf-test.sh. Source: core/…/tools/ConsumerPerformance.scala of Apache Kafka 2.7.1. */

export const CONSUMER_PERF_OPTIONS: readonly OptionSpec[] = [
  {
    name: "bootstrap-server",
    arg: "required",
    requiredUnless: ["broker-list"],
    help: "Brokers to connect to, as a comma-separated list of host:port.",
  },
  { name: "broker-list", arg: "required", help: "Older name of --bootstrap-server." },
  { name: "topic", arg: "required", requiredUnless: [], help: "Topic to consume." },
  { name: "messages", arg: "required", type: "long", requiredUnless: [], help: "Number of records to consume." },
  { name: "group", arg: "required", help: "Consumer group to join (default: a new one)." },
  { name: "from-latest", arg: "none", help: "Start at the end, unless the group has a committed offset." },
  { name: "fetch-size", arg: "required", type: "int", help: "Bytes per partition and fetch (default: 1048576)." },
  {
    name: "timeout",
    arg: "optional",
    type: "long",
    help: "Stop if no record arrives for this many milliseconds (default: 10000).",
  },
  { name: "show-detailed-stats", arg: "none", help: "Print a line for each reporting interval instead of a total." },
  { name: "reporting-interval", arg: "required", type: "int", help: "Milliseconds per line (default: 5000)." },
  { name: "date-format", arg: "required", help: "SimpleDateFormat pattern (default: yyyy-MM-dd HH:mm:ss:SSS)." },
  { name: "hide-header", arg: "none", help: "Omit the line that names the columns." },
  { name: "print-metrics", arg: "none", help: "Print the consumer's metrics at the end." },
  { name: "consumer.config", arg: "required", help: "Properties file with consumer configs." },
  { name: "socket-buffer-size", arg: "required", type: "int", ignored: true, help: "No effect." },
  { name: "threads", arg: "required", type: "int", ignored: "silently", help: "No effect." },
  { name: "num-fetch-threads", arg: "required", type: "int", ignored: "silently", help: "No effect." },
];

const CONSUMER_PROPERTIES = [
  "allow.auto.create.topics",
  "auto.commit.interval.ms",
  "client.id",
  "enable.auto.commit",
  "fetch.max.bytes",
  "fetch.max.wait.ms",
  "fetch.min.bytes",
  "heartbeat.interval.ms",
  "isolation.level",
  "max.poll.interval.ms",
  "metadata.max.age.ms",
  "request.timeout.ms",
  "session.timeout.ms",
];

const COLUMNS =
  "data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, " +
  "rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec";
const GENERATED_GROUPS = 100_000;
const POLL_MS = 100;
/** A poll does not return when the group has rebalanced, so only short polls can time that. */
const REBALANCE_POLL_MS = 1;
/** Time limit for the final commit and for leaving the group. */
const CLOSE_MS_MAX = 5000;

/** The totals at one moment. */
interface Progress {
  readonly atMs: number;
  readonly wallMs: number;
  readonly records: number;
  readonly bytes: number;
  readonly rebalanceMs: number;
}

const SCRIPT: Script<ToolIo> = { name: "kafka-consumer-perf-test.sh", specs: CONSUMER_PERF_OPTIONS };

/** Like Apache's tool, exits with 0 after a timeout. */
export const consumerPerfTest = streamingScript(SCRIPT, async (options, io) => {
  const { host } = io;
  const config = new ClientConfig(
    await readProperties({ disk: host.disk, file: fileOption(options, "consumer.config") }),
    CONSUMER_PROPERTIES,
  );
  for (const notice of config.notices) io.err(notice);
  for (const name of ["reporting-interval", "fetch-size"])
    if ((options.number(name) ?? 1) < 1) throw new UsageError(`--${name} must be at least 1`);
  const timeText = dateFormat(options.one("date-format") ?? PERF_TEST_PATTERN, "--date-format");
  const via = options.has("bootstrap-server") ? "bootstrap-server" : "broker-list";
  const groupId = options.one("group") ?? `perf-consumer-${host.random.below(GENERATED_GROUPS)}`;
  const clientId = config.text("client.id") ?? `consumer-${groupId}-1`;
  const client = new KafkaClient({
    host,
    bootstrap: parseBootstrap(options.one(via) ?? "", `--${via}`),
    security: await config.security(host),
    clientId,
    requestTimeoutMs: config.number("request.timeout.ms", 1) ?? 30_000,
    onWait: waitReporter(io.host, io.err),
    random: host.random,
  });
  const counter = new RecordCounter(options.number("messages") ?? 0);
  const consumer = new Consumer(client, {
    ...consumerOptions(options, config, groupId),
    read: (fetched) => counter.read(fetched),
    onRetriableError: errorReporter(host, io.err),
  });
  const report = new Report(io);
  const detailed = options.has("show-detailed-stats");
  if (options.has("threads") || options.has("num-fetch-threads"))
    report.print(
      "WARNING: option [threads] and [num-fetch-threads] have been deprecated and will be ignored by the test",
    );
  if (!options.has("hide-header")) report.print(`${detailed ? "time, threadId" : "start.time, end.time"}, ${COLUMNS}`);
  try {
    const timeoutMs = options.number("timeout") ?? 10_000;
    const intervalMs = options.number("reporting-interval") ?? 5000;
    const [start, end] = await measure(io, consumer, counter, { timeoutMs, intervalMs }, (from, to) => {
      if (detailed) report.print(`${timeText(to.wallMs)}, 0, ${columns(from, to)}`);
    });
    if (io.interrupt.aborted) return interruptExitCode(io.interrupt);
    if (!counter.done)
      report.print(
        `WARNING: Exiting before consuming the expected number of messages: timeout (${timeoutMs} ms) exceeded. ` +
          "You can use the --timeout option to increase the timeout.",
      );
    if (!detailed) report.print(`${timeText(start.wallMs)}, ${timeText(end.wallMs)}, ${columns(start, end)}`);
    if (options.has("print-metrics")) {
      const metrics = { "bytes-consumed-total": end.bytes, "records-consumed-total": end.records };
      report.print(...metricsTable("consumer-fetch-manager-metrics", clientId, metrics));
    }
    return ScriptExit.ok;
  } finally {
    await within(client.host.timers, CLOSE_MS_MAX, consumer.close());
    await client.close();
    await report.flush();
  }
});

/** Polls until the counter is done, no record arrives in time, or the user interrupts. Returns the start and the end. */
async function measure(
  { host: { clock }, interrupt }: ToolIo,
  consumer: Consumer,
  counter: RecordCounter,
  { timeoutMs, intervalMs }: { readonly timeoutMs: number; readonly intervalMs: number },
  onInterval: (from: Progress, to: Progress) => void,
): Promise<readonly [Progress, Progress]> {
  const progress = (rebalanceMs: number): Progress => ({
    atMs: Math.floor(clock.monotonicMs()),
    wallMs: clock.wallMs(),
    records: counter.records,
    bytes: counter.bytes,
    rebalanceMs,
  });
  const start = progress(0);
  let [now, reported, receivedMs] = [start, start, start.atMs];
  while (!counter.done && now.atMs - receivedMs <= timeoutMs && !interrupt.aborted) {
    const rebalancing = consumer.assignment.length === 0;
    for (const last of await consumer.poll(rebalancing ? REBALANCE_POLL_MS : POLL_MS)) consumer.consumed(last);
    const before = now;
    now = progress(before.rebalanceMs + (rebalancing ? Math.floor(clock.monotonicMs()) - before.atMs : 0));
    if (now.records === before.records) continue;
    receivedMs = now.atMs;
    if (now.atMs - reported.atMs < intervalMs) continue;
    onInterval(reported, now);
    reported = now;
  }
  if (now.records > reported.records) onInterval(reported, now);
  // One fetch can have counted records of several partitions, and a poll returns those of only one.
  for (let polled; counter.done && (polled = await consumer.poll(0)).length > 0;)
    for (const last of polled) consumer.consumed(last);
  return [start, now];
}

/** The amounts are totals, and the rates and times are those of the interval. */
function columns(from: Progress, to: Progress): string {
  const elapsedMs = to.atMs - from.atMs;
  const rebalanceMs = to.rebalanceMs - from.rebalanceMs;
  const fetchMs = elapsedMs - rebalanceMs;
  const mibRate = (ms: number): string => perSecond((to.bytes - from.bytes) / MIB, ms).toFixed(4);
  const recordRate = (ms: number): string => perSecond(to.records - from.records, ms).toFixed(4);
  return [
    (to.bytes / MIB).toFixed(4),
    mibRate(elapsedMs),
    to.records,
    recordRate(elapsedMs),
    rebalanceMs,
    fetchMs,
    mibRate(fetchMs),
    recordRate(fetchMs),
  ].join(", ");
}

function consumerOptions(options: GivenOptions, config: ClientConfig, groupId: string): ConsumerOptions {
  return {
    source: {
      kind: "group",
      groupId,
      topics: [options.one("topic") ?? ""],
      sessionTimeoutMs: config.number("session.timeout.ms", 1) ?? 10_000,
      heartbeatMs: config.number("heartbeat.interval.ms", 1) ?? 3000,
      pollIntervalMsMax: config.number("max.poll.interval.ms", 1) ?? 300_000,
      autoCommitMs:
        config.flag("enable.auto.commit") === false ? undefined : (config.number("auto.commit.interval.ms") ?? 5000),
    },
    reset: options.has("from-latest") ? "latest" : "earliest",
    readCommitted: config.word("isolation.level", ["read_uncommitted", "read_committed"]) === "read_committed",
    fetchBytesMin: config.number("fetch.min.bytes") ?? 1,
    fetchBytesMax: config.number("fetch.max.bytes") ?? 52_428_800,
    fetchWaitMs: config.number("fetch.max.wait.ms") ?? 500,
    partitionBytesMax: options.number("fetch-size") ?? 1_048_576,
    metadataMaxAgeMs: config.number("metadata.max.age.ms") ?? 300_000,
    createTopics: config.flag("allow.auto.create.topics") ?? true,
  };
}
