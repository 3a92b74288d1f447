import { expect, onTestFinished, test, vi } from "vitest";
import { simulatedCommands } from "../../../../test/support/commands/simulated-commands.ts";

async function setUp() {
  const { odradek, succeed, clientNode } = await simulatedCommands();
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
  return { odradek, succeed, starts, clock: clientNode.host.clock };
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

test("finds the last record behind a transaction's marker", async () => {
  const { odradek, succeed, clock } = await setUp();
  await succeed("produce t --json --transactional-id x", '{"value":"new","timestamp":null,"partition":1}');
  const { stderr } = await odradek(`topics trim t --before ${new Date(clock.wallMs()).toISOString()}`);
  expect(stderr).toContain("t-1 has records without a timestamp");
});

test("a command that changes data refuses a time without a zone, unless the machine is on UTC", async () => {
  const { odradek, succeed, starts } = await setUp();
  onTestFinished(() => void vi.unstubAllEnvs());
  const commands = ["topics trim t --before", "groups reset g --topic t --execute --to-datetime"];
  for (const [zone, local] of [
    ["Asia/Shanghai", "+08:00"],
    ["America/New_York", "-05:00"],
  ]) {
    vi.stubEnv("TZ", zone);
    for (const command of commands) {
      const { code, stderr } = await odradek(`${command} 2020-01-01T12:00`);
      expect(code).not.toBe(0);
      expect(stderr).toContain(`2020-01-01T12:00:00.000Z for UTC, or 2020-01-01T12:00:00.000${local} for this machine`);
    }
  }
  expect(await starts()).toEqual([0, 0]);
  for (const command of commands) await succeed(`${command} 1970-01-01T00:00:02Z`);
  vi.stubEnv("TZ", "UTC");
  for (const command of commands) await succeed(`${command} 1970-01-01T00:00:09`);
  expect(await starts()).toEqual([2, 2]);
});

test("a group is not reset to a time that would pass over records without a timestamp", async () => {
  const { odradek, succeed } = await setUp();
  await succeed("produce t --json", '{"value":"new","timestamp":null,"partition":1}');
  const { code, stderr } = await odradek("groups reset g --topic t --execute --by-duration 1h");
  expect([code, stderr]).toEqual([1, expect.stringContaining("t-1 has records without a timestamp")]);
  await succeed("groups reset g --topic t --execute --to-datetime 1970-01-01T00:00:02Z");
});
