import { expect, test } from "vitest";
import { program } from "../../../test/support/commands/whole-program.ts";
import { addCommands } from "./commands.ts";
import { emptyProgram } from "./program.ts";
import { io } from "./running.ts";

async function commandsFor(word) {
  const lone = emptyProgram(io);
  await addCommands(lone, word);
  return lone.commands;
}

const helpOf = (command) => [command.helpInformation(), ...command.commands.flatMap(helpOf)];

test.each(program.commands.map((command) => [command.name(), command]))(
  "%s is the same when it is loaded alone",
  async (name, command) => {
    const loaded = await commandsFor(name);
    expect(helpOf(loaded.find((one) => one.name() === name))).toEqual(helpOf(command));
    const needsAll = name.includes("complet");
    expect(loaded.length === program.commands.length).toBe(needsAll);
  },
);

test("an alias loads its command, and an unknown word loads all, for a suggestion", async () => {
  expect((await commandsFor("topic")).map((one) => one.name())).toEqual(["topics"]);
  expect(await commandsFor("topcs")).toHaveLength(program.commands.length);
});
