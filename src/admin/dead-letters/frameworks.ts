import type { ConsumedRecord } from "../../kafka/client/fetch/fetched-batches.ts";
import type { RecordPlace } from "../records-at.ts";
import { placeIn } from "./origin.ts";

/** The headers of the dead letters that Spring and Kafka Connect write. */

type Header = ConsumedRecord["headers"][number];

/** Spring for Apache Kafka, its retry topics, and Spring Cloud Stream. */
const SPRING_PREFIXES = ["kafka_dlt-original-", "kafka_original-", "x-original-"];
const CONNECT_PREFIX = "__connect.errors.";
const NUMBER_BYTES = new Map(
  SPRING_PREFIXES.flatMap((prefix) =>
    Object.entries({ partition: 4, offset: 8, timestamp: 8 }).map(([name, size]) => [prefix + name, size] as const),
  ),
);

/** The digits of a number that Spring wrote in binary. Other programs use the same names for text. */
export function binaryNumberIn({ key, value }: Header): string | undefined {
  if (value === null || value.length !== NUMBER_BYTES.get(key)) return undefined;
  const isText = value.every((byte) => byte >= 0x20 && byte < 0x7f);
  return isText ? undefined : String(value.length === 4 ? value.readInt32BE() : value.readBigInt64BE());
}

export function isStackTrace({ key }: Header): boolean {
  return /exception[.-]stacktrace$/.test(key);
}

/** Where the record failed. Each failure may add a set of headers, and the last one counts. */
export function frameworkOriginOf({ headers }: Pick<ConsumedRecord, "headers">): RecordPlace | undefined {
  const textOf = (name: string): string | undefined => {
    const header = headers.findLast(({ key }) => key === name);
    return header && (binaryNumberIn(header) ?? header.value?.toString());
  };
  const positionOf = (prefix: string): number => headers.findLastIndex(({ key }) => key === `${prefix}topic`);
  return [...SPRING_PREFIXES, CONNECT_PREFIX]
    .toSorted((a, b) => positionOf(b) - positionOf(a))
    .map((prefix) => placeIn((field) => textOf(prefix + field)))
    .find((place) => place !== undefined);
}
