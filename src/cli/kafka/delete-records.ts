import { deletePartitionRecords, partitionName } from "../../admin/partitions.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { must } from "../../lib/assert.ts";
import { formatted } from "../../lib/text/printable.ts";
import { withAdmin } from "../connection/admin-session.ts";
import { exceptionText } from "../print/java-errors.ts";
import { CONNECTION_SPECS, sessionOptions } from "./admin-connection.ts";
import { fileOption } from "./options.ts";
import { readOffsetsFile } from "./partitions-file.ts";
import { adminScript, ScriptExit, type Script } from "./script.ts";

/** kafka-delete-records.sh. Source: core/…/admin/DeleteRecordsCommand.scala of Apache Kafka 2.7.1. */

const SCRIPT: Script = {
  name: "kafka-delete-records.sh",
  specs: [
    ...CONNECTION_SPECS,
    {
      name: "offset-json-file",
      arg: "required",
      requiredUnless: [],
      help:
        "File with the first offset to keep in each partition, or -1 to delete all records: " +
        '{"version": 1, "partitions": [{"topic": "t", "partition": 0, "offset": 10}]}.',
    },
  ],
};

/** Like Apache's tool, exits with 0 even if a partition fails. */
export const kafkaDeleteRecords = adminScript(SCRIPT, async (options, io) => {
  const deletions = await readOffsetsFile(io, must(fileOption(options, "offset-json-file"), "the file"));
  const session = await sessionOptions(options, io);
  return withAdmin(io, session, async ({ client }) => {
    io.out("Executing records delete operation");
    const results = await deletePartitionRecords(client, deletions, session.requestTimeoutMs);
    io.out("Records delete operation completed:");
    for (const { code, lowWatermark, ...at } of results) {
      const outcome =
        code === ErrorCode.NONE ? `low_watermark: ${lowWatermark}` : `error: ${exceptionText({ code, message: null })}`;
      io.out(formatted`partition: ${partitionName(at)}\t${outcome}`);
    }
    return ScriptExit.ok;
  });
});
