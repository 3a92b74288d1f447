import type { ConsumedRecord } from "../../kafka/client/consumer/consumer.ts";

/** Converts a field's bytes to the bytes to print. */
export type FieldFormatter = (bytes: Buffer) => Buffer;

export interface RecordFormat {
  readonly timestamp: boolean;
  readonly partition: boolean;
  readonly offset: boolean;
  readonly delivery: boolean;
  readonly epoch: boolean;
  readonly headers: boolean;
  readonly key: boolean;
  readonly value: boolean;
  readonly keySeparator: Buffer;
  readonly lineSeparator: Buffer;
  readonly headersSeparator: Buffer;
  /** Printed in place of null. */
  readonly nullLiteral: Buffer;
  /** If undefined, the raw bytes are printed. */
  readonly showKey?: FieldFormatter | undefined;
  readonly showValue?: FieldFormatter | undefined;
  readonly showHeader?: FieldFormatter | undefined;
  /** Adds a field before the headers, with the place that a dead letter came from. */
  readonly showOrigin?: ((record: ConsumedRecord) => string) | undefined;
}

export const DEFAULT_FORMAT: RecordFormat = {
  timestamp: false,
  partition: false,
  offset: false,
  delivery: false,
  epoch: false,
  headers: false,
  key: false,
  value: true,
  keySeparator: Buffer.from("\t"),
  lineSeparator: Buffer.from("\n"),
  headersSeparator: Buffer.from(","),
  nullLiteral: Buffer.from("null"),
};

/**
 * Formats a record as kafka-console-consumer.sh does: the selected fields in the order of RecordFormat's flags, joined
 * by the key separator and followed by the line separator. Without a deserializer, bytes pass through unchanged.
 * Source: core/…/tools/ConsoleConsumer.scala of Apache Kafka 2.7.1, DefaultMessageFormatter.
 */
export function formatRecord(record: ConsumedRecord, format: RecordFormat): Buffer {
  const { timestamp, timestampType, partition, offset, deliveryCount, leaderEpoch, headers, key, value } = record;
  const show = (bytes: Buffer | null, how: FieldFormatter | undefined): Buffer => {
    const present = bytes ?? format.nullLiteral;
    return how === undefined ? present : how(present);
  };
  const fields: Buffer[][] = [];
  if (format.timestamp) fields.push([Buffer.from(timestamp < 0 ? "NO_TIMESTAMP" : `${timestampType}:${timestamp}`)]);
  if (format.partition) fields.push([Buffer.from(`Partition:${partition}`)]);
  if (format.offset) fields.push([Buffer.from(`Offset:${offset}`)]);
  if (format.delivery) fields.push([Buffer.from(`Delivery:${deliveryCount ?? "NOT_PRESENT"}`)]);
  if (format.epoch) fields.push([Buffer.from(`Epoch:${leaderEpoch < 0 ? "NOT_PRESENT" : leaderEpoch}`)]);
  if (format.showOrigin) fields.push([Buffer.from(`Origin:${format.showOrigin(record)}`)]);
  if (format.headers)
    fields.push(
      headers.length === 0
        ? [Buffer.from("NO_HEADERS")]
        : headers.flatMap((header, index) => [
            ...(index === 0 ? [] : [format.headersSeparator]),
            Buffer.from(`${header.key}:`),
            show(header.value, format.showHeader),
          ]),
    );
  if (format.key) fields.push([show(key, format.showKey)]);
  if (format.value) fields.push([show(value, format.showValue)]);
  return Buffer.concat(
    fields.flatMap((field, index) => [
      ...field,
      index < fields.length - 1 ? format.keySeparator : format.lineSeparator,
    ]),
  );
}
