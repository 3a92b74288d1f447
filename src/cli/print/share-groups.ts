import type { ShareGroupView, ShareOffsetRow } from "../../admin/share-groups.ts";
import { perTopic } from "../../kafka/client/group-offsets.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import type { PlannedReset } from "../../admin/groups.ts";
import { formatted, joined, type Formatted } from "../../lib/text/printable.ts";
import { MISSING, tableLines, type Column, type Layout } from "./table.ts";

/** The tables of share groups. All but `shareProgress` are those of Kafka 4.4's kafka-share-groups.sh, byte for byte. */

interface Field<Row> extends Column {
  readonly of: (row: Row) => string | number | bigint | undefined;
  readonly isVerbose?: boolean;
}

interface Verbosity {
  readonly verbose: boolean;
}

const NAME = { width: 15, grows: true } as const;
const PLACE: readonly Field<TopicPartition>[] = [
  { title: "TOPIC", ...NAME, of: (row) => row.topic },
  { title: "PARTITION", width: 10, of: (row) => row.partition },
];

/** The table of `odradek groups describe`. */
export function shareProgress(group: string, rows: readonly ShareOffsetRow[], layout?: Layout): Formatted {
  const fields: Field<ShareOffsetRow>[] = [
    groupField(group),
    ...PLACE,
    { title: "START-OFFSET", width: 15, of: (row) => row.start },
    { title: "LOG-END-OFFSET", width: 15, of: (row) => row.end },
    { title: "LAG", width: 15, of: (row) => row.lag },
    { title: "REDELIVERIES", width: 0, of: (row) => row.redeliveries },
  ];
  return table(rows, fields, false, layout);
}

export function shareOffsets(group: string, rows: readonly ShareOffsetRow[], { verbose }: Verbosity): Formatted {
  if (rows.length === 0) return formatted`\nShare group '${group}' has no offset information.\n`;
  const fields: Field<ShareOffsetRow>[] = [
    groupField(group),
    ...PLACE,
    { title: "LEADER-EPOCH", width: 13, of: (row) => row.leaderEpoch, isVerbose: true },
    { title: "START-OFFSET", width: 13, of: (row) => row.start },
    { title: "LAG", width: 0, of: (row) => row.lag },
  ];
  return table(rows, fields, verbose);
}

export function shareMembers({ group, members }: ShareGroupView, { verbose }: Verbosity, layout?: Layout): Formatted {
  if (members.length === 0) return formatted``;
  const fields: Field<(typeof members)[number]>[] = [
    groupField(group),
    { title: "CONSUMER-ID", ...NAME, of: (row) => row.consumerId },
    { title: "HOST", ...NAME, of: (row) => row.host },
    { title: "CLIENT-ID", ...NAME, of: (row) => row.clientId },
    { title: "#PARTITIONS", width: 12, of: (row) => row.partitions.length },
    { title: "MEMBER-EPOCH", width: 13, of: (row) => row.epoch, isVerbose: true },
    { title: "ASSIGNMENT", width: 0, of: (row) => assignmentText(row.partitions) },
  ];
  return table(members, fields, verbose, layout);
}

export function shareState(view: ShareGroupView, coordinator: string, { verbose }: Verbosity): Formatted {
  const fields: Field<ShareGroupView>[] = [
    groupField(view.group),
    { title: "COORDINATOR (ID)", width: 25, grows: true, of: () => coordinator },
    { title: "STATE", width: 15, of: (row) => row.state },
    { title: "GROUP-EPOCH", width: 12, of: (row) => row.groupEpoch, isVerbose: true },
    { title: "ASSIGNMENT-EPOCH", width: 17, of: (row) => row.assignmentEpoch, isVerbose: true },
    { title: "#MEMBERS", width: 0, of: (row) => row.members.length },
  ];
  return table([view], fields, verbose);
}

export function shareResetRows(group: string, rows: readonly PlannedReset[]): Formatted {
  if (rows.length === 0) return formatted`\n`;
  return table(rows, [groupField(group), ...PLACE, { title: "NEW-OFFSET", width: 0, of: (row) => row.offset }]);
}

export function deletedShareOffsets(
  rows: readonly { readonly topic: string; readonly error: string | undefined }[],
): Formatted {
  return table(rows, [
    { title: "TOPIC", ...NAME, of: (row) => row.topic },
    { title: "STATUS", width: 0, of: ({ error }) => (error === undefined ? "Successful" : `Error: ${error}`) },
  ]);
}

function groupField(group: string): Field<unknown> {
  return { title: "GROUP", ...NAME, of: () => group };
}

function assignmentText(assigned: readonly TopicPartition[]): string {
  return perTopic(assigned, ({ partition }) => partition)
    .map(({ name, partitions }) => `${name}:${partitions.join(",")}`)
    .toSorted()
    .join(";");
}

function table<Row>(
  rows: readonly Row[],
  fields: readonly Field<NoInfer<Row>>[],
  verbose = false,
  layout: Layout = tableLines,
): Formatted {
  const shown = fields.filter(({ isVerbose = false }) => verbose || !isVerbose);
  const cells = rows.map((row) => shown.map(({ of }) => String(of(row) ?? MISSING)));
  return formatted`\n${joined(layout(shown, cells), "\n")}\n`;
}
