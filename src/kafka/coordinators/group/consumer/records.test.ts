import { expect, test } from "vitest";
import { must } from "../../../../lib/assert.ts";
import { decodeRecord, encodeRecord } from "../group-records.ts";
import type { StoredRecord } from "../types.ts";

const empty = {
  protocolType: "consumer",
  generation: 7,
  protocolName: null,
  leaderId: null,
  stateWallMs: 5,
  members: [],
};
const held = [{ topic: `${"A".repeat(22)}t`, epoch: 6, partitions: [0, 2] }];

/** What Kafka 2.7.1 reads is a prefix of the record, and must be a classic record. */
test.each<[StoredRecord, StoredRecord]>([
  [
    { kind: "group", groupId: "g", value: { ...empty, consumer: { incarnation: 1, assignmentEpoch: 6 } } },
    { kind: "group", groupId: "g", value: empty },
  ],
  [
    {
      kind: "assignment",
      groupId: "g",
      memberId: "m",
      value: { incarnation: 1, epoch: 6, previousEpoch: 5, assigned: held, revoking: [] },
    },
    { kind: "group", groupId: "g", value: { ...empty, protocolType: "", generation: 0, stateWallMs: undefined } },
  ],
])("a record of the consumer protocol extends a classic one, and is read back whole: %#", (record, classic) => {
  const { key, value } = must(encodeRecord(record), "record");
  const prefix = must(encodeRecord(classic), "classic record");
  expect(key.subarray(0, prefix.key.length)).toEqual(prefix.key);
  expect(value?.subarray(0, prefix.value?.length)).toEqual(prefix.value);
  expect(decodeRecord(key, value)).toEqual(record);
});
