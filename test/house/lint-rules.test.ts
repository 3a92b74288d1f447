import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const root = resolve(import.meta.dirname, "../..");

/** The lines that break the rule. */
function flagged(rule: string, lines: readonly string[]): string[] {
  const cwd = mkdtempSync(join(tmpdir(), "lint-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const config = {
    jsPlugins: [join(root, "scripts/lint-rules.js")],
    rules: { [`odradek/${rule}`]: "error" },
  };
  writeFileSync(join(cwd, ".oxlintrc.json"), JSON.stringify(config));
  writeFileSync(join(cwd, "sample.js"), lines.join(";\n"));
  const { stdout } = spawnSync(join(root, "node_modules/.bin/oxlint"), ["--format=json", "--threads=1", "sample.js"], {
    cwd,
    encoding: "utf8",
  });
  const found = JSON.parse(stdout).diagnostics.filter(({ code }) => code.startsWith("odradek"));
  return found.map(({ labels }) => lines[labels[0].span.line - 1]);
}

test("the linter refuses a list as the arguments of a built-in function", () => {
  const refused = [
    "Math.max(0, ...list)",
    "all?.push(...list)",
    "all.push.apply(all, list)",
    "Reflect.apply(Math.min, Math, list)",
  ];
  const allowed = ["all.push([...list])", "state.apply(list)", "rename(...pair)"];
  expect(flagged("no-list-as-arguments", [...refused, ...allowed])).toEqual(refused);
});

test("the linter refuses a search in the words of a message", () => {
  const refused = [
    'error.message.includes("full")',
    'outcome?.errorMessage?.startsWith("No")',
    'reason.toLowerCase().endsWith("full")',
    "/full/.test(client.failures)",
    'FULL.exec(note?.warning ?? "")',
    'errorMessage(code).match("full")',
    'version.problems.find((line) => line.startsWith("The ACLs were not copied"))',
    'error.message === "the disk is full"',
    'problem.includes("full")',
    'String(error).includes("full")',
  ];
  const allowed = ['error.code.startsWith("ERR_")', "warnings.includes(warning)", "/a/.test(path)", "message.slice(1)"];
  expect(flagged("no-message-matching", [...refused, ...allowed])).toEqual(refused);
});
