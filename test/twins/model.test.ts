import { expect, test } from "vitest";
import { PartitionModel } from "./model.ts";

const KEYS = ["a", "b", "a", "b"];
const served = (...ids: number[]) => ids.map((id, offset) => ({ id, key: KEYS[id] ?? "", offset }));

/** Records 0 to 2 are committed, and 3 is aborted. Only 0 and 1 are synced. */
function written(): PartitionModel {
  const model = new PartitionModel();
  for (const [id, key] of KEYS.entries()) {
    model.append({ id, key, topic: "t" }, "first");
    model.endTransaction("first", id === 3 ? "aborted" : "committed");
    if (id === 1) model.sync();
  }
  return model;
}

test("finds missing, aborted, foreign and repeated records", () => {
  expect(written().judge(served(0, 1, 2))).toEqual([]);
  expect(written().judge(served(0, 2, 2, 3, 4))).toEqual([
    ["lacks committed records", [1]],
    ["serves aborted records", [3]],
    ["serves records that were not written", [4]],
    ["repeats or reorders records", [2]],
  ]);
});

test.for<[string, (model: PartitionModel) => void, number[]]>([
  ["compaction", (model) => model.configure({ "cleanup.policy": "compact", "min.compaction.lag.ms": "0" }), [1, 2]],
  ["retention", (model) => model.configure({ "retention.bytes": "800" }), [2]],
  ["DeleteRecords", (model) => model.deleteBefore(1), [1, 2]],
  ["a power cut", (model) => model.loseUnsynced(), [0, 1]],
])("requires only the records that %s must leave", ([, change, required]) => {
  const model = written();
  change(model);
  expect(model.judge(served(0, 1, 2))).toEqual([]);
  expect(model.judge([])).toEqual([["lacks committed records", required]]);
});
