import { electPartitionLeaders, partitionName, type ElectionType } from "../../admin/partitions.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { UsageError } from "../../lib/error.ts";
import { withAdmin, type AdminIo } from "../connection/admin-session.ts";
import { exceptionText } from "../print/java-errors.ts";
import { CONNECTION_SPECS, sessionOptions } from "./admin-connection.ts";
import type { GivenOptions } from "./jopt.ts";
import { exactlyOne, fileOption, withAlias } from "./options.ts";
import { readPartitionsFile } from "./partitions-file.ts";
import { adminScript, ScriptExit, type Script } from "./script.ts";

/** kafka-leader-election.sh. Source: core/…/admin/LeaderElectionCommand.scala of Apache Kafka 2.7.1. */

const SCRIPT: Script = {
  name: "kafka-leader-election.sh",
  specs: [
    ...CONNECTION_SPECS,
    { name: "admin.config", arg: "required", help: "Same as --command-config." },
    {
      name: "election-type",
      arg: "required",
      requiredUnless: [],
      help:
        "preferred moves leadership to the first replica. unclean gives a partition without a leader to any live " +
        "replica, which may lose records.",
    },
    { name: "topic", arg: "required", onlyWith: ["partition"], help: "Topic of the partition." },
    { name: "partition", arg: "required", type: "int", onlyWith: ["topic"], help: "Number of the partition." },
    { name: "all-topic-partitions", arg: "none", help: "Elect a leader for every partition that needs one." },
    {
      name: "path-to-json-file",
      arg: "required",
      help: 'File that lists the partitions: {"partitions": [{"topic": "t", "partition": 0}]}.',
    },
  ],
  check: (options) => exactlyOne(options, ["topic", "all-topic-partitions", "path-to-json-file"]),
};

export const kafkaLeaderElection = adminScript(SCRIPT, async (options, io) => {
  const type = electionType(options.one("election-type") ?? "");
  const wanted = await partitionsOf(options, io);
  const session = await sessionOptions(withAlias(options, "admin.config", "command-config"), io);
  const results = await withAdmin(io, session, ({ client }) =>
    electPartitionLeaders(client, type, wanted, session.requestTimeoutMs),
  );
  for (const [code, text] of [
    [ErrorCode.NONE, `Successfully completed leader election (${type})`],
    [ErrorCode.ELECTION_NOT_NEEDED, "Valid replica already elected"],
  ] as const) {
    const names = results.filter((result) => result.code === code).map(partitionName);
    if (names.length > 0) io.out(`${text} for partitions ${names.join(", ")}`);
  }
  const failed = results.filter(({ code }) => code !== ErrorCode.NONE && code !== ErrorCode.ELECTION_NOT_NEEDED);
  for (const result of failed)
    io.out(
      `Error completing leader election (${type}) for partition: ${partitionName(result)}: ${exceptionText(result)}`,
    );
  if (failed.length === 0) return ScriptExit.ok;
  io.err(`${failed.length} replica(s) could not be elected`);
  return ScriptExit.failed;
});

function electionType(text: string): ElectionType {
  const type = text.toUpperCase();
  if (type !== "PREFERRED" && type !== "UNCLEAN")
    throw new UsageError(`--election-type ${text}: expected preferred or unclean`);
  return type;
}

/** Null means all partitions. */
async function partitionsOf(options: GivenOptions, io: AdminIo): Promise<TopicPartition[] | null> {
  const file = fileOption(options, "path-to-json-file");
  if (file !== undefined) return readPartitionsFile(io, file);
  const [topic, partition] = [options.one("topic"), options.number("partition")];
  return topic === undefined || partition === undefined ? null : [{ topic, partition }];
}
