import type { ConsumedRecord } from "../../kafka/client/consumer/consumer.ts";

/** Converts a field's bytes to the bytes to print. */
export type FieldFormatter = (bytes: Buffer) => Buffer;

/** Returns the bytes to print, in pieces, so that they are copied only once. */
export type RecordFormatter = (record: ConsumedRecord) => readonly Buffer[];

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
export function formatRecord(record: ConsumedRecord, format: RecordFormat): Buffer[] {
  const { timestamp, timestampType, partition, offset, deliveryCount, leaderEpoch, headers, key, value } = record;
  const { keySeparator, headersSeparator, nullLiteral } = format;
  const pieces: Buffer[] = [];
  const addText = (text: string): number => pieces.push(Buffer.from(text), keySeparator);
  if (format.timestamp) addText(timestamp < 0 ? "NO_TIMESTAMP" : `${timestampType}:${timestamp}`);
  if (format.partition) addText(`Partition:${partition}`);
  if (format.offset) addText(`Offset:${offset}`);
  if (format.delivery) addText(`Delivery:${deliveryCount ?? "NOT_PRESENT"}`);
  if (format.epoch) addText(`Epoch:${leaderEpoch < 0 ? "NOT_PRESENT" : leaderEpoch}`);
  if (format.showOrigin) addText(`Origin:${format.showOrigin(record)}`);
  if (format.headers && headers.length === 0) addText("NO_HEADERS");
  if (format.headers)
    for (const [index, header] of headers.entries())
      pieces.push(
        Buffer.from(`${header.key}:`),
        shown(header.value ?? nullLiteral, format.showHeader),
        index < headers.length - 1 ? headersSeparator : keySeparator,
      );
  if (format.key) pieces.push(shown(key ?? nullLiteral, format.showKey), keySeparator);
  if (format.value) pieces.push(shown(value ?? nullLiteral, format.showValue), keySeparator);
  if (pieces.length > 0) pieces[pieces.length - 1] = format.lineSeparator;
  return pieces;
}

function shown(bytes: Buffer, show: FieldFormatter | undefined): Buffer {
  return show === undefined ? bytes : show(bytes);
}
