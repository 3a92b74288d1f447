// Prints one round of commands for .ci/soak, in random order. Each has its seed, and so repeats its run.
//   seeds   each world of the simulation, some fuzzers and property tests, and a deliberate bug that needs a lucky seed
//   tests   each test file that .ci/release leaves out or shortens
import { randomInt } from "node:crypto";
import { readFileSync } from "node:fs";
import process from "node:process";
import { MUTATIONS } from "../dist/sim/mutations.js";
import { WORLDS } from "../dist/sim/worlds.js";
import { Prng } from "../dist/src/lib/prng.js";
import { shellWord } from "../dist/src/lib/text/shell-word.js";
import { testFiles } from "../test/runner/test-files.js";
import { IN_BACKGROUND, isQueued, WINDOWS_WORLDS } from "../test/suites.js";

const SEEDED_FILES_PER_ROUND = 10;

const newSeed = () => randomInt(1000, 1_000_000_000);
const random = new Prng(newSeed());
// Without --bail, vitest reports a failure only at the file's end, which may come after the soak's.
const runFile = ({ path }) => `ODRADEK_TEST_FULL=1 ODRADEK_TEST_SEED=${newSeed()} npm run suite -- ${path} --bail=1`;
const runSeededFile = (file) => `${runFile(file)} ${IN_BACKGROUND}`;

function describedFiles() {
  return testFiles().map((file) => {
    const source = readFileSync(file.path, "utf8");
    return {
      ...file,
      isSeeded: /"fast-check"|harness\/seed\.ts"/.test(source),
      hasFullForm: source.includes('harness/iterations.ts"'),
    };
  });
}

function seeds() {
  const worlds = [...WORLDS.keys(), ...WINDOWS_WORLDS.map((world) => `${world} --windows`)];
  const seeded = describedFiles().filter(({ isSeeded, path }) => isSeeded && !path.startsWith("test/"));
  const mutation = random.pick(MUTATIONS.filter(({ by }) => typeof by === "string"));
  return [
    ...worlds.map((world) => `node dist/sim/main.js --world ${world} --seed ${newSeed()}`),
    ...random.shuffle(seeded).slice(0, SEEDED_FILES_PER_ROUND).map(runSeededFile),
    `node dist/sim/main.js --mutations ${shellWord(mutation.name)}`,
  ];
}

function tests() {
  const isLeftOut = ({ suite, tier }) => isQueued(suite) && tier === "full";
  const drawsRealFaults = ({ isSeeded, path }) => isSeeded && path.startsWith("test/");
  return describedFiles()
    .filter((file) => isLeftOut(file) || file.hasFullForm || drawsRealFaults(file))
    .map(runFile);
}

console.log(random.shuffle({ seeds, tests }[process.argv[2]]()).join("\n"));
