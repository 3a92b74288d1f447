import type { ConsumedRecord } from "../../kafka/client/fetch/fetched-batches.ts";
import { DeadLetterHeader } from "../../kafka/protocol/dead-letters.ts";
import type { RecordPlace } from "../records-at.ts";

/** Where a dead letter's job was, and which group dropped it. */
export interface Origin extends RecordPlace {
  readonly group: string;
}

/** Undefined unless the record has a dead letter's headers. Any producer can write those, so they prove nothing. */
export function originOf({ headers }: Pick<ConsumedRecord, "headers">): Origin | undefined {
  const read = (name: string, form: RegExp): string | undefined =>
    form.exec(headers.findLast(({ key }) => key === name)?.value?.toString() ?? "")?.[0];
  const topic = read(DeadLetterHeader.topic, /^[\w.-]{1,249}$/);
  const partition = read(DeadLetterHeader.partition, /^\d{1,9}$/);
  const offset = read(DeadLetterHeader.offset, /^\d{1,15}$/);
  const group = read(DeadLetterHeader.group, /^.{1,32767}$/s);
  if (topic === undefined || partition === undefined || offset === undefined || group === undefined) return undefined;
  return { topic, partition: Number(partition), offset: Number(offset), group };
}
