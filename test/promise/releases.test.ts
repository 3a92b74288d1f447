import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { afterAll, beforeAll, describe, expect, onTestFailed, onTestFinished, test } from "vitest";
import { Prng } from "../../src/lib/prng.ts";
import { IS_FULL } from "../support/harness/iterations.ts";
import { SEED_OFFSET } from "../support/harness/seed.ts";
import { RELEASES } from "../releases.ts";
import { testFiles } from "../runner/test-files.js";
import { isBroken, mentionsOf } from "../support/harness/links.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { temporaryDirectory } from "../support/harness/processes.ts";
import { EXCEPTIONS, NOT_RUN } from "./exceptions.ts";
import { problemsOf } from "./judge.ts";
import { pathIn } from "./moved-paths.ts";
import { ReleasedTests } from "./released-tests.ts";
import { blackBoxTests, changedTests, isCheap, withoutRepeats } from "./selection.ts";

/** The tests of this release and of every later one run. */
const FIRST = RELEASES.findIndex(({ commit }) => commit === "bc76ada");
/** Beginnings of COMMIT:PATH. */
const WANTED = (process.env["RELEASED_FILES"] ?? "").split(",");
const TITLES = process.env["RELEASED_TITLES"];
const SOAK_FILES = 5;
const ONLY_AS_RELEASED = testFiles().flatMap(({ tier, path }) => (tier === "promised" ? [path] : []));

/** With this file of today's product emptied, a released test that passed must fail. */
const BREAKS = [
  { product: "dist/bundle/kafka-tools.js", file: "test/e2e/run-class.test.ts", titles: "runs a tool by its class" },
  { product: "dist/bundle/index.mjs", file: "test/e2e/start-cluster.test.ts", titles: "by the package's name" },
  {
    product: "src/run/deploy/cluster-file/template.ts",
    file: "src/run/deploy/cluster-file/load.test.ts",
    titles: "that init writes",
  },
];

const directory = temporaryDirectory();
// Some tests run the programs as another user.
chmodSync(directory.path, 0o755);
afterAll(() => directory.remove());

const releases = await Promise.all(
  RELEASES.slice(FIRST).map(({ commit }) => ReleasedTests.extract(commit, directory.path)),
);
const files = releases
  .toReversed()
  .flatMap((release) => release.files.map((file) => ({ ...file, release, name: `${release.commit}:${file.path}` })));
const runnable = files.filter(({ name }) => !NOT_RUN.some(({ file, group }) => file === name && group === undefined));
const today = blackBoxTests(packageRoot);
const distinct = withoutRepeats(runnable, today);
const newest = releases.at(-1);
const candidates = usualFiles();
const selectedBy = (start: string) =>
  files.filter((file) => file.name === start || (candidates.includes(file) && file.name.startsWith(start)));
const selected = [...new Set(WANTED.flatMap(selectedBy))];

function usualFiles(): typeof files {
  if (process.env["RELEASED_FILES"] !== undefined) return distinct;
  if (SEED_OFFSET > 0) return new Prng(SEED_OFFSET).shuffle([...distinct]).slice(0, SOAK_FILES);
  if (IS_FULL) return distinct;
  const forRelease = runnable.filter((file) => file.release === newest || isCheap(file));
  const runToday = today.filter(({ path }) => !ONLY_AS_RELEASED.includes(path));
  return changedTests(forRelease, runToday);
}

test("every selection has a file to run", () => {
  expect(WANTED.filter((start) => selectedBy(start).length === 0)).toEqual([]);
});

test("the newest release has each file that runs only in its released version", () => {
  const released = runnable.filter(({ release }) => release === newest).map(({ path }) => path);
  expect(released).toEqual(expect.arrayContaining(ONLY_AS_RELEASED));
});

test("every exception is for a file that the stage runs", () => {
  const names = new Set(distinct.map(({ name }) => name));
  expect(EXCEPTIONS.flatMap((one) => one.files).filter((name) => !names.has(name))).toEqual([]);
});

describe.each(releases)("release $commit", (release) => {
  beforeAll(() => release.createCheckout());

  test("its alerts and units link to pages of today's manual", () => {
    const copied = ["config/monitoring/alerts.yml", "systemd/kafka.service", "systemd/zookeeper.service"];
    for (const path of copied) {
      const links = mentionsOf(readFileSync(join(release.root, path), "utf8"));
      expect(links).not.toEqual([]);
      expect(links.filter((link) => isBroken(packageRoot, link))).toEqual([]);
    }
  });

  const isWhole = WANTED.some((start) => release.commit.startsWith(start));
  const triesBreaks = isWhole && (IS_FULL || release === newest);
  test.runIf(triesBreaks).each(BREAKS)("notices a deliberate break of $product", async ({ product, file, titles }) => {
    const problems = async () => problemsOf(await release.run(pathIn(release.root, file), titles), []);
    expect(await problems()).toEqual([]);
    const path = join(release.checkout, product);
    const original = readFileSync(path, "utf8");
    expect(original === readFileSync(join(packageRoot, product), "utf8"), `${product} is today's`).toBe(true);
    onTestFinished(() => writeFileSync(path, original));
    writeFileSync(path, "");
    expect(await problems()).not.toEqual([]);
  });

  const own = selected.filter((file) => file.release === release);
  test.each(own.map(({ name, path }) => [name, path]))("%s", async (name, path) => {
    const groups = NOT_RUN.flatMap(({ file, group }) => (file === name ? (group ?? []) : []));
    const outsideGroups = groups.map((group) => `(?!${group} )`).join("");
    const outcome = await release.run(path, `^${outsideGroups}[^]*(${TITLES ?? ""})`);
    onTestFailed(() => console.error(outcome.output));
    const exceptions = EXCEPTIONS.filter((one) => one.files.includes(name)).filter(
      ({ title }) => TITLES === undefined || outcome.tests.some((one) => one.title.includes(title)),
    );
    expect(problemsOf(outcome, exceptions)).toEqual([]);
  });
});
