import type { ConsumedRecord } from "../../kafka/client/fetch/fetched-batches.ts";
import { DeadLetterHeader } from "../../kafka/protocol/dead-letters.ts";
import type { RecordPlace } from "../records-at.ts";

/** Where a dead letter's job was, and which group dropped it. */
export interface Origin extends RecordPlace {
  readonly group: string;
}

/** Undefined unless the record has a dead letter's headers. Any producer can write those, so they prove nothing. */
export function originOf({ headers }: Pick<ConsumedRecord, "headers">): Origin | undefined {
  const textOf = (field: keyof Origin): string =>
    headers.findLast(({ key }) => key === DeadLetterHeader[field])?.value?.toString() ?? "";
  const [place, group] = [placeIn(textOf), textOf("group")];
  return place !== undefined && /^.{1,32767}$/s.test(group) ? { ...place, group } : undefined;
}

/** Undefined unless all three fields are valid. */
export function placeIn(textOf: (field: keyof RecordPlace) => string | undefined): RecordPlace | undefined {
  const [topic = "", partition = "", offset = ""] = [textOf("topic"), textOf("partition"), textOf("offset")];
  const isValid = /^[\w.-]{1,249}$/.test(topic) && /^\d{1,9}$/.test(partition) && /^\d{1,15}$/.test(offset);
  return isValid ? { topic, partition: Number(partition), offset: Number(offset) } : undefined;
}
