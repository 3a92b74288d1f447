import { Option, type Command } from "commander";
import {
  abortTransaction,
  describeTransaction,
  findHanging,
  listTransactions,
  planAbort,
  stableOffsets,
  UNDECIDED,
  type AbortTarget,
} from "../../../admin/transactions.ts";
import { decideTransaction, describeUndecided } from "../../../admin/undecided.ts";
import { OUTCOMES, type TransactionOutcome } from "../../../kafka/protocol/extensions.ts";
import { UsageError } from "../../../lib/error.ts";
import { exactJson } from "../../../lib/text/long-text.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import {
  abortPlanLines,
  describedLines,
  hangingLines,
  listedLines,
  stableOffsetLines,
  undecidedLines,
} from "../../print/transactions.ts";
import { clusterCommand, wholeNumber, withCluster, type ClusterOptions, type RunAdmin } from "../cluster-command.ts";
import { ExitCode } from "../../io/command-io.ts";
import { printAdvice } from "../../io/advice.ts";
import { dryRunOption, isConfirmed, type DryRunOptions } from "../../options/dry-run.ts";

export interface TransactionsOptions extends ClusterOptions, DryRunOptions {
  readonly open?: boolean;
  readonly topic?: string;
  readonly partition?: number;
  readonly startOffset?: number;
  readonly yes?: boolean;
  readonly outcome?: TransactionOutcome;
}

function print<T>(
  rows: readonly T[],
  lines: (rows: readonly T[]) => string[],
  options: ClusterOptions,
  io: AdminIo,
): void {
  if (options.json === true) io.out(exactJson(rows));
  else if (rows.length > 0) for (const line of lines(rows)) io.out(line);
}

function checkPartition({ topic, partition }: TransactionsOptions): void {
  if (partition !== undefined && topic === undefined) throw new UsageError("--partition requires --topic");
}

export async function listCommand(options: TransactionsOptions, io: AdminIo): Promise<number> {
  print(await withCluster(options, io, (admin) => listTransactions(admin, options)), listedLines, options, io);
  return ExitCode.ok;
}

/** Describes transactional ids, or the open transactions of a topic. Exits with 1 if an id does not exist. */
export async function describeCommand(
  ids: readonly string[],
  options: TransactionsOptions,
  io: AdminIo,
): Promise<number> {
  checkPartition(options);
  if ((ids.length === 0) === (options.topic === undefined))
    throw new UsageError("give either transactional IDs or --topic");
  if (options.topic !== undefined) {
    print(await withCluster(options, io, (admin) => stableOffsets(admin, options)), stableOffsetLines, options, io);
    return ExitCode.ok;
  }
  const described = await withCluster(options, io, (admin) =>
    Promise.all(ids.map((id) => describeTransaction(admin, id))),
  );
  const found = described.filter((one) => one !== undefined);
  print(found, (rows) => describedLines(rows, io.host.clock.wallMs()), options, io);
  for (const [index, id] of ids.entries())
    if (described[index] === undefined) io.err(`transactional ID ${id} does not exist`);
  if (found.length === ids.length) return ExitCode.ok;
  printAdvice(io, ["TRANSACTIONAL_ID_NOT_FOUND"]);
  return ExitCode.failed;
}

/** Exits with 1 if a transaction hangs. */
export async function findHangingCommand(options: TransactionsOptions, io: AdminIo): Promise<number> {
  checkPartition(options);
  const hanging = await withCluster(options, io, (admin) => findHanging(admin, options));
  print(hanging, hangingLines, options, io);
  if (options.json !== true)
    io.err(
      hanging.length === 0
        ? "no hanging transactions"
        : "to abort one: odradek transactions abort --topic TOPIC --partition PARTITION --start-offset START-OFFSET",
    );
  if (options.json !== true && hanging.some(({ state }) => state === UNDECIDED))
    io.err("for an undecided one: odradek transactions decide --topic TOPIC --partition PARTITION");
  return hanging.length === 0 ? ExitCode.ok : ExitCode.failed;
}

/** Prints the steps, and takes them only with --yes. Without it, exits with 1, because nothing was aborted. */
export async function abortCommand(id: string | undefined, options: TransactionsOptions, io: AdminIo): Promise<number> {
  const target = targetOf(id, options);
  const { json = false } = options;
  const yes = isConfirmed(options);
  return withCluster(options, io, async (admin) => {
    const plan = await planAbort(admin, target);
    if (!json) for (const line of abortPlanLines(plan)) io.out(`${yes ? "will" : "would"} ${line}`);
    if (yes) await abortTransaction(admin, plan);
    if (json) io.out(exactJson({ executed: yes, ...plan }));
    else if (yes) io.out("aborted the transaction");
    if (options.dryRun === true) return ExitCode.ok;
    if (!yes) io.err("nothing was changed: add --yes to abort the transaction");
    return yes ? ExitCode.ok : ExitCode.failed;
  });
}

/** Shows the records at stake. Without --outcome it changes nothing, and exits with 1 if there are any. */
export async function decideCommand(options: TransactionsOptions, io: AdminIo): Promise<number> {
  const { topic, partition, startOffset, outcome, json = false } = options;
  if (topic === undefined || partition === undefined) throw new UsageError("give --topic and --partition");
  if ((startOffset === undefined) !== (outcome === undefined))
    throw new UsageError("give both --start-offset and --outcome, or neither to list the undecided transactions");
  if (startOffset !== undefined && outcome !== undefined) {
    const at = { topic, partition, startOffset };
    const decided = await withCluster(options, io, (admin) => decideTransaction(admin, at, outcome, options));
    print([{ ...decided, outcome }], undecidedLines, options, io);
    if (!json) io.out(`${options.dryRun === true ? "would decide" : "decided"}: ${outcome}`);
    return ExitCode.ok;
  }
  const undecided = await withCluster(options, io, (admin) => describeUndecided(admin, { topic, partition }));
  print(undecided, undecidedLines, options, io);
  if (!json)
    io.err(
      undecided.length === 0
        ? "no undecided transactions"
        : "nothing was changed: add --start-offset N, and --outcome committed or aborted; or --outcome continued " +
            "for a transaction that its producer has not ended yet",
    );
  return undecided.length === 0 ? ExitCode.ok : ExitCode.failed;
}

function targetOf(
  transactionalId: string | undefined,
  { topic, partition, startOffset }: TransactionsOptions,
): AbortTarget {
  if (transactionalId !== undefined && (topic ?? partition ?? startOffset) === undefined) return { transactionalId };
  if (transactionalId === undefined && topic !== undefined && partition !== undefined && startOffset !== undefined)
    return { topic, partition, startOffset };
  throw new UsageError("give either a transactional ID, or all of --topic, --partition and --start-offset");
}

export function addTransactions(program: Command, directory: string, run: RunAdmin): void {
  const parent = program
    .command("transactions")
    .description("list, describe, abort or decide transactions, and find hanging ones");
  clusterCommand(parent, "list", "list transactional IDs and their states", directory)
    .option("--open", "only those with an open transaction")
    .action((options: TransactionsOptions) => run((io) => listCommand(options, io)));
  clusterCommand(parent, "describe [id...]", "show the transactions of these IDs, or of a topic", directory)
    .option("--topic <topic>", "show who holds back the last stable offset of each partition")
    .option("--partition <n>", "with --topic: only this partition", wholeNumber)
    .action((ids: readonly string[], options: TransactionsOptions) => run((io) => describeCommand(ids, options, io)));
  clusterCommand(parent, "find-hanging", "list the open transactions that no coordinator will end", directory)
    .option("--topic <topic>", "search only this topic (default: all)")
    .option("--partition <n>", "with --topic: only this partition", wholeNumber)
    .action((options: TransactionsOptions) => run((io) => findHangingCommand(options, io)));
  clusterCommand(parent, "abort [id]", "abort the open transaction of an ID, or the one at an offset", directory)
    .option("--topic <topic>", "the transaction's topic")
    .option("--partition <n>", "the transaction's partition", wholeNumber)
    .option("--start-offset <n>", "the offset at which the transaction starts", wholeNumber)
    .option("--yes", "abort it (default: only print what would be done)")
    .addOption(dryRunOption())
    .action((id: string | undefined, options: TransactionsOptions) => run((io) => abortCommand(id, options, io)));
  clusterCommand(
    parent,
    "decide",
    "show or decide the transactions whose markers were lost in a damaged log",
    directory,
  )
    .option("--topic <topic>", "the damaged topic")
    .option("--partition <n>", "the damaged partition", wholeNumber)
    .option("--start-offset <n>", "the offset at which the transaction starts", wholeNumber)
    .addOption(new Option("--outcome <outcome>", "its outcome (default: only show the records)").choices(OUTCOMES))
    .addOption(dryRunOption())
    .action((options: TransactionsOptions) => run((io) => decideCommand(options, io)));
}
