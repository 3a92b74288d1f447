import { expect, test } from "vitest";
import { simulatedCommands } from "../../../../test/support/commands/simulated-commands.ts";

/** Group g has read all of t-0, and has no offset in t-1, which has three records, or in the empty t-2. */
async function setUp() {
  const commands = await simulatedCommands();
  await commands.succeed("topics create t -p 3");
  const records = [0, 0, 1, 1, 1].map((partition) => JSON.stringify({ partition, value: "v" }));
  await commands.succeed("produce t --json", records.join("\n"));
  await commands.succeed("groups reset g --topic t:0 --to-latest --execute");
  return commands;
}

test("a partition without a commit has an unknown lag, up to its records", async () => {
  const { odradek, succeed } = await setUp();
  const { stdout, stderr } = await odradek("groups describe g");
  expect(stdout).toMatch(/^g +t +1 +- +3 +- /m);
  expect(stderr).toContain("total lag of g: unknown, up to 3, because it has no offset in 1 partition with records");
  const [{ offsets }] = JSON.parse(await succeed("groups describe g --json"));
  expect(offsets.map(({ lag, lagMax }) => [lag, lagMax])).toEqual([
    [0, 0],
    [undefined, 3],
    [0, 0],
  ]);
});

test("a reset shows the old and the new lag, also when it is executed", async () => {
  const { succeed } = await setUp();
  const reset = "groups reset g --topic t:0,1 --to-offset 1";
  expect(JSON.parse(await succeed(`${reset} --json`)).offsets).toEqual([
    { topic: "t", partition: 0, offset: 1, lag: 1, old: { offset: 2, lag: 0, lagMax: 0 } },
    { topic: "t", partition: 1, offset: 1, lag: 2, old: { lagMax: 3 } },
  ]);
  for (const command of [reset, `${reset} --execute`]) {
    const lines = (await succeed(command)).trim().split("\n");
    expect(lines.map((line) => line.trim().split(/ +/).slice(2).join(" "))).toEqual([
      "PARTITION NEW-OFFSET OLD-OFFSET OLD-LAG NEW-LAG",
      "0 1 2 0 1",
      "1 1 - <=3 2",
    ]);
  }
});
