// Runs the suites and files that are named, after a build if one is needed, or prints which check runs them.
import { spawnSync } from "node:child_process";
import { join, relative, resolve, sep } from "node:path";
import process from "node:process";
import { projectPattern } from "../test/runner/projects.js";
import { DeclarationError, testFiles } from "../test/runner/test-files.js";
import { SUITES, TIERS } from "../test/suites.js";

const base = join(import.meta.dirname, "..");
const suites = SUITES.filter(({ folders }) => folders !== undefined);
/** A single word, other than a folder of tests. */
const SUITE_NAME = /^(?!(?:src|sim|test|bench)$)\w+$/;
const columns = (...cells) =>
  cells
    .map((cell) => cell.padEnd(13))
    .join("")
    .trimEnd();
const describeTiers = (tiers) => tiers.map((tier) => columns(tier, `runs in ${TIERS[tier]}`)).join("\n");
const USAGE = `Usage: npm run suite -- [--which] [--tier=TIER] [NAME...] [PATH...] [OPTIONS OF VITEST]

--which      print each file's tier and suite, and run nothing
--tier=TIER  select only the files of that tier

Suites:
${suites.map(({ name, about, root }) => columns(name, `${about}${root ? "; needs root" : ""}`)).join("\n")}

Tiers:
${describeTiers(Object.keys(TIERS))}`;

function refuse(problem) {
  console.error(`${problem}\n${USAGE}`);
  return 2;
}

/** Splits the arguments before the first one that does not match. */
function splitAfter(pattern, args) {
  const end = args.findIndex((arg) => !pattern.test(arg));
  return end === -1 ? [args, []] : [args.slice(0, end), args.slice(end)];
}

function runVitest(args) {
  const options = { cwd: base, stdio: "inherit" };
  const node = (...command) => spawnSync(process.execPath, command, options).status ?? 1;
  return node("scripts/build-if-needed.js") || node("node_modules/vitest/vitest.mjs", "run", ...args);
}

function describeFile({ tier, suite, path }) {
  const isPartlyInGate = suite.commands?.gate?.some((command) => command.includes(`${path} --testNamePattern`));
  return columns(tier, suite.name, isPartlyInGate ? `${path} (.ci/run runs some of its tests)` : path);
}

function printTiers(files) {
  const rows = files.map(describeFile).toSorted();
  const tiers = Object.keys(TIERS).filter((tier) => files.some((file) => file.tier === tier));
  console.log(`${columns("TIER", "SUITE", "FILE")}\n${rows.join("\n")}\n\n${describeTiers(tiers)}`);
  return 0;
}

/** Like vitest, it takes any part of a path. */
function isSelected(file, { names, tier, paths }) {
  if (names.length > 0 && !names.includes(file.suite.name)) return false;
  if (tier !== undefined && file.tier !== tier) return false;
  return (
    paths.length === 0 ||
    paths.some((path) => file.path.includes(relative(base, resolve(base, path)).replaceAll(sep, "/")))
  );
}

function main(args) {
  if (args.length === 0 || args[0] === "--list" || args[0] === "--help") {
    console.log(USAGE);
    return 0;
  }
  const onlyPrints = args.includes("--which");
  const others = args.filter((arg) => arg !== "--which");
  const tierAt = others.findIndex((arg) => /^--tier(=|$)/.test(arg));
  const tierLength = others[tierAt] === "--tier" ? 2 : 1;
  const tierOption = tierAt === -1 ? undefined : others.splice(tierAt, tierLength).join(" ");
  const tier = tierOption?.slice("--tier=".length);
  if (tier !== undefined && !Object.hasOwn(TIERS, tier)) return refuse(`"${tierOption}" names no tier.`);

  const [names, forVitest] = splitAfter(SUITE_NAME, others);
  const unknown = names.find((name) => !suites.some((suite) => suite.name === name));
  if (unknown !== undefined) return refuse(`There is no suite named "${unknown}".`);

  const [paths] = splitAfter(/^[^-]/, forVitest);
  const files = testFiles().filter((file) => isSelected(file, { names, tier, paths }));
  // vitest also takes other forms of a path, such as one with a line number.
  const isOnlyForVitest = !onlyPrints && tier === undefined;
  if (files.length === 0 && !isOnlyForVitest) return refuse(`No test file matches: ${args.join(" ")}`);
  if (onlyPrints) return printTiers(files);
  const selectedSuites = tier === undefined ? names : new Set(files.map(({ suite }) => suite.name));
  return runVitest([...[...selectedSuites].map((name) => `--project=${projectPattern(name, tier)}`), ...forVitest]);
}

try {
  process.exitCode = main(process.argv.slice(2));
} catch (error) {
  if (!(error instanceof DeclarationError)) throw error;
  console.error(error.message);
  process.exitCode = 2;
}
