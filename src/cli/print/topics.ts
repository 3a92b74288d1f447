import { replicationFactor } from "../../admin/health/predicates.ts";
import type { PartitionExtent } from "../../admin/partition-extents.ts";
import type { PartitionDescription, TopicDescription } from "../../kafka/client/admin/cluster-admin.ts";
import { formatted, joined, type Formatted } from "../../lib/text/printable.ts";
import { sizeText } from "../../lib/text/wording.ts";
import { MISSING, tableLines } from "./table.ts";

/** What kafka-topics.sh prints, byte for byte. Source: core/…/admin/TopicCommand.scala of Apache Kafka 2.7.1. */
export function topicList(names: readonly string[]): Formatted {
  return formatted`${joined(names, "\n")}\n`;
}

const DELETING = "MarkedForDeletion: true";

export interface TopicLineOptions {
  /** In the order in which they are printed. */
  readonly configs: readonly { readonly name: string; readonly value: string | null }[];
  /** Also print the topic id, as newer Kafka versions do. */
  readonly withId?: boolean;
  readonly isDeleting?: boolean;
}

export function topicLine(topic: TopicDescription, options: TopicLineOptions): Formatted {
  const { configs, withId = false, isDeleting = false } = options;
  const [first] = topic.partitions;
  const fields = [
    `Topic: ${topic.name}`,
    ...(withId ? [`TopicId: ${topic.id}`] : []),
    `PartitionCount: ${topic.partitions.length}`,
    `ReplicationFactor: ${first === undefined ? 0 : replicationFactor(first)}`,
    `Configs: ${configs.map(({ name, value }) => `${name}=${value ?? "null"}`).join(",")}`,
    ...(isDeleting ? [DELETING] : []),
  ];
  return formatted`${joined(fields, "\t")}\n`;
}

const EXTENT_COLUMNS = ["PARTITION", "START-OFFSET", "END-OFFSET", "SIZE"].map((title) => ({
  title,
  width: 14,
  grows: true,
}));

/** Only `odradek topics` prints this table. */
export function extentLines(partitions: readonly (PartitionDescription & PartitionExtent)[]): string[] {
  if (partitions.length === 0) return [];
  const rows = partitions.map(({ index, startOffset, endOffset, sizeBytes }) => [
    String(index),
    String(startOffset ?? MISSING),
    String(endOffset ?? MISSING),
    sizeBytes === null ? MISSING : sizeText(sizeBytes),
  ]);
  return tableLines(EXTENT_COLUMNS, rows).map((line) => `        ${line}`);
}

export function partitionLine(topic: string, partition: PartitionDescription, isDeleting = false): Formatted {
  const { index, leader, replicas, isr, adding, removing } = partition;
  const moves =
    adding.length + removing.length > 0
      ? formatted`\tAdding Replicas: ${adding.join(",")}\tRemoving Replicas: ${removing.join(",")}`
      : "";
  const brokers = formatted`Leader: ${leader < 0 ? "none" : leader}\tReplicas: ${replicas.join(",")}\tIsr: ${isr.join(",")}`;
  const deleting = isDeleting ? formatted`\t${DELETING}` : "";
  return formatted`\tTopic: ${topic}\tPartition: ${index}\t${brokers}${moves}${deleting}\n`;
}

export function collisionWarning(name: string): Formatted {
  const warning =
    "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could " +
    "collide. To avoid issues it is best to use either, but not both.";
  return /[._]/.test(name) ? formatted`${warning}\n` : formatted``;
}
