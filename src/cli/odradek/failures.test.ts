// @tier release
import { beforeAll, describe, expect, test } from "vitest";
import { casesAt, CONDITIONS, FAILURES } from "../../../test/support/commands/failure-table.ts";
import { program } from "../../../test/support/commands/whole-program.ts";
import { commandsBelow, simulatedCommands } from "../../../test/support/commands/simulated-commands.ts";

test("failure-table.ts has a case or a reason for every command and condition", () => {
  expect(Object.keys(FAILURES).toSorted()).toEqual(
    commandsBelow(program)
      .map(([name]) => name)
      .toSorted(),
  );
  for (const [name, row] of Object.entries(FAILURES))
    for (const condition of CONDITIONS) expect([row[condition]].flat()[0], `${name}: ${condition}`).toBeTruthy();
});

async function setUp(condition: string) {
  const { clientNode, odradek, succeed } = await simulatedCommands();
  const everything = "--principal * --operation All --cluster --topic * --group * --transactional-id *";
  const denials = [`acls add ${everything}`, `acls add ${everything} --deny --host ${clientNode.address}`];
  for (const line of [
    "topics create t --partitions 1",
    "produce t --transactional-id x",
    "groups reset g --topic t --to-earliest --execute",
    "backup BACKUP",
    ...(condition === "denied" ? denials : []),
  ])
    await succeed(line);
  return (line: string) => odradek(line, { port: condition === "unreachable" ? 9 : 9092 });
}

describe.each(["missing", "unreachable", "denied"])("%s", (condition) => {
  let odradek;
  beforeAll(async () => void (odradek = await setUp(condition)));

  for (const { line, code, message } of casesAt("simulated").filter((one) => one.condition === condition)) {
    test(`odradek ${line}`, async () => {
      const ended = await odradek(line);
      expect(ended).toMatchObject({ code, stderr: expect.stringMatching(message) });
    });
  }
});
