import { comparePartitions, partitionName } from "../../admin/partitions.ts";
import { topicPattern } from "../../admin/topics.ts";
import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import type { OffsetSpec } from "../../kafka/client/partition-offsets.ts";
import { ErrorCode, errorName } from "../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { OperationalError, UsageError } from "../../lib/error.ts";
import { parseLong } from "../../lib/text/long-text.ts";
import { withAdmin, type AdminIo } from "../connection/admin-session.ts";
import { CONNECTION_SPECS, sessionOptions } from "./admin-connection.ts";
import type { GivenOptions, OptionSpec } from "./jopt.ts";
import { commaList, conflict, withAlias } from "./options.ts";
import { adminScript, ScriptExit, type ScriptRun } from "./script.ts";

/**
 * kafka-get-offsets.sh of Apache Kafka 3.8.0, and the class kafka.tools.GetOffsetShell of 2.7.1. Both take the options
 * of both releases, and each prints what its own release prints.
 */

export const GET_OFFSETS_SPECS: readonly OptionSpec[] = [
  ...CONNECTION_SPECS.map((spec) =>
    spec.name === "bootstrap-server" ? { ...spec, requiredUnless: ["broker-list"] } : spec,
  ),
  { name: "broker-list", arg: "required", help: "Older name of --bootstrap-server." },
  { name: "topic", arg: "required", help: "Topic, or a regular expression (default: all topics)." },
  { name: "partitions", arg: "required", help: "Comma-separated partition numbers (default: all)." },
  {
    name: "topic-partitions",
    arg: "required",
    help: "Comma-separated patterns such as a:1, b:0-3, c, d:5- and :-3. A range excludes its end.",
  },
  {
    name: "time",
    arg: "required",
    help:
      "latest or -1 (the default), earliest or -2, max-timestamp or -3, or milliseconds since the epoch for the " +
      "first record at or after that time.",
  },
  { name: "exclude-internal-topics", arg: "none", help: "Omit internal topics." },
  { name: "offsets", arg: "required", type: "int", ignored: "silently", help: "No effect." },
  { name: "max-wait-ms", arg: "required", type: "int", ignored: "silently", help: "No effect." },
];

/** Long enough for an election, and short enough that an offline partition does not hold up the others. */
const LEADER_WAIT_MS = 3000;

interface Release {
  readonly name: string;
  readonly compare: (a: TopicPartition, b: TopicPartition) => number;
  /** Whether --topic is only a name if a topic has that name. */
  readonly prefersName: boolean;
  /** Whether a partition without a record at the given time gets a line. */
  readonly printsMissing: boolean;
}

export const kafkaGetOffsets = getOffsets({
  name: "kafka-get-offsets.sh",
  compare: (a, b) => (partitionName(a) < partitionName(b) ? -1 : 1),
  prefersName: false,
  printsMissing: false,
});

export const getOffsetShell = getOffsets({
  name: "kafka-run-class.sh kafka.tools.GetOffsetShell",
  compare: comparePartitions,
  prefersName: true,
  printsMissing: true,
});

function getOffsets(release: Release): ScriptRun<AdminIo> {
  const check = (options: GivenOptions): string | undefined =>
    conflict(options, "topic-partitions", ["topic", "partitions"]);
  return adminScript({ name: release.name, specs: GET_OFFSETS_SPECS, check }, async (options, io) => {
    const at = offsetSpec(options.one("time") ?? "latest");
    const session = await sessionOptions(withAlias(options, "broker-list", "bootstrap-server"), io);
    return withAdmin(io, session, async ({ client, cluster }) => {
      const selected = (await selectPartitions(client, options, release, io)).toSorted(release.compare);
      for (const result of await cluster.offsets(selected, at, { retryTimeoutMs: LEADER_WAIT_MS })) {
        const { topic, partition, code, offset } = result;
        if (code !== ErrorCode.NONE)
          io.err(`Skip getting offsets for topic-partition ${partitionName(result)} due to error: ${errorName(code)}`);
        else if (offset >= 0 || release.printsMissing) io.out(`${topic}:${partition}:${offset < 0 ? "" : offset}`);
      }
      return ScriptExit.ok;
    });
  });
}

const SPECIAL_TIMES = ["latest", "earliest", "max-timestamp"] as const;

function offsetSpec(text: string): OffsetSpec {
  const time = parseLong(text);
  if (time !== undefined && time >= 0) return time;
  const special = SPECIAL_TIMES.find((name, index) => name === text || time === -1 - index);
  if (special === undefined)
    throw new UsageError(
      `--time ${text}: expected latest (-1), earliest (-2), max-timestamp (-3) or milliseconds since the epoch`,
    );
  return special;
}

/** Never returns an empty list. */
async function selectPartitions(
  client: KafkaClient,
  options: GivenOptions,
  { prefersName }: Release,
  { err }: AdminIo,
): Promise<TopicPartition[]> {
  const numbers = partitionNumbers(options.one("partitions"));
  const rules = options.has("topic-partitions") ? commaList(options.one("topic-partitions")).map(parseRule) : undefined;
  const topic = options.one("topic");
  const pattern = topicPattern(topic ?? ".*", "--topic");
  const { topics } = await client.metadata(null);
  const exact = prefersName && topics.some(({ name }) => name === topic);
  const named = topics
    .filter(({ isInternal }) => !isInternal || !options.has("exclude-internal-topics"))
    .map(({ name }) => name ?? "")
    .filter((name) => (exact ? name === topic : pattern.test(name)));
  if (topic !== undefined && named.length === 0)
    throw new OperationalError("UNKNOWN_TOPIC_OR_PARTITION", `Topic ${topic} does not exist`);
  const selected = named
    .flatMap((name) => client.partitionsOf(name).map((partition) => ({ topic: name, partition })))
    .filter((at) => rules?.some((rule) => rule(at)) ?? (numbers.size === 0 || numbers.has(at.partition)));
  if (selected.length === 0)
    throw new OperationalError(
      "UNKNOWN_TOPIC_OR_PARTITION",
      "Could not match any topic-partitions with the specified filters",
    );
  for (const number of numbers)
    if (!selected.some(({ partition }) => partition === number)) err(`Error: partition ${number} does not exist`);
  return selected;
}

function partitionNumbers(text: string | undefined): Set<number> {
  const items = commaList(text);
  if (!items.every((item) => /^[+-]?\d+$/.test(item)))
    throw new UsageError(`--partitions ${text}: expected comma-separated partition numbers`);
  return new Set(items.map(Number));
}

function parseRule(rule: string): (at: TopicPartition) => boolean {
  const match = /^([^:]*)(?::(?:(\d*)|(\d*)-(\d*)))?$/.exec(rule);
  if (match === null) throw new UsageError(`--topic-partitions ${rule}: expected TOPIC, TOPIC:NUMBER or TOPIC:FROM-TO`);
  const [, topics, only, from, to] = match.map((group) => (group === "" ? undefined : group));
  const pattern = topicPattern(topics ?? ".*", "--topic-partitions");
  const first = Number(only ?? from ?? 0);
  const end = only === undefined ? Number(to ?? Infinity) : first + 1;
  return ({ topic, partition }) => partition >= first && partition < end && pattern.test(topic);
}
