import { expect, test } from "vitest";
import { withoutAliases } from "./aliases.ts";
import { complete } from "./completion/candidates.ts";
import { EXAMPLES } from "./examples.ts";
import { program } from "../../../test/support/commands/whole-program.ts";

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
  ["topic describe orders ", "orders payments"],
  ["topics create ", ""],
  ["produce -p 1 o", "orders"],
  ["produce orders ", ""],
  ["produce -H a : b --key = c ", "orders payments"],
  ["consume orders -g ", "billing"],
  ["consume orders --share-group=b", "--share-group=billing"],
  ["group reset billing --topic = p", "payments"],
  ["backup /b --file cluster.yaml --topic ", ""],
  ["restore /b --topic ", ""],
  ["up --topic ", ""],
  ["fault inject Prod", "Produce"],
  ["fault inject Produce --error MESSAGE_T", "MESSAGE_TOO_LARGE"],
])("%j completes to %j", async (line, expected) => {
  const names = { topics: ["orders", "payments"], groups: ["billing"] };
  const candidates = await complete(program, line.split(" "), async (kind) => names[kind]);
  const found = candidates.map((candidate) => candidate.replace(/\s.*/s, ""));
  expect(found.toSorted()).toEqual(expected.split(" ").filter(Boolean).toSorted());
});

test.each([
  ["-b a : 1,b : 2", "a:1,b:2"],
  ["--bootstrap = a : 1", "a:1"],
  ["--bootstrap='a:1'", "a:1"],
  ["-b [ :: 1] : 9092", "[::1]:9092"],
])("completion asks the cluster of %j", async (words, bootstrap) => {
  const list = async (_kind, options) => [options.get("--bootstrap")];
  expect(await complete(program, `consume ${words} `.split(" "), list)).toEqual([`${bootstrap}\n`]);
});

test.each([
  ["topic ls -b a:1", "topics list -b a:1"],
  ["group describe group ls", "groups describe group ls"],
  ["help topic", "help topics"],
  ["start -d", "up -d"],
  ["stop", "down"],
  ["fault stop 1", "fault stop 1"],
  ["zk ls /", "zk ls /"],
  ["consume help topic", "consume help topic"],
])("%j means %j", (typed, meant) => {
  expect(withoutAliases(program, typed.split(" ")).join(" ")).toBe(meant);
});

test("every command with --bootstrap takes -b", () => {
  const optionsOf = (command) => [...command.options, ...command.commands.flatMap(optionsOf)];
  const shorts = optionsOf(program).flatMap(({ long, short }) => (long === "--bootstrap" ? [short] : []));
  expect(new Set(shorts)).toEqual(new Set(["-b"]));
});

test("says where an option belongs if it comes before the command", async () => {
  let printed = "";
  program.configureOutput({ writeErr: (text) => (printed += text) });
  await expect(program.parseAsync(["--profile", "dev", "topics", "list"], { from: "user" })).rejects.toThrow(
    "--profile",
  );
  expect(printed).toContain("Options go after the command");
});
