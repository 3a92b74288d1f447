import { expect, test } from "vitest";
import { complete } from "./completion.ts";
import { EXAMPLES } from "./examples.ts";
import { program } from "./program.ts";

// Commander has checked the options and the arguments when it calls this hook.
program.hook("preAction", (_program, command) => {
  throw Object.assign(new Error("parsed"), { command });
});

test.each(EXAMPLES)("odradek %s parses, and is in the command's help", async (example) => {
  const words = example.replace(/ < .*/, "").split(" ");
  const { message, command } = await program.parseAsync(words, { from: "user" }).catch((error) => error);
  expect(message).toBe("parsed");
  let help = "";
  command.configureOutput({ writeOut: (text: string) => (help += text) }).outputHelp();
  expect(help).toContain(`\n  odradek ${example}\n`);
  expect(`  odradek ${example}`.length).toBeLessThanOrEqual(80);
});

test.each([
  ["re", "registry restart rebalance restore recover retention"],
  ["help to", "topics"],
  ["_", ""],
  ["topics d", "describe delete"],
  ["topics create status --repl", "--replication-factor --replica-assignment"],
  ["up --no", "--nodes --no-console"],
  ["recover --carry", ""],
  ["consume orders --isolation ", "read_uncommitted read_committed"],
  ["produce orders --compression=g", "--compression=gzip"],
  ["deploy -f ", ""],
  ["completion ", "bash zsh fish"],
])("%j completes to %j", (line, expected) => {
  const found = complete(program, line.split(" ")).map((candidate) => candidate.replace(/\s.*/s, ""));
  expect(found.toSorted()).toEqual(expected.split(" ").filter(Boolean).toSorted());
});

test("says where an option belongs if it comes before the command", async () => {
  let printed = "";
  program.configureOutput({ writeErr: (text) => (printed += text) });
  await expect(program.parseAsync(["--profile", "dev", "topics", "list"], { from: "user" })).rejects.toThrow(
    "--profile",
  );
  expect(printed).toContain("Options go after the command");
});
