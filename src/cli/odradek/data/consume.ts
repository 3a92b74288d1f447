import { InvalidArgumentError, Option, type Command } from "commander";
import { parseFilters, type RecordFilter } from "../../../admin/record-filter.ts";
import type { ConsumedRecord, ConsumerSource } from "../../../kafka/client/consumer/consumer.ts";
import { readFetched } from "../../../kafka/client/fetch/fetched-batches.ts";
import { parseTime } from "../../../lib/text/time.ts";
import { zoneNotices } from "../../options/time-notices.ts";
import { UsageError } from "../../../lib/error.ts";
import { decoderFor } from "../../../schemas/data-formats.ts";
import { PARTS, type Part } from "../../../schemas/format-names.ts";
import type { RegistryAddress } from "../../../schemas/client.ts";
import { isSchemaHeader, type Decoder } from "../../../schemas/record-decoder.ts";
import { decodingOnly } from "../../../schemas/slices.ts";
import { bootstrapOf, type BootstrapOptions } from "../../connection/bootstrap.ts";
import { securityOf } from "../../connection/client-security.ts";
import {
  addRegistryAddressOptions,
  registryOf,
  requireRegistry,
  type RegistryOptions,
} from "../../connection/registry-address.ts";
import { JobDecoder } from "../../records/job-decoder.ts";
import { recordDecoder, registryClient } from "../../records/schema-records.ts";
import { consume, type ConsumeOutcome, type ConsumeRequest } from "../../records/consume.ts";
import type { Selection } from "../../records/offset-ranges.ts";
import { addFormatOptions, formatsOf, type FormatOptions } from "../../records/format-options.ts";
import {
  FIELDS,
  formatter,
  printedParts,
  printsHeaders,
  type Field,
  type OutputOptions,
} from "../../records/output-format.ts";
import { withFormatWarnings, withRegistryWarning } from "../../records/schema-warnings.ts";
import { RecordSearch } from "../../records/record-search.ts";
import { consumeShared } from "../../records/share-consume.ts";
import { interruptExitCode, type ToolIo, type ToolRun } from "../../io/tool-io.ts";
import { addBootstrapOptions } from "../bootstrap-options.ts";
import { ExitCode } from "../../io/command-io.ts";
import { duration, timeOrAgo } from "../../options/quantities.ts";
import { collect, positive, wholeNumber } from "../cluster-command.ts";
import { printAdvice } from "../../io/advice.ts";

export interface ConsumeOptions
  extends BootstrapOptions, Pick<RegistryOptions, "registry" | "registryCa">, FormatOptions, OutputOptions {
  readonly raw?: boolean;
  readonly decode?: boolean;
  readonly group?: string;
  readonly shareGroup?: string;
  readonly fromBeginning?: boolean;
  readonly partition?: number;
  readonly offset?: number;
  readonly last?: number;
  readonly follow?: boolean;
  readonly since?: number;
  readonly until?: number;
  readonly toEnd?: boolean;
  readonly filter?: readonly string[];
  readonly isolation?: "read_uncommitted" | "read_committed";
  readonly max?: number;
  readonly timeout?: number;
}

/**
 * Prints records as they arrive. Without a group it reads all partitions and leaves no state in the cluster. Exits with
 * 1 only on failure: reaching --timeout is a normal end if there was nothing more to read.
 */
export async function consumeCommand(topics: readonly string[], options: ConsumeOptions, io: ToolIo): Promise<number> {
  if (options.shareGroup !== undefined) return consumeQueue(topics, options.shareGroup, options, io);
  if (options.print.includes("delivery")) throw new UsageError("--print delivery requires --share-group");
  const selection = selectionOf(topics, options);
  const { raw = false, filter = [] } = options;
  const filters = parseFilters(filter);
  for (const { text, time } of filters)
    if (time !== undefined && /\d:\d/.test(text))
      for (const line of zoneNotices({ option: "--filter", text, ms: parseTime(text) ?? 0 })) io.err(line);
  const printed = raw ? [] : printedParts(options);
  const parts = PARTS.filter((part) => printed.includes(part) || filters.some(({ target }) => target.part === part));
  const { decoder, undecoded } = await decodingOf(options, parts, io);
  const printDecoder = raw ? undefined : decoder;
  const search = searchOf(options, filters, decoder);
  const isInTimeRange = (record: ConsumedRecord): boolean => search?.isInTimeRange(record) ?? true;
  const { stopsAtEnd, since, last } = selection;
  const hasRange = stopsAtEnd || (since ?? last) !== undefined;
  const needsHeaders = printsHeaders(options) || filters.some(({ target }) => target.part === "header");
  const outcome = await consume(
    {
      ...(await connectionOf(options, io)),
      consumer: {
        source: sourceOf(topics, options),
        reset: options.fromBeginning === true || hasRange ? "earliest" : "latest",
        readCommitted: options.isolation !== "read_uncommitted",
        marksTransactions: true,
        fetchBytesMin: 1,
        fetchBytesMax: 52_428_800,
        fetchWaitMs: stopsAtEnd ? 10 : 500,
        partitionBytesMax: 1_048_576,
        metadataMaxAgeMs: 60_000,
        read: (fetched, budgetBytes) => readFetched(fetched, budgetBytes, needsHeaders ? undefined : isSchemaHeader),
      },
      recordsMax: options.max ?? Infinity,
      idleMs: options.timeout ?? (stopsAtEnd ? REQUEST_TIMEOUT_MS : undefined),
      selection,
      matches: search && ((record) => search.matches(record)),
      decoder: decoder && decodingOnly(decoder, isInTimeRange),
      format: withRegistryWarning(formatter(options, printDecoder), raw ? [] : undecoded, io.err),
      skipErrors: false,
    },
    io,
  );
  return reportEnd(outcome, search?.problem, io);
}

async function consumeQueue(
  topics: readonly string[],
  groupId: string,
  options: ConsumeOptions,
  io: ToolIo,
): Promise<number> {
  checkQueueOptions(groupId, options);
  const parts = options.raw === true ? [] : printedParts(options);
  const { registry, decoder, undecoded } = await decodingOf(options, parts, io);
  const waitMs = options.timeout ?? Infinity;
  const outcome = await consumeShared(
    {
      ...(await connectionOf(options, io)),
      consumer: { groupId, topics: [...new Set(topics)] },
      acknowledgeAs: "accept",
      reportsEnd: true,
      awaitsReader: true,
      fromBeginning: options.fromBeginning === true,
      recordsMax: options.max ?? Infinity,
      idleMs: options.timeout,
      jobDecoder:
        decoder && new JobDecoder({ registry: registry && registryClient(registry), decoder, parts, waitMs }, io),
      format: withRegistryWarning(formatter(options, decoder), undecoded, io.err),
      skipErrors: false,
    },
    io,
  );
  return reportEnd(outcome, undefined, io);
}

/** `parts` are those that are printed or filtered in their decoded form. `undecoded` have no format or registry. */
async function decodingOf(
  options: ConsumeOptions,
  parts: readonly Part[],
  { host, err }: ToolIo,
): Promise<{ registry?: RegistryAddress | undefined; decoder?: Decoder | undefined; undecoded: readonly Part[] }> {
  const formats = await formatsOf(options, host.disk);
  if (parts.length === 0) return { undecoded: [] };
  const unformatted = parts.filter((part) => formats[part] === undefined);
  const findRegistry = (): Promise<RegistryAddress | undefined> =>
    options.decode === true ? requireRegistry(options, host.disk) : registryOf(options, host.disk, err);
  const registry = unformatted.length > 0 ? await findRegistry() : undefined;
  const needsTypes = options.filter !== undefined || options.readable === true;
  const decoder = decoderFor(formats, registry && recordDecoder(registry, host, needsTypes));
  const undecoded = registry === undefined ? unformatted : [];
  return { registry, decoder: decoder && withFormatWarnings(decoder, parts, err), undecoded };
}

function checkQueueOptions(groupId: string, options: ConsumeOptions): void {
  if (groupId.trim() === "") throw new UsageError("--share-group requires a group's name");
  const refuse = (flag: string, value: unknown, advice: string): void => {
    if (value !== undefined) throw new UsageError(`${flag} can't be used with --share-group: ${advice}`);
  };
  const toLook = "To look at records without taking them, leave out --share-group";
  const hasOwnStart = "the group starts at its unfinished records. Move its start with odradek groups reset";
  const hasNoEnd = "a queue has no fixed end. To exit when no record is left, use --timeout";
  refuse("--group", options.group, "a consumer joins one group");
  refuse("--partition", options.partition, `the group assigns partitions. ${toLook}`);
  refuse("--filter", options.filter, `the records that do not match would be lost to the group. ${toLook}`);
  refuse("--last", options.last, `the group delivers its oldest records first. ${toLook}`);
  refuse("--offset", options.offset, hasOwnStart);
  refuse("--since", options.since, hasOwnStart);
  refuse("--to-end", options.toEnd, hasNoEnd);
  refuse("--until", options.until, hasNoEnd);
  refuse(
    "--isolation",
    options.isolation,
    `set it for the whole group, with odradek groups config ${groupId} --set share.isolation.level=${options.isolation}`,
  );
}

async function connectionOf(
  options: ConsumeOptions,
  io: ToolIo,
): Promise<Pick<ConsumeRequest, "bootstrap" | "security" | "clientId" | "requestTimeoutMs">> {
  return {
    bootstrap: await bootstrapOf(options),
    security: await securityOf(options, io),
    clientId: "odradek-consume",
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
  };
}

/** Returns the exit code. */
function reportEnd(outcome: ConsumeOutcome, searchProblem: string | undefined, io: ToolIo): number {
  const { ended, count, hasCommitFailed, hasPassedUndated = false, failureCode } = outcome;
  if (searchProblem !== undefined) io.err(searchProblem);
  if (ended === "interrupt") {
    io.err(`${count} ${count === 1 ? "record" : "records"}`);
    return interruptExitCode(io.interrupt);
  }
  printAdvice(io, [failureCode]);
  const isIncomplete = ended === "failure" || searchProblem !== undefined || hasPassedUndated;
  return isIncomplete || hasCommitFailed ? ExitCode.failed : ExitCode.ok;
}

const REQUEST_TIMEOUT_MS = 30_000;

function selectionOf(topics: readonly string[], options: ConsumeOptions): Selection {
  const { group, partition, offset, since, until, last, toEnd = false, follow = false } = options;
  if (group !== undefined && (since ?? last) !== undefined)
    throw new UsageError(
      "--last and --since can't be used with --group, which starts at its committed offsets. Move those with odradek groups reset",
    );
  const isEmpty = (since ?? -Infinity) >= (until ?? Infinity);
  if (isEmpty) throw new UsageError("--since must be earlier than --until");
  const hasEnd = toEnd || (until ?? last) !== undefined;
  // A group that read past a later record would commit it, and no run would ever print it.
  const stopTime = group === undefined ? undefined : until;
  return { topics, partition, offset, since, stopTime, last, stopsAtEnd: hasEnd && !follow };
}

function searchOf(
  { since, until, group }: ConsumeOptions,
  filters: readonly RecordFilter[],
  decoder: Decoder | undefined,
): RecordSearch | undefined {
  const hasTimeRange = (since ?? until) !== undefined;
  if (filters.length === 0 && !hasTimeRange) return undefined;
  // A group that went on would commit a record that might match.
  const onProblem = group === undefined ? "report" : "stop";
  return new RecordSearch({ filters, since, until, decoder, onProblem });
}

function sourceOf(
  topics: readonly string[],
  { group, partition, offset, fromBeginning }: ConsumeOptions,
): ConsumerSource {
  if (offset !== undefined && partition === undefined) throw new UsageError("--offset requires --partition");
  if (offset !== undefined && fromBeginning === true)
    throw new UsageError("--offset can't be used with --from-beginning");
  if (partition !== undefined) {
    const [topic, ...others] = topics;
    if (group !== undefined)
      throw new UsageError("--partition can't be used with --group: the group assigns partitions");
    if (topic === undefined || others.length > 0) throw new UsageError("--partition requires exactly one topic");
    return { kind: "partitions", partitions: [{ topic, partition, ...(offset !== undefined && { offset }) }] };
  }
  if (group === undefined) return { kind: "topics", topics };
  return {
    kind: "group",
    groupId: group,
    topics,
    sessionTimeoutMs: 10_000,
    heartbeatMs: 3000,
    pollIntervalMsMax: 300_000,
    autoCommitMs: 5000,
  };
}

/** Other tools have one option for all starts and ends. */
function startOffset(text: string): number {
  if (/^\d+$/.test(text)) return wholeNumber(text);
  throw new InvalidArgumentError(
    "expected a non-negative integer. See also --from-beginning, --last, --since, --until and --to-end.",
  );
}

function fields(text: string): Field[] {
  return text.split(",").map((name) => {
    const field = FIELDS.find((one) => one === name.trim());
    if (field === undefined) throw new InvalidArgumentError(`expected a comma-separated list of ${FIELDS.join(", ")}.`);
    return field;
  });
}

const SYNTAX_HELP = `
Filters:
  key=alice                 the whole key; also value=TEXT and header.NAME=TEXT
  'value~timeout'           contains this text; != and !~ are the opposites
  value.user.name=Ann       a field of a JSON, Avro or Protobuf value or key
  'value.items[0].qty>=10'  compares numbers or times; also <, <= and >
  value=null                null or missing

Template, as in kcat:
  %k key   %s value   %K %S their sizes   %R the value's size in 4 bytes
  %t topic   %p partition   %o offset   %T timestamp   %h headers
  %% a percent sign   \\n \\r \\t \\xNN other bytes`;

/** `run` provides the command's streams and exits the process with its exit code. */
export function addConsume(program: Command, directory: string, run: (command: ToolRun) => Promise<void>): void {
  const command = program
    .command("consume <topics...>")
    .description("print new records until Ctrl-C, or the last ones, or a range");
  addFormatOptions(addRegistryAddressOptions(addBootstrapOptions(command, directory)))
    .option("--raw", "print records without decoding them; filters still see them decoded")
    .option("--decode", "fail if no schema registry is known")
    .option("-g, --group <id>", "join this consumer group, and commit what was printed or filtered out")
    .option("--share-group <id>", "take records from this share group's queue, and accept each once it is printed")
    .option("--from-beginning", "start at the earliest offset, unless the group already has a position")
    .option("-p, --partition <n>", "read only this partition", wholeNumber)
    .option("-o, --offset <n>", "start at this offset (requires --partition)", startOffset)
    .addOption(
      new Option("--last <n>", "print the newest n records of all partitions together, and exit")
        .argParser(positive)
        .conflicts(["fromBeginning", "offset"]),
    )
    .addOption(new Option("--follow", "after --last, keep printing new records").conflicts(["toEnd", "until"]))
    .addOption(
      new Option("--since <time>", "start this long ago (10m), or at this time (2026-11-22T14:05Z)")
        .argParser(timeOrAgo)
        .conflicts(["fromBeginning", "offset"]),
    )
    .option("-e, --to-end", "exit at the current end; without another start, read from the beginning")
    .option(
      "--until <time>",
      "like --to-end, but print only records before this time; a group stops at the first later one",
      timeOrAgo,
    )
    .option("--filter <condition>", "print only records that match (see below); repeat it to require several", collect)
    .addOption(
      new Option(
        "--isolation <level>",
        "read_uncommitted also prints aborted and undecided records, with a mark (default: read_committed)",
      ).choices(["read_uncommitted", "read_committed"]),
    )
    .option("-n, --max <n>", "exit after printing this many records", wholeNumber)
    .option(
      "--timeout <duration>",
      "exit if no record arrives for this long; fail if the topic cannot be read. A group waits up to 60 s longer for a rebalance",
      duration,
    )
    .option("--print <fields>", `comma-separated fields to print: ${FIELDS.join(",")}`, fields, ["value"] as Field[])
    .option("--separator <text>", "separator between printed fields", "\t")
    .option("--readable", "print Avro's dates, timestamps and UUIDs as text, as the console does")
    .option("--unescape", "print JSON's escapes, such as \\u738b, as their characters")
    .option("--json", "print one JSON object per record, which produce --json can read")
    .addOption(
      new Option("-f, --template <text>", "print each record like this, as in '%k: %s\\n' (see below)").conflicts([
        "print",
        "separator",
        "json",
      ]),
    )
    .addHelpText("after", SYNTAX_HELP)
    .action((topics: string[], options: ConsumeOptions) => run((io) => consumeCommand(topics, options, io)));
}
