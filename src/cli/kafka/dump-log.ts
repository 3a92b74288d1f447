import { extname } from "node:path";
import { errorCode, isOperational, plainMessage, toError, UsageError } from "../../lib/error.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import {
  decodeOffsetsRecord,
  decodeTransactionRecord,
  FIELD_DECODERS,
  fieldsDecoder,
  type DumpDecoder,
} from "../dump/decoders.ts";
import { dumpOffsetIndex, dumpSnapshot, dumpTimeIndex, dumpTxnIndex, type IndexDump } from "../dump/dump-indexes.ts";
import { DumpOutput, type Findings } from "../dump/dump-output.ts";
import { dumpSegment } from "../dump/dump-segment.ts";
import type { FieldFormatter } from "../print/records.ts";
import { interruptExitCode, type ToolIo } from "../io/tool-io.ts";
import type { GivenOptions, OptionSpec } from "./jopt.ts";
import { commaList } from "./options.ts";
import { ScriptExit, streamingScript, type Script } from "./script.ts";

/** kafka-dump-log.sh. Source: core/…/tools/DumpLogSegments.scala of Apache Kafka 2.7.1. */

const DECODER_HELP = "kafka.serializer.StringDecoder (the default), DefaultDecoder, IntegerDecoder or LongDecoder.";

export const DUMP_LOG_OPTIONS: readonly OptionSpec[] = [
  {
    name: "files",
    arg: "required",
    requiredUnless: [],
    help: "Comma-separated .log, .index, .timeindex, .txnindex and .snapshot files.",
  },
  { name: "deep-iteration", arg: "none", help: "Print a line for each record, not only for each batch." },
  { name: "print-data-log", arg: "none", help: "Print each record with its key and value. Any decoder implies this." },
  { name: "key-decoder-class", arg: "optional", help: DECODER_HELP },
  { name: "value-decoder-class", arg: "optional", help: DECODER_HELP },
  { name: "offsets-decoder", arg: "none", help: "Decode the records of __consumer_offsets." },
  {
    name: "transaction-log-decoder",
    arg: "none",
    help: "Decode the records of __transaction_state.",
  },
  { name: "verify-index-only", arg: "none", help: "Compare indexes with their log without printing the entries." },
  { name: "index-sanity-check", arg: "none", help: "Only check the size and the last entry of indexes." },
  { name: "max-message-size", arg: "required", type: "int", ignored: "silently", help: "No effect." },
];

const SCRIPT: Script<ToolIo> = { name: "kafka-dump-log.sh", specs: DUMP_LOG_OPTIONS };

/** Exits with 1 if a file or a record can't be read. As with Apache's tool, inconsistencies are only reported. */
export const dumpLog = streamingScript(SCRIPT, async (options, io) => {
  const output = new DumpOutput(io);
  const dump = fileDumper(options, io, output);
  const findings: Findings[] = [];
  try {
    for (const given of commaList(options.one("files"))) {
      const path = given.replaceAll(/\/{2,}/g, "/");
      output.write(`Dumping ${path}\n`);
      try {
        pushAll(findings, await dump(path));
      } catch (error) {
        const endsDump = errorCode(error) === "ERR_STOPPED" || errorCode(error) === "ERR_OUTPUT";
        if (endsDump || !isOperational(error)) throw error;
        await output.fail(`${path}: ${plainMessage(toError(error))}`);
      }
    }
    await output.flush();
  } catch (error) {
    if (errorCode(error) !== "ERR_STOPPED") throw error;
    if (io.interrupt.aborted) return interruptExitCode(io.interrupt);
  }
  for (const line of findings.flatMap(({ lines }) => lines)) io.err(line);
  return output.failed ? ScriptExit.failed : ScriptExit.ok;
});

function fileDumper(options: GivenOptions, io: ToolIo, output: DumpOutput): (path: string) => Promise<Findings[]> {
  const { disk } = io.host;
  const decoder = decoderOf(options);
  const deep = decoder !== undefined || options.has("deep-iteration");
  const unlessSanity: IndexDump = options.has("verify-index-only") ? "verify" : "print";
  const mode = options.has("index-sanity-check") ? "sanity" : unlessSanity;
  return async (path) => {
    switch (extname(path)) {
      case ".log":
        return dumpSegment(disk, path, { deep, decoder }, output);
      case ".index":
        return dumpOffsetIndex(disk, path, mode, output);
      case ".timeindex":
        return dumpTimeIndex(disk, path, mode, output);
      case ".txnindex":
        return dumpTxnIndex(disk, path, output);
      case ".snapshot":
        return dumpSnapshot(disk, path, output);
      case "":
        throw new UsageError("expected a .log, .index, .timeindex, .txnindex or .snapshot file");
      default:
        await output.warn(`Ignoring unknown file ${path}`);
        return [];
    }
  };
}

function decoderOf(options: GivenOptions): DumpDecoder | undefined {
  if (options.has("offsets-decoder")) return decodeOffsetsRecord;
  if (options.has("transaction-log-decoder")) return decodeTransactionRecord;
  if (!["print-data-log", "key-decoder-class", "value-decoder-class"].some((name) => options.has(name)))
    return undefined;
  return fieldsDecoder(fieldDecoder(options, "key-decoder-class"), fieldDecoder(options, "value-decoder-class"));
}

function fieldDecoder(options: GivenOptions, option: string): FieldFormatter {
  const name = options.one(option) ?? "kafka.serializer.StringDecoder";
  const decoder = FIELD_DECODERS.get(name);
  if (decoder === undefined)
    throw new UsageError(`--${option} ${name}: Java classes can't be loaded; use ${DECODER_HELP}`);
  return decoder;
}
