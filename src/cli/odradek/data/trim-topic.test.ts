import { expect, test } from "vitest";
import { simulatedCommands } from "../../../../test/support/commands/simulated-commands.ts";

async function setUp() {
  const { odradek, succeed } = await simulatedCommands();
  await succeed("topics create t -p 2 -c retention.ms=-1");
  const seconds = [
    [1, 2, 9, 3],
    [1, 2],
  ];
  const records = seconds.flatMap((all, partition) =>
    all.map((one) => ({ partition, timestamp: one * 1000, value: "v" })),
  );
  await succeed("produce t --json", records.map((record) => JSON.stringify(record)).join("\n"));
  const starts = async () =>
    JSON.parse(await succeed("topics describe t --json"))[0].partitions.map(({ startOffset }) => startOffset);
  return { odradek, succeed, starts };
}

test("deletes up to an offset, up to the first record of a time, or everything, and can be repeated", async () => {
  const { succeed, starts } = await setUp();
  expect(await succeed("topics trim t -p 0 --before-offset 1")).toBe("t-0: deleted offsets 0 to 0, leaving 1 to 3\n");
  expect(await starts()).toEqual([1, 0]);
  await succeed("topics trim t --before 1970-01-01T00:00:09Z");
  expect(await starts()).toEqual([2, 2]);
  expect(await succeed("topics trim t -p 0 --before-offset 1")).toContain("nothing to delete");
  expect(JSON.parse(await succeed("topics trim t -p 0 --all --json"))).toEqual({
    executed: true,
    obstacles: [],
    partitions: [{ topic: "t", partition: 0, startOffset: 2, endOffset: 4, newStartOffset: 4 }],
  });
  expect(await starts()).toEqual([4, 2]);
});

test("names every obstacle, and then deletes nothing", async () => {
  const { odradek, succeed, starts } = await setUp();
  await succeed("topics create c -c cleanup.policy=compact");
  await succeed("topics create _schemas");
  await succeed("produce t --json", '{"value":"new","timestamp":null,"partition":1}');
  for (const [args, code, message] of [
    ["t", 2, /give --before/],
    ["t --before-offset 1", 1, /choose one with --partition/],
    ["t -p 1 --before-offset 4", 1, /past the end of t-1, which is 3/],
    ["t --before 1970-01-02", 1, /t-1 has records without a timestamp/],
    ["t --before 2999-01-01", 1, /in the future/],
    ["c --before 2999-01-01 --dry-run", 1, /compacted.*\n.*in the future/],
    ["_schemas --all", 1, /registry/],
  ] as const)
    expect(await odradek(`topics trim ${args}`)).toEqual({ code, stdout: "", stderr: expect.stringMatching(message) });
  expect(await starts()).toEqual([0, 0]);
});
