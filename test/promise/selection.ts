import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { transformSync } from "esbuild";
import { pathIn, todaysPath } from "./moved-paths.ts";

/** These call the readers of the image's variables and of cluster.yaml, so they run beside today's source. */
export const READER_TESTS = ["src/run/container/translate.test.ts", "src/run/deploy/cluster-file/load.test.ts"];

/** What is taken from a release: its tests, and the files that its users have copied from. */
export const RELEASED_PATHS = [
  "test",
  ...READER_TESTS,
  "README.md",
  "docs",
  "examples",
  "config/monitoring",
  "container/compose.yaml",
  "container/compose.cluster.yaml",
];

/** The beginnings of the paths of black-box tests. */
const SELECTED = [
  ...READER_TESTS,
  "test/e2e/",
  "test/system/",
  "test/console/",
  "test/monitoring/",
  "test/install/examples.",
  "test/install/tooling.",
  "test/containers/",
];

const LEFT_OUT = [
  // They test modules, or the inside of the build.
  "test/console/server.",
  "test/e2e/bundle.",
  "test/e2e/state-estimates.",
  "test/e2e/zookeeper-client.",
  "test/e2e/zookeeper-member.",
  "test/system/deploy-scripts.",
  "test/system/disk-space.",
  "test/system/state-estimates.",
  // They check that a list of the release is complete, which every addition would fail.
  "test/monitoring/alert-rules.",
  "test/console/api-docs.",
  "test/system/deploy-options.",
  // Today's tests open the data of every release.
  "test/system/released-",
];

/** A test runs the examples of these pages, which it finds through the manual's index. */
const EXECUTED_PAGES = /^(README|docs\/README|docs\/(start|develop)\/.*)\.md$/;

/** Whether the file takes only seconds, so that .ci/release runs it for every release. */
export function isCheap({ path }: TestFile): boolean {
  return READER_TESTS.includes(todaysPath(path)) || path.startsWith("test/e2e/");
}

const IMPORT = /^import [^;]*? from "(\.[^"]+)";$/gm;

function filesIn(root: string, path: string): string[] {
  const stats = statSync(join(root, path), { throwIfNoEntry: false });
  if (stats === undefined || basename(path) === "node_modules") return [];
  return stats.isFile() ? [path] : readdirSync(join(root, path)).flatMap((name) => filesIn(root, join(path, name)));
}

export interface TestFile {
  readonly path: string;
  /** A hash of its code and fixtures. */
  readonly fingerprint: string;
  /** The code of the helpers that it imports, directly or not. */
  readonly helpers: readonly string[];
}

export function isBlackBoxTest(path: string): boolean {
  const startsWithAny = (starts: readonly string[]): boolean =>
    starts.some((start) => todaysPath(path).startsWith(start));
  return path.endsWith(".test.ts") && startsWithAny(SELECTED) && !startsWithAny(LEFT_OUT);
}

/** The black-box tests in the files of a commit, or in this checkout. */
export function blackBoxTests(root: string): TestFile[] {
  const paths = RELEASED_PATHS.flatMap((path) => filesIn(root, pathIn(root, path)));
  const tests = paths.filter(isBlackBoxTest);
  return SELECTED.flatMap((start) => {
    const found = tests.filter((path) => todaysPath(path).startsWith(start));
    if (found.length === 0) throw new Error(`No test's path starts with ${start} in ${root}`);
    return found.map((path) => {
      const [code, ...helpers] = codeWithHelpers(root, path);
      const allCode = code + helpers.join("");
      const hash = createHash("sha256").update(code);
      for (const other of paths) if (isFixture(other, code, allCode)) hash.update(readFileSync(join(root, other)));
      return { path, fingerprint: hash.digest("hex"), helpers };
    });
  });
}

/** One file for each version of a test that today's checkout lacks, given those of the newest release first. */
export function changedTests<File extends TestFile>(released: readonly File[], today: readonly TestFile[]): File[] {
  const covered = new Set(today.map(({ fingerprint }) => fingerprint));
  const chosen: File[] = [];
  for (const file of released) {
    if (!covered.has(file.fingerprint)) chosen.push(file);
    covered.add(file.fingerprint);
  }
  return chosen;
}

/** The changed tests. A changed helper can hide a break too, so each version of a helper also runs with at least one test. */
export function withoutRepeats<File extends TestFile>(released: readonly File[], today: readonly TestFile[]): File[] {
  const chosen = changedTests(released, today);
  const covered = new Set([...today, ...chosen].flatMap(({ helpers }) => helpers));
  for (const file of released) {
    if (file.helpers.some((helper) => !covered.has(helper))) chosen.push(file);
    for (const helper of file.helpers) covered.add(helper);
  }
  return chosen;
}

/** Leaves out types, comments, layout, and what changes when files move: imports, and the "../" of paths. */
function codeWithHelpers(root: string, test: string): string[] {
  const modules = new Set([test]);
  const texts: string[] = [];
  for (const path of modules) {
    const source = readFileSync(join(root, path), "utf8");
    for (const [statement, specifier] of source.matchAll(IMPORT)) {
      const imported = join(dirname(path), specifier);
      if (imported.startsWith("test/") && !statement.startsWith("import type ")) modules.add(imported);
    }
    const { code } = transformSync(source.replaceAll(IMPORT, ""), { loader: "ts", minifyWhitespace: true });
    texts.push(code.replaceAll("../", ""));
  }
  return texts;
}

/** Whether a test or its helpers name the file, or the test names a folder of fixtures that holds it. */
function isFixture(path: string, code: string, allCode: string): boolean {
  if (path.startsWith("examples/")) return !path.endsWith(".md") && /["`]examples\b/.test(allCode);
  if (path.endsWith(".ts")) return false;
  if (EXECUTED_PAGES.test(path) && code.includes("pagesInReadingOrder(")) return true;
  if (!path.startsWith("test/")) return code.includes(`"${path}"`);
  const folder = basename(dirname(path));
  // Tests also write files of these names themselves.
  if (["go.mod", "go.sum", "main.go"].includes(basename(path))) return allCode.includes(folder);
  return allCode.includes(basename(path)) || code.includes(`import.meta.dirname,"${folder}"`);
}
