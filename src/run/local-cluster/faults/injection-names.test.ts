import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { packageRoot } from "../../../../test/support/harness/package-root.ts";
import { FaultPlan } from "../kit/fault-plan.ts";
import { API_NAMES, ERROR_CODES } from "./injection-names.ts";

test.each(["src/run/local-cluster/local-cluster.ts", "python/src/odradek/_names.py"])(
  "%s offers exactly the names that inject takes",
  (file) => {
    const text = readFileSync(join(packageRoot, file), "utf8");
    const namesOf = (type) => new RegExp(`${type} =([^;\\]]+)`).exec(text)[1].match(/(?<=")\w+(?=")/g);
    expect(namesOf("ApiName")).toEqual(API_NAMES);
    expect(namesOf("ErrorName")).toEqual([...ERROR_CODES.keys()].toSorted());
  },
);

test.each([
  [{ api: "Prodcue", disconnect: true }, "did you mean Produce?"],
  [{ api: "Commit", disconnect: true }, "expected one of AddOffsetsToTxn,"],
  [{ api: "Produce", error: "NOT_ENOUGH_REPLICA" }, "did you mean NOT_ENOUGH_REPLICAS?"],
  [{ api: "Produce", error: "not_enough_replicas" }, "did you mean NOT_ENOUGH_REPLICAS?"],
  [{ api: "Produce", error: "RecordTooLargeException" }, "expected a name such as"],
])("%j is refused with advice", (options, advice) => {
  expect(() => new FaultPlan([], true).addInjection(options)).toThrow(advice);
});
