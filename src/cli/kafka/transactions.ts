import type { Admin } from "../../admin/admin.ts";
import { partitionName } from "../../admin/partitions.ts";
import { describeTransaction, findHanging, partitionsIn } from "../../admin/transactions.ts";
import type { ActiveProducer } from "../../kafka/client/admin/transaction-admin.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import type { Long } from "../../lib/bytes/long.ts";
import { parseLong } from "../../lib/text/long-text.ts";
import { formatted, joined, printable } from "../../lib/text/printable.ts";
import { withAdmin, type AdminIo } from "../connection/admin-session.ts";
import { CONNECTION_SPECS, sessionOptions } from "./admin-connection.ts";
import { fromArgparse } from "./argparse.ts";
import type { GivenOptions, OptionSpec } from "./jopt.ts";
import { adminScript, reportUsage, ScriptExit } from "./script.ts";
import { VERSION_LINE } from "./version.ts";

/** kafka-transactions.sh. Source: tools/…/TransactionsCommand.java of Apache Kafka 3.8.0. */

const NAME = "kafka-transactions.sh";
const MINUTE_MS = 60_000;
const EPOCH_MAX = 0x7fff;

type Table = readonly (readonly (string | Long)[])[];

interface Subcommand {
  readonly help: string;
  readonly specs: readonly OptionSpec[];
  readonly check?: (options: GivenOptions) => string | undefined;
  /** Returns the rows to print, with the header first. */
  readonly run: (admin: Admin, options: GivenOptions) => Promise<Table>;
}

const TOPIC: OptionSpec = { name: "topic", arg: "required", help: "Topic name." };
const PARTITION: OptionSpec = { name: "partition", arg: "required", type: "int", help: "Partition number." };
const BROKER: OptionSpec = {
  name: "broker-id",
  arg: "required",
  type: "int",
  help: "Ask the replicas on this broker instead of the leaders.",
};
const ONE_PARTITION = [TOPIC, PARTITION].map((spec) => ({ ...spec, requiredUnless: [] }));

const SUBCOMMANDS: ReadonlyMap<string, Subcommand> = new Map<string, Subcommand>([
  [
    "list",
    {
      help: "List transactional ids.",
      specs: [
        {
          name: "duration-filter",
          arg: "required",
          type: "long",
          help: "Only transactions that began more than this many milliseconds ago.",
        },
      ],
      run: list,
    },
  ],
  [
    "describe",
    {
      help: "Describe the transaction of an id.",
      specs: [{ name: "transactional-id", arg: "required", requiredUnless: [], help: "Transactional id." }],
      run: describe,
    },
  ],
  [
    "describe-producers",
    { help: "Describe the producers of a partition.", specs: [...ONE_PARTITION, BROKER], run: describeProducers },
  ],
  [
    "abort",
    {
      help: "Write an abort marker for a hanging transaction, without asking its coordinator.",
      specs: [
        ...ONE_PARTITION,
        {
          name: "start-offset",
          arg: "required",
          type: "long",
          requiredUnless: ["producer-id"],
          help: "Offset at which the transaction starts.",
        },
        {
          name: "producer-id",
          arg: "required",
          type: "long",
          help: "Instead of --start-offset, for Apache Kafka before 3.0.",
        },
        { name: "producer-epoch", arg: "required", type: "int", help: "Required with --producer-id." },
        { name: "coordinator-epoch", arg: "required", type: "int", help: "Required with --producer-id." },
      ],
      check: checkAbort,
      run: abort,
    },
  ],
  [
    "find-hanging",
    {
      help: "Find hanging transactions.",
      specs: [
        { ...TOPIC, requiredUnless: ["broker-id"] },
        { ...PARTITION, onlyWith: ["topic"] },
        BROKER,
        {
          name: "max-transaction-timeout",
          arg: "required",
          type: "int",
          help: "Skip transactions that were written to within this many minutes (default: 15).",
        },
      ],
      run: hanging,
    },
  ],
]);

export async function kafkaTransactions(argv: readonly string[], io: AdminIo): Promise<number> {
  // The subcommand is the first word that is neither an option nor an option's value.
  let at = 0;
  for (let word = argv[0]; word?.startsWith("-") === true; word = argv[at]) {
    if (/^(-v|--version)$/.test(word)) {
      io.out(VERSION_LINE);
      return ScriptExit.ok;
    }
    if (/^(-h|--help)$/.test(word)) return help(io);
    at += word.includes("=") ? 1 : 2;
  }
  const name = argv[at] ?? "";
  const names = [...SUBCOMMANDS.keys()];
  const abbreviated = names.filter((one) => one.startsWith(name));
  const subcommand = SUBCOMMANDS.get(abbreviated.length === 1 ? (abbreviated[0] ?? "") : name);
  if (subcommand === undefined) {
    reportUsage(NAME, `expected one of the commands ${names.join(", ")}`, io);
    return ScriptExit.failed;
  }
  const specs = [...CONNECTION_SPECS, ...subcommand.specs];
  const words = [
    ...fromArgparse(CONNECTION_SPECS, argv.slice(0, at)),
    ...fromArgparse(subcommand.specs, argv.slice(at + 1)),
  ];
  const script = { name: `${NAME} ${name}`, specs, check: subcommand.check };
  return adminScript(script, async (options) => {
    printTable(await withAdmin(io, await sessionOptions(options, io), (admin) => subcommand.run(admin, options)), io);
    return ScriptExit.ok;
  })(words, io);
}

function help({ out }: AdminIo): number {
  out(`Usage: ${NAME} --bootstrap-server <host:port> [--command-config <file>] <command> [options]`);
  out("");
  out("Commands (add --help to list their options):");
  for (const [name, subcommand] of SUBCOMMANDS) out(`  ${name.padEnd(20)}${subcommand.help}`);
  return ScriptExit.ok;
}

/** Every cell is padded to its column's width and followed by a tab. */
function printTable(table: Table, { out }: AdminIo): void {
  const rows = table.map((row) => row.map((cell) => printable(String(cell))));
  const widths: number[] = [];
  for (const row of rows)
    for (const [index, cell] of row.entries()) widths[index] = Math.max(widths[index] ?? 0, cell.length);
  for (const row of rows)
    out(
      joined(
        row.map((cell, index) => formatted`${cell.padEnd(widths[index] ?? 0)}\t`),
        "",
      ),
    );
}

function long(options: GivenOptions, name: string): Long | undefined {
  return parseLong(options.one(name) ?? "");
}

async function list({ transactions }: Admin, options: GivenOptions): Promise<Table> {
  const listed = await transactions.list({ durationMs: options.number("duration-filter") ?? -1 });
  return [
    ["TransactionalId", "Coordinator", "ProducerId", "TransactionState"],
    ...listed
      .toSorted((a, b) => a.coordinator - b.coordinator)
      .map(({ transactionalId, coordinator, producerId, state }) => [transactionalId, coordinator, producerId, state]),
  ];
}

async function describe(admin: Admin, options: GivenOptions): Promise<Table> {
  const id = options.one("transactional-id") ?? "";
  const found = await describeTransaction(admin, id);
  if (found === undefined)
    throw new OperationalError("TRANSACTIONAL_ID_NOT_FOUND", `transactional ID ${id} does not exist`);
  const { coordinator, producerId, producerEpoch, state, timeoutMs, startTimeMs, partitions } = found;
  const times =
    startTimeMs < 0 ? ["None", "None"] : [startTimeMs, Math.floor(admin.client.host.clock.wallMs() - startTimeMs)];
  return [
    [
      "CoordinatorId",
      "TransactionalId",
      "ProducerId",
      "ProducerEpoch",
      "TransactionState",
      "TransactionTimeoutMs",
      "CurrentTransactionStartTimeMs",
      "TransactionDurationMs",
      "TopicPartitions",
    ],
    [coordinator, id, producerId, producerEpoch, state, timeoutMs, ...times, partitions.map(partitionName).join(",")],
  ];
}

/** Rejects at once if the partition does not exist. */
async function partitionOf(admin: Admin, options: GivenOptions): Promise<TopicPartition> {
  const [at] = await partitionsIn(admin, { topic: options.one("topic"), partition: options.number("partition") });
  return must(at, "the partition");
}

async function producersOf(admin: Admin, options: GivenOptions): Promise<ActiveProducer[]> {
  return admin.transactions.producers([await partitionOf(admin, options)], options.number("broker-id"));
}

async function describeProducers(admin: Admin, options: GivenOptions): Promise<Table> {
  return [
    [
      "ProducerId",
      "ProducerEpoch",
      "LatestCoordinatorEpoch",
      "LastSequence",
      "LastTimestamp",
      "CurrentTransactionStartOffset",
    ],
    ...(await producersOf(admin, options)).map((producer) => [
      producer.producerId,
      producer.producerEpoch,
      producer.coordinatorEpoch,
      producer.lastSequence,
      producer.lastTimestamp,
      producer.currentTxnStartOffset < 0 ? "None" : producer.currentTxnStartOffset,
    ]),
  ];
}

function checkAbort(options: GivenOptions): string | undefined {
  if (options.has("start-offset")) return undefined;
  const absent = ["producer-epoch", "coordinator-epoch"].find((name) => !options.has(name));
  if (absent !== undefined) return `--${absent} is required with --producer-id`;
  const epoch = options.number("producer-epoch") ?? 0;
  return epoch < 0 || epoch > EPOCH_MAX ? `--producer-epoch ${epoch}: expected 0 to ${EPOCH_MAX}` : undefined;
}

async function abort(admin: Admin, options: GivenOptions): Promise<Table> {
  const at = await partitionOf(admin, options);
  const startOffset = long(options, "start-offset");
  const marker =
    startOffset === undefined
      ? {
          ...at,
          producerId: must(long(options, "producer-id"), "the producer id"),
          producerEpoch: options.number("producer-epoch") ?? 0,
          coordinatorEpoch: options.number("coordinator-epoch") ?? 0,
        }
      : (await admin.transactions.producers([at])).find(
          ({ currentTxnStartOffset }) => currentTxnStartOffset >= 0 && currentTxnStartOffset === startOffset,
        );
  if (marker === undefined)
    throw new OperationalError(
      "ERR_NOTHING_TO_ABORT",
      `no open transaction starts at offset ${startOffset} of ${partitionName(at)}`,
    );
  await admin.transactions.writeAbortMarker(marker);
  return [];
}

async function hanging(admin: Admin, options: GivenOptions): Promise<Table> {
  const found = await findHanging(admin, {
    topic: options.one("topic"),
    partition: options.number("partition"),
    brokerId: options.number("broker-id"),
  });
  const nowMs = admin.client.host.clock.wallMs();
  const idleMs = (timestamp: Long): number => nowMs - Number(timestamp);
  return [
    [
      "Topic",
      "Partition",
      "ProducerId",
      "ProducerEpoch",
      "CoordinatorEpoch",
      "StartOffset",
      "LastTimestamp",
      "Duration(min)",
    ],
    ...found
      .filter(
        ({ lastTimestamp }) => idleMs(lastTimestamp) > (options.number("max-transaction-timeout") ?? 15) * MINUTE_MS,
      )
      .map((one) => [
        one.topic,
        one.partition,
        one.producerId,
        one.producerEpoch,
        one.coordinatorEpoch,
        one.startOffset,
        one.lastTimestamp,
        Math.trunc(idleMs(one.lastTimestamp) / MINUTE_MS),
      ]),
  ];
}
