// @isolated
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { followNodeLog, lastLines, rotateNodeLog } from "./node-log.ts";

let directory: string;
let path: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "odradek-log-"));
  path = join(directory, "node.log");
});
afterEach(() => rmSync(directory, { recursive: true }));

test("returns only complete lines from a long, short or missing file", () => {
  expect(lastLines(path, 3)).toEqual([]);
  writeFileSync(path, "one\ntwo\n");
  expect(lastLines(path, 3)).toEqual(["one", "two"]);
  expect(lastLines(path, 1)).toEqual(["two"]);
  writeFileSync(path, `${"x".repeat(70_000)}\nlast\n`);
  expect(lastLines(path, 3).map((line) => line.length)).toEqual([70_000, 4]);
});

test("rotates a large file in place and keeps five old ones", () => {
  writeFileSync(path, "small\n");
  rotateNodeLog(path);
  expect(readFileSync(path, "utf8")).toBe("small\n");
  for (let turn = 1; turn <= 7; turn++) {
    writeFileSync(path, `turn ${turn}`);
    truncateSync(path, 10 * 1024 * 1024);
    rotateNodeLog(path);
    expect(statSync(path).size).toBe(0);
  }
  expect([1, 2, 3, 4, 5].map((number) => readFileSync(`${path}.${number}`).subarray(0, 6).toString())).toEqual([
    "turn 7",
    "turn 6",
    "turn 5",
    "turn 4",
    "turn 3",
  ]);
  expect(statSync(`${path}.6`, { throwIfNoEntry: false })).toBeUndefined();
});

test("a large file that cannot be copied keeps growing and loses nothing", () => {
  writeFileSync(path, "");
  truncateSync(path, 10 * 1024 * 1024);
  writeFileSync(`${path}.1`, "older");
  mkdirSync(`${path}.copy`);
  rotateNodeLog(path);
  expect([statSync(path).size, readFileSync(`${path}.1`, "utf8")]).toEqual([10 * 1024 * 1024, "older"]);
  rotateNodeLog(path);
  expect([statSync(path).size, readFileSync(`${path}.2`, "utf8")]).toEqual([0, "older"]);
});

test("follows complete lines, across a rotation", async () => {
  writeFileSync(path, "before\n");
  const seen: string[] = [];
  const ended = new AbortController();
  let heard: () => void = () => undefined;
  const until = (line: string): Promise<void> =>
    new Promise((resolve) => (heard = () => seen.includes(line) && resolve()));
  const following = followNodeLog(path, (line) => (seen.push(line), heard()), {
    fromEnd: true,
    signal: ended.signal,
    pollMs: 1,
  });
  const first = until("half and whole");
  appendFileSync(path, "half ");
  appendFileSync(path, "and whole\n");
  await first;
  const second = until("anew");
  truncateSync(path);
  appendFileSync(path, "anew\n");
  await second;
  ended.abort();
  await following;
  expect(seen).toEqual(["half and whole", "anew"]);
});
