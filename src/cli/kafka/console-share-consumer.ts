import { UsageError } from "../../lib/error.ts";
import { parseBootstrap } from "../connection/bootstrap.ts";
import { ClientConfig, readProperties } from "../connection/client-properties.ts";
import type { ToolIo } from "../io/tool-io.ts";
import { consumeShared, type ShareConsumeRequest } from "../records/share-consume.ts";
import { CONSOLE_CONSUMER_OPTIONS, formatOf, groupOf, limitsOf, reportEnd } from "./console-consumer.ts";
import type { GivenOptions, OptionSpec } from "./jopt.ts";
import { conflict, fileOption, pairOption } from "./options.ts";
import { streamingScript, type Script } from "./script.ts";

/** kafka-console-share-consumer.sh. Source of flags and outputs: ConsoleShareConsumerOptions of Apache Kafka 4.4.0. */

const AS_IN_CONSOLE_CONSUMER = [
  "bootstrap-server",
  "max-messages",
  "timeout-ms",
  "formatter",
  "formatter-config",
  "key-deserializer",
  "value-deserializer",
  "enable-systest-events",
];
const OLDER_NAMES = {
  "command-config": "consumer-config",
  "command-property": "consumer-property",
  "formatter-property": "property",
} as const;

const SPECS: readonly OptionSpec[] = [
  ...CONSOLE_CONSUMER_OPTIONS.filter(({ name }) => AS_IN_CONSOLE_CONSUMER.includes(name)),
  { name: "topic", arg: "required", requiredUnless: [], help: "Topic to consume." },
  { name: "group", arg: "required", help: "Share group to join (default: console-share-consumer)." },
  { name: "release", arg: "none", help: "Release each printed record, so that it is delivered again." },
  { name: "reject", arg: "none", help: "Reject each printed record instead of accepting it." },
  { name: "reject-message-on-error", arg: "none", help: "Reject records that can't be formatted instead of exiting." },
  { name: "command-config", arg: "required", help: "Properties file with consumer configs." },
  { name: "command-property", arg: "required", list: true, help: "Consumer config, as key=value." },
  {
    name: "formatter-property",
    arg: "required",
    list: true,
    help: "Formatter property, as key=value, such as print.delivery=true. kafka-console-consumer.sh --help lists the keys.",
  },
  { name: "consumer-config", arg: "required", help: "Older name of --command-config." },
  { name: "consumer-property", arg: "required", list: true, help: "Older name of --command-property." },
  { name: "property", arg: "required", list: true, help: "Older name of --formatter-property." },
];

const DEFAULT_NAME = "console-share-consumer";
const CONSUMER_PROPERTIES = [
  "client.id",
  "group.id",
  "share.acquire.mode",
  "max.poll.records",
  "fetch.min.bytes",
  "fetch.max.bytes",
  "fetch.max.wait.ms",
  "allow.auto.create.topics",
  "request.timeout.ms",
];
/** A share group has these as group configs, with the prefix `share.`. */
const GROUP_PROPERTIES = ["auto.offset.reset", "isolation.level", "session.timeout.ms", "heartbeat.interval.ms"];

function check(options: GivenOptions): string | undefined {
  const problems = Object.entries(OLDER_NAMES).map(([name, older]) => conflict(options, name, [older]));
  return conflict(options, "reject", ["release"]) ?? problems.find((problem) => problem !== undefined);
}

const SCRIPT: Script<ToolIo> = { name: "kafka-console-share-consumer.sh", specs: SPECS, check };

export const consoleShareConsumer = streamingScript(SCRIPT, async (options, io) =>
  reportEnd(await consumeShared(await requestOf(options, io), io), options, io),
);

async function requestOf(options: GivenOptions, io: ToolIo): Promise<ShareConsumeRequest> {
  const given = (name: keyof typeof OLDER_NAMES): string => (options.has(name) ? name : OLDER_NAMES[name]);
  const names = { file: given("command-config"), pairs: given("command-property") };
  const properties = await readProperties({
    disk: io.host.disk,
    file: fileOption(options, names.file),
    pairs: pairOption(options, names.pairs),
  });
  const settings = new ClientConfig(properties, CONSUMER_PROPERTIES);
  const groupId = (await groupOf(options, settings, io, names)) ?? DEFAULT_NAME;
  refuseGroupProperties(settings, groupId);
  for (const notice of settings.notices) io.err(notice);
  const acquireMode = settings.word("share.acquire.mode", ["batch_optimized", "record_limit"]);
  return {
    bootstrap: parseBootstrap(options.one("bootstrap-server") ?? "", "--bootstrap-server"),
    security: await settings.security(io.host),
    clientId: settings.text("client.id") ?? DEFAULT_NAME,
    requestTimeoutMs: settings.number("request.timeout.ms") ?? 30_000,
    consumer: {
      groupId,
      topics: options.all("topic"),
      acquireMode: acquireMode === "batch_optimized" ? "batchOptimized" : "recordLimit",
      fetchBytesMin: settings.number("fetch.min.bytes") ?? 1,
      fetchBytesMax: settings.number("fetch.max.bytes") ?? 52_428_800,
      fetchWaitMs: settings.number("fetch.max.wait.ms") ?? 500,
      createTopics: settings.flag("allow.auto.create.topics") ?? true,
    },
    acknowledgeAs: (["release", "reject"] as const).find((type) => options.has(type)) ?? "accept",
    fromBeginning: false,
    portionMax: settings.number("max.poll.records", 1),
    ...limitsOf(options),
    format: await formatOf(options, io, given("formatter-property")),
    skipErrors: options.has("reject-message-on-error"),
  };
}

function refuseGroupProperties(settings: ClientConfig, groupId: string): void {
  const key = GROUP_PROPERTIES.find((one) => settings.text(one) !== undefined);
  if (key === undefined) return;
  throw new UsageError(
    `a share consumer can't set ${key}. Set it for the group: ` +
      `kafka-configs.sh --alter --group ${groupId} --add-config share.${key}=${settings.text(key)}`,
  );
}
