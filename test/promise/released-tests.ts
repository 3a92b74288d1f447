import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join, resolve } from "node:path";
import process from "node:process";
import type { JsonTestResults } from "vitest/reporters";
import { imageArchive } from "../containers/build.ts";
import { RELEASES } from "../releases.ts";
import { succeed } from "../servers/shell.ts";
import { CACHE } from "../support/harness/cache.ts";
import { copyCheckout } from "../support/harness/checkout.ts";
import { earlierRelease } from "../support/harness/earlier-release.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run } from "../support/harness/processes.ts";
import type { Outcome } from "./judge.ts";
import { pathIn, withTodaysImports } from "./moved-paths.ts";
import { blackBoxTests, READER_TESTS, RELEASED_PATHS, type TestFile } from "./selection.ts";

const FILE_MS_MAX = 1_800_000;
const SLOW_TESTS = /^test\/(install|containers)\//;

/** The tests import clients and helpers from their release's source. That is outside the checkout, so nothing builds it. */
const configFor = (source: string): string => String.raw`export default {
  resolve: { alias: [{ find: /^(\.\.\/)+src(?=\/)/, replacement: ${JSON.stringify(source)} }] },
  test: { hookTimeout: 600_000 },
};`;

/** Runs the tests of a release in a copy of today's checkout and build. */
export class ReleasedTests {
  readonly commit: string;
  readonly files: readonly TestFile[];
  readonly checkout: string;
  /** The release's own files. */
  readonly root: string;

  private constructor(commit: string, root: string) {
    this.commit = commit;
    this.files = blackBoxTests(root);
    this.root = root;
    this.checkout = `${root}-on-today`;
  }

  static async extract(commit: string, directory: string): Promise<ReleasedTests> {
    const root = join(directory, commit);
    mkdirSync(root);
    const extract = 'git -c safe.directory="$0" -C "$0" archive "$1" | tar -x -C "$2"';
    await succeed(["bash", "-o", "pipefail", "-c", extract, packageRoot, commit, root]);
    symlinkSync(join(packageRoot, "node_modules"), join(root, "node_modules"));
    return new ReleasedTests(commit, root);
  }

  async createCheckout(): Promise<void> {
    const at = (path: string): string => join(this.checkout, path);
    await copyCheckout(this.checkout);
    // sim and bench import today's test helpers, and would fail a build.
    for (const path of ["test", "sim", "bench"]) rmSync(at(path), { recursive: true });
    const released = (paths: readonly string[]): string[] => paths.map((path) => pathIn(this.root, path));
    for (const path of released(RELEASED_PATHS)) cpSync(join(this.root, path), at(path), { recursive: true });
    for (const path of released(READER_TESTS))
      writeFileSync(at(path), withTodaysImports(path, readFileSync(at(path), "utf8")));
    // A build would compile this test of the release's modules against today's.
    rmSync(at("test/support/harness/state-estimates.ts"), { force: true });
    // The image has both folders in one, and bc76ada's stand-in for a pod copies only the second.
    cpSync(at("bin/heap-option"), at("container/bin/heap-option"));
    cpSync(join(packageRoot, "dist/bundle"), at("dist/bundle"), { recursive: true });
    symlinkSync(join(packageRoot, "node_modules"), at("node_modules"));
    writeFileSync(at("vitest.config.ts"), configFor(join(this.root, "src")));
    // Some tests ask git for the files of a fresh clone.
    appendFileSync(at(".gitignore"), "/node_modules\n");
    await succeed(["git", "init", "--quiet", this.checkout]);
    // Others build an earlier release from the history.
    const shareHistory = 'git -c safe.directory="$0" -C "$0" rev-parse --path-format=absolute --git-path objects >"$1"';
    await succeed(["bash", "-c", shareHistory, packageRoot, at(".git/objects/info/alternates")]);
  }

  /** Runs the tests of a file whose titles match the pattern. */
  async run(file: string, titles = ""): Promise<Outcome> {
    const report = `${this.checkout}.json`;
    rmSync(report, { force: true });
    const env: NodeJS.ProcessEnv = { ...process.env, CI: "true", ODRADEK_TEST_CACHE: resolve(CACHE) };
    const helpers = this.files.find(({ path }) => path === file)?.helpers ?? [];
    // The image that the stage "containers" has built is used again.
    if (helpers.some((helper) => helper.includes("ODRADEK_TEST_IMAGE")))
      env["ODRADEK_TEST_IMAGE"] = await imageArchive();
    // A release's own helper would build these without a lock, while other files may be building them too.
    if (helpers.some((helper) => helper.includes("function earlierRelease(")))
      for (const { commit } of RELEASES) await earlierRelease(commit);
    const testMsMax = SLOW_TESTS.test(file) ? 300_000 : 60_000;
    const options = [`--testTimeout=${testMsMax}`, "--reporter=default", "--reporter=json", `--outputFile=${report}`];
    const args = ["node_modules/vitest/vitest.mjs", "run", file, `--testNamePattern=${titles || "."}`, ...options];
    const { code, stdout, stderr } = await run(process.execPath, args, {
      cwd: this.checkout,
      env,
      timeoutMs: FILE_MS_MAX,
    });
    const output = stdout + stderr;
    if (!existsSync(report)) throw new Error(`vitest exited with ${code} and wrote no report:\n${output}`);

    const { testResults } = JSON.parse(readFileSync(report, "utf8")) as JsonTestResults;
    const tests = testResults
      .flatMap(({ assertionResults }) => assertionResults)
      .filter(({ status }) => status === "passed" || status === "failed")
      .map(({ title, status, failureMessages }) => ({
        title,
        failure: status === "failed" ? String(failureMessages) : undefined,
      }));
    const isExitUnexplained = code !== 0 && tests.every(({ failure }) => failure === undefined);
    // The report leaves out failed hooks and unhandled errors.
    return { tests, output, hasOtherError: isExitUnexplained || /⎯ (Failed Suites|Unhandled Errors)/.test(output) };
  }
}
