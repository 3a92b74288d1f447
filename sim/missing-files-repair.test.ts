// @tier release
import { expect, test } from "vitest";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { LOG_DIRECTORY } from "./kafka/cluster-world.ts";
import { Scenario } from "./kafka/scenario.ts";
import { filesOfNode } from "./stored-files.ts";

const DIRECTORY = `${LOG_DIRECTORY}/t-0`;
const VALUES = Array.from({ length: 16 }, (_, index) => `value-${10 + index}`);

// Three replicas get four segments in two leader epochs. An orderly stop leaves broker 1 alone in the ISR, and it then
// loses the files that match.
test.each([
  ["every file", /./],
  ["every .log file", /\.log$/],
  ["two .log files in the middle and the epoch history", /0[48]\.log$|epoch/],
  ["the last two segments and the epoch history", /(08|12)\.|epoch/],
])("the last in-sync replica gets its records back after losing %s", async (_, pattern) => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    await s.topic("t", { settings: { "segment.bytes": "320" } });
    expect(await s.write(1, "t", VALUES.slice(0, 9))).toBe(ErrorCode.NONE);
    await s.stop(3);
    expect(await s.write(1, "t", VALUES.slice(9))).toBe(ErrorCode.NONE);
    expect(s.replica(1, "t")?.log.segments.map((segment) => segment.baseOffset)).toEqual([0, 4, 8, 12]);
    for (const id of [2, 1]) await s.stop(id);
    const node = s.cluster.node(1);
    for (const { name } of filesOfNode(node).list(DIRECTORY))
      if (pattern.test(name)) node.disk.files.directory(DIRECTORY).entries.delete(name);
    expect((await s.finish()).get("t-0")).toEqual(VALUES);
    expect(
      s.logLines("Records are lost: no replica has them. The partition goes on with the remaining records"),
    ).toEqual([]);
  });
});
