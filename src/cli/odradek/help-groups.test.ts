import { expect, test } from "vitest";
import { program } from "../../../test/support/commands/whole-program.ts";

/** The flags under each heading of a command's help, in their order. */
function sectionsOf(...path: string[]): [string, string[]][] {
  const command = path.reduce((parent, name) => parent.commands.find((one) => one.name() === name), program);
  const sections = command
    .helpInformation()
    .split("\n\n")
    .filter((text) => text.includes("\n  -"));
  return sections.map((text) => [text.split("\n")[0], text.match(/(?<=^ {2}(-\w, )?)--[\w-]+/gm)]);
}

test.each([
  ["backup", "Take a backup:", ["--timeout", "--json", "--help"]],
  ["restore", "Choose what to restore:", ["--timeout", "--json", "--throttle", "--dry-run", "--help"]],
])("the help of %s begins with its usual task, and leaves only general options ungrouped", (name, first, general) => {
  expect(sectionsOf(name)[0][0]).toBe(first);
  expect(sectionsOf(name)).toContainEqual(["Options:", general]);
});

test("the connection's options come last, in the commands that connect", () => {
  for (const path of [["topics", "create"], ["consume"], ["status"]])
    expect(sectionsOf(...path).at(-1)).toEqual([
      "Connect to a cluster:",
      expect.arrayContaining(["--bootstrap", "--dir"]),
    ]);
  expect(sectionsOf("up")).toHaveLength(1);
});
