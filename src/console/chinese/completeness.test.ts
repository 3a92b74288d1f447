import { globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { ERROR_CODES } from "../../lib/error-codes.ts";
import { CHINESE_ERRORS, TRANSLATED_BY_SERVER } from "./errors.ts";
import { CHINESE_FINDINGS } from "./findings.ts";

function namesIn(files: string, exclude: readonly string[], pattern: RegExp): Set<string> {
  const texts = globSync(files, { exclude: ["**/*.test.ts", ...exclude] }).map((file) => readFileSync(file, "utf8"));
  return new Set(texts.flatMap((text) => text.match(pattern) ?? []));
}

test("each error code that the console and its logic name has a Chinese text", () => {
  const codes = new Set([...Object.keys(ErrorCode), ...Object.values(ERROR_CODES).flatMap(Object.keys)]);
  const named = namesIn("src/{console,admin,schemas}/**/*.ts", ["src/console/chinese/*"], /\b[A-Z][A-Z_]+\b/g);
  const used = named.intersection(codes).difference(new Set(["NONE", TRANSLATED_BY_SERVER]));
  expect(used).toContain("POLICY_VIOLATION");
  expect([...used.difference(CHINESE_ERRORS)]).toEqual([]);
});

/** The console does not read a node's files. */
const CHECKS_OF_FILES = ["check-addresses", "check-ids", "check-machine", "check-sync-limit", "mounts"];
/** These look like the codes of findings, but name checks and states. */
// oxfmt-ignore
const OTHER_NAMES = new Set([
  "broker-configs", "disk-space", "group-offsets", "leader-unreachable", "log-dirs", "peer-ports", "peers-unreachable",
  "rack-quorum", "server-files", "taking-over", "topic-configs",
]);

test("each finding that the console can show has a Chinese title and fix", () => {
  const codes = namesIn(
    "src/admin/{doctor/*,health/rack-*}.ts",
    CHECKS_OF_FILES.map((name) => `**/${name}.ts`),
    /(?<=")[a-z]+(?:-[a-z]+)+(?=")|(?<=\b(?:problem|warning)\(\s*")[a-z]+(?=")/g,
  ).difference(OTHER_NAMES);
  expect(codes).toContain("broker-down");
  expect([...codes].filter((code) => CHINESE_FINDINGS[code] === undefined)).toEqual([]);
});
