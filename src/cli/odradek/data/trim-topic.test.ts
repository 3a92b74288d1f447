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

test("waits for Ctrl-C only on a terminal, and only if local time would delete less", async () => {
  const { odradek, succeed, clock } = await setUp();
  onTestFinished(() => void vi.unstubAllEnvs());
  const readings = /12:00:00.000Z deletes 1 offset\n.*12:00:00.000\+08:00 would delete 0 offsets\n.*Ctrl-C/;
  for (const [zone, time, isTerminal, waits] of [
    ["Asia/Shanghai", "12:00", true, true],
    ["Asia/Shanghai", "12:00", false, false],
    ["Asia/Shanghai", "12:00Z", true, false],
    ["Asia/Shanghai", "23:00", true, false],
    ["Asia/Shanghai", "12:00 --dry-run", true, false],
    ["America/New_York", "12:00", true, false],
  ] as const) {
    vi.stubEnv("TZ", zone);
    await succeed("topics trim t --all");
    await succeed("produce t --json", JSON.stringify({ value: "v", timestamp: Date.parse("2020-01-01T10:00Z") }));
    const startMs = clock.monotonicMs();
    const { stdout, stderr } = await odradek(`topics trim t --before 2020-01-01T${time}`, { isTerminal });
    expect(stdout).toContain("leaving no records");
    expect([readings.test(stderr), clock.monotonicMs() - startMs >= 10_000], `${time} in ${zone}`).toEqual([
      waits,
      waits,
    ]);
  }
});
