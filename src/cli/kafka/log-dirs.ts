import { comparePartitions, partitionName } from "../../admin/partitions.ts";
import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { logDirsOf } from "../../kafka/client/admin/log-dirs.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { UsageError } from "../../lib/error.ts";
import { withAdmin } from "../connection/admin-session.ts";
import { exceptionClass } from "../print/java-errors.ts";
import { CONNECTION_SPECS, sessionOptions } from "./admin-connection.ts";
import { commaList } from "./options.ts";
import { adminScript, ScriptExit, type Script } from "./script.ts";

/** kafka-log-dirs.sh. Source: core/…/admin/LogDirsCommand.scala of Apache Kafka 2.7.1. */

const SCRIPT: Script = {
  name: "kafka-log-dirs.sh",
  specs: [
    ...CONNECTION_SPECS,
    { name: "describe", arg: "none", requiredUnless: [], help: "Print the brokers' log directories as JSON." },
    { name: "broker-list", arg: "required", help: "Comma-separated broker ids (default: all live brokers)." },
    { name: "topic-list", arg: "required", help: "Comma-separated topics (default: all)." },
  ],
};

export const kafkaLogDirs = adminScript(SCRIPT, async (options, io) =>
  withAdmin(io, await sessionOptions(options, io), async ({ client }) => {
    const live = client.brokerIds.toSorted((a, b) => a - b);
    const ids = options.has("broker-list") ? brokerIds(options.one("broker-list"), live) : live;
    const topics = new Set(commaList(options.one("topic-list")));
    io.out("Querying brokers for log directories information");
    const brokers = await Promise.all(
      [...new Set(ids)].map(async (broker) => ({ broker, logDirs: await logDirsJson(client, broker, topics) })),
    );
    io.out(`Received log directory information from brokers ${ids.join(",")}`);
    io.out(JSON.stringify({ version: 1, brokers }));
    return ScriptExit.ok;
  }),
);

function brokerIds(text: string | undefined, live: readonly number[]): number[] {
  return commaList(text).map((item) => {
    if (!/^\+?\d+$/.test(item) || !live.includes(Number(item)))
      throw new UsageError(`--broker-list: "${item}" is not the id of a live broker; these are ${live.join(", ")}`);
    return Number(item);
  });
}

async function logDirsJson(client: KafkaClient, broker: number, wanted: ReadonlySet<string>): Promise<unknown[]> {
  return (await logDirsOf(client, broker)).map(({ logDir, errorCode, topics }) => ({
    logDir,
    error: errorCode === ErrorCode.NONE ? null : exceptionClass(errorCode),
    partitions: topics
      .filter(({ name }) => wanted.size === 0 || wanted.has(name))
      .flatMap(({ name, partitions }) =>
        partitions.map((replica) => ({ topic: name, partition: replica.partitionIndex, replica })),
      )
      .toSorted(comparePartitions)
      .map(({ replica, ...at }) => ({
        partition: partitionName(at),
        size: replica.partitionSize,
        offsetLag: replica.offsetLag,
        isFuture: replica.isFutureKey,
      })),
  }));
}
