import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const root = resolve(import.meta.dirname, "../..");
const REFUSED = [
  "Math.max(0, ...list)",
  "all?.push(...list)",
  "all.push.apply(all, list)",
  "Reflect.apply(Math.min, Math, list)",
];
const ALLOWED = ["all.push([...list])", "state.apply(list)", "rename(...pair)"];

test("the linter refuses a list as the arguments of a built-in function", () => {
  const cwd = mkdtempSync(join(tmpdir(), "lint-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const config = {
    jsPlugins: [join(root, "scripts/lint-rules.js")],
    rules: { "odradek/no-list-as-arguments": "error" },
  };
  const lines = [...REFUSED, ...ALLOWED];
  writeFileSync(join(cwd, ".oxlintrc.json"), JSON.stringify(config));
  writeFileSync(join(cwd, "sample.js"), lines.join(";\n"));
  const { stdout } = spawnSync(join(root, "node_modules/.bin/oxlint"), ["--format=json", "--threads=1", "sample.js"], {
    cwd,
    encoding: "utf8",
  });
  const found = JSON.parse(stdout).diagnostics.filter(({ code }) => code.startsWith("odradek"));
  expect(found.map(({ labels }) => lines[labels[0].span.line - 1])).toEqual(REFUSED);
});
