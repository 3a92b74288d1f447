import type { GroupKind } from "../../admin/group-positions.ts";
import type {
  DeletedGroup,
  DeletedOffset,
  MemberRow,
  OffsetMove,
  OffsetRow,
  PlannedReset,
  StateRow,
} from "../../admin/groups.ts";
import type { ListedGroup } from "../../kafka/client/admin/group-admin.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { formatted, joined, type Formatted, type Printable } from "../../lib/text/printable.ts";
import type { Long } from "../../lib/bytes/long.ts";
import { distanceToEnd, lagCell } from "./group-tables.ts";
import { fittedTable, MISSING, tableLines, type Column, type Layout } from "./table.ts";

/**
 * The output of kafka-consumer-groups.sh, byte for byte. Source: core/…/admin/ConsumerGroupCommand.scala of Apache
 * Kafka 2.7.1. Groups of the consumer protocol get further columns, with the titles of Kafka 4.
 */
const grows = (title: string, width: number): Column => ({ title, width, grows: true });
const fixed = (title: string, width: number): Column => ({ title, width });

const OFFSETS: readonly Column[] = [
  grows("GROUP", 15),
  grows("TOPIC", 15),
  fixed("PARTITION", 10),
  fixed("CURRENT-OFFSET", 15),
  fixed("LOG-END-OFFSET", 15),
  fixed("LAG", 15),
  grows("CONSUMER-ID", 15),
  grows("HOST", 15),
  fixed("CLIENT-ID", 0),
];

export function groupStates(rows: readonly { readonly group: string; readonly state: string }[]): Formatted {
  return text(
    tableLines(
      [grows("GROUP", 15), fixed("STATE", 0)],
      rows.map(({ group, state }) => [group, state]),
    ),
  );
}

export function groupTypes(
  rows: readonly Pick<ListedGroup, "groupId" | "type" | "state">[],
  { withState }: { readonly withState: boolean },
): Formatted {
  return text(
    tableLines(
      [grows("GROUP", 15), ...(withState ? [fixed("TYPE", 15), fixed("STATE", 0)] : [fixed("TYPE", 0)])],
      rows.map(({ groupId, type, state }) => [groupId, typeName(type), ...(withState ? [state] : [])]),
    ),
  );
}

function typeName(type: string): string {
  if (type === "zookeeper") return "ZooKeeper";
  return type.charAt(0).toUpperCase() + type.slice(1);
}

/** The offsets table of one group. */
export function groupOffsets(
  rows: readonly OffsetRow[],
  layout: Layout = tableLines,
  lagOf: (row: OffsetRow) => Long | string | undefined = distanceToEnd,
): Formatted {
  const cells = rows.map((row) => {
    const { group, topic, partition, committed, end, consumerId, host, clientId } = row;
    return [group, topic, partition, committed, end, lagOf(row), consumerId, host, clientId].map((cell) =>
      cell === undefined ? MISSING : String(cell),
    );
  });
  return formatted`\n${text(layout(OFFSETS, cells))}`;
}

/** The members table of one group. */
export function groupMembers(
  rows: readonly MemberRow[],
  { verbose }: { readonly verbose: boolean },
  layout: Layout = tableLines,
): Formatted {
  const isStatic = rows.some(({ instanceId }) => instanceId !== "");
  const withTargets = verbose && rows.some(({ target }) => target !== undefined);
  const columns = [
    grows("GROUP", 15),
    grows("CONSUMER-ID", 15),
    ...(isStatic ? [grows("GROUP-INSTANCE-ID", 17)] : []),
    grows("HOST", 15),
    grows("CLIENT-ID", 15),
    fixed("#PARTITIONS", 15),
    ...(withTargets
      ? [fixed("CURRENT-EPOCH", 15), grows("CURRENT-ASSIGNMENT", 20), fixed("TARGET-ASSIGNMENT", 0)]
      : [fixed(verbose ? "ASSIGNMENT" : "", 0)]),
  ];
  const cells = rows.map((row) => [
    row.group,
    row.consumerId,
    ...(isStatic ? [row.instanceId] : []),
    row.host,
    row.clientId,
    String(row.partitions.length),
    ...(withTargets
      ? [String(row.epoch), assignmentText(row.partitions), assignmentText(row.target ?? [])]
      : [verbose ? assignmentText(row.partitions) : ""]),
  ]);
  return formatted`\n${text(layout(columns, cells))}`;
}

function assignmentText(partitions: readonly TopicPartition[]): string {
  const topics = [...new Set(partitions.map(({ topic }) => topic))].toSorted((a, b) => (a < b ? -1 : 1));
  const numbersOf = (wanted: string): number[] =>
    partitions
      .filter(({ topic }) => topic === wanted)
      .map(({ partition }) => partition)
      .toSorted((a, b) => a - b);
  return topics.length === 0 ? MISSING : topics.map((topic) => `${topic}(${numbersOf(topic).join(",")})`).join(", ");
}

/** The state table of one group. As in Apache's tool, the first column is sized by the second column's value. */
export function groupState(row: StateRow, layout: Layout = tableLines): Formatted {
  const { group, coordinator, strategy, state, members, type } = row;
  const lacksEpochs = type === undefined || type === "zookeeper";
  const epochs = lacksEpochs ? [] : [typeName(type), String(row.groupEpoch), String(row.assignmentEpoch)];
  const columns = [
    fixed("GROUP", Math.max(25, coordinator.length)),
    fixed("COORDINATOR (ID)", 25),
    fixed("ASSIGNMENT-STRATEGY", 20),
    fixed("STATE", 15),
    ...(lacksEpochs ? [] : [fixed("TYPE", 10), fixed("GROUP-EPOCH", 15), fixed("TARGET-ASSIGNMENT-EPOCH", 25)]),
    fixed("#MEMBERS", 0),
  ];
  return formatted`\n${text(layout(columns, [[group, coordinator, strategy, state, ...epochs, String(members)]]))}`;
}

export function resetRows(rows: readonly PlannedReset[]): Formatted {
  const columns = [fixed("GROUP", 30), fixed("TOPIC", 30), fixed("PARTITION", 10), fixed("NEW-OFFSET", 15)];
  return formatted`\n${text(
    tableLines(
      columns,
      rows.map(({ group, topic, partition, offset }) => [group, topic, String(partition), String(offset)]),
      { padLast: true },
    ),
  )}`;
}

/** The table of `odradek groups reset`. */
export function offsetMoves(rows: readonly OffsetMove[]): Formatted {
  const titles = ["GROUP", "TOPIC", "PARTITION", "NEW-OFFSET", "OLD-OFFSET", "OLD-LAG", "NEW-LAG"];
  const cells = rows.map(({ group, topic, partition, offset, old, lag }) =>
    [group, topic, partition, offset, old.committed, lagCell(old), lag].map((cell) => String(cell ?? MISSING)),
  );
  return formatted`\n${text(fittedTable(titles, cells))}`;
}

export function deletedOffsetRows(rows: readonly DeletedOffset[]): Formatted {
  const columns = [fixed("TOPIC", 30), fixed("PARTITION", 15), fixed("STATUS", 15)];
  const sorted = rows.toSorted((a, b) =>
    `${a.topic}${a.partition ?? ""}` < `${b.topic}${b.partition ?? ""}` ? -1 : 1,
  );
  const cells = sorted.map(({ topic, partition, error }) => [
    topic,
    partition === undefined ? "Not Provided" : String(partition),
    error === undefined ? "Successful" : `Error: ${error}`,
  ]);
  return formatted`\n${text(tableLines(columns, cells, { padLast: true }))}`;
}

export function deletedGroups(results: readonly DeletedGroup[], kind: GroupKind = "consumer"): Formatted {
  const names = (all: typeof results): string => all.map(({ group }) => `'${group}'`).join(", ");
  const done = results.filter(({ error }) => error === undefined);
  const failed = results.filter(({ error }) => error !== undefined);
  if (failed.length === 0) return formatted`Deletion of requested ${kind} groups (${names(done)}) was successful.\n`;
  const lines = failed.map(({ group, error = "" }) => `* Group '${group}' could not be deleted due to: ${error}`);
  const rest = done.length === 0 ? "" : formatted`\nThese ${kind} groups were deleted successfully: ${names(done)}\n`;
  return formatted`${errorLine(`Deletion of some ${kind} groups failed:`)}${text(lines)}${rest}`;
}

/** Apache's tool prints all errors to stdout in this form. */
export function errorLine(message: string): Formatted {
  return formatted`\nError: ${message}\n`;
}

/** The notice printed before a group's table. `table` says whether to print the table, if it has rows. */
export function stateNotice(
  group: string,
  state: string,
): { readonly out: Printable; readonly err: Printable; readonly table: boolean } {
  if (state === "Dead") return { out: errorLine(`Consumer group '${group}' does not exist.`), err: "", table: false };
  if (state === "Empty")
    return { out: "", err: formatted`\nConsumer group '${group}' has no active members.\n`, table: true };
  const rebalancing = ["PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling"].includes(state);
  return {
    out: "",
    err: rebalancing ? formatted`\nWarning: Consumer group '${group}' is rebalancing.\n` : "",
    table: true,
  };
}

function text(lines: readonly string[]): Formatted {
  return joined(
    lines.map((line) => formatted`${line}\n`),
    "",
  );
}
