import { defineConfig } from "vitest/config";
import { LogReporter } from "./test/runner/log-reporter.ts";
import { LongestFirst } from "./test/runner/longest-first.ts";
import { ownNetworkPool } from "./test/runner/own-network-pool.ts";
import { canBeQueued, isInReleaseQueue, projectsOf } from "./test/runner/projects.js";
import { testFiles } from "./test/runner/test-files.js";
import { SUITES } from "./test/suites.js";

// Tests, and the commands that they start, must never reach the cluster of the developer's profile.
process.env["ODRADEK_PROFILE"] = "none";

// Most suites import the same source, which is then transformed only once.
const fsModuleCache = true;

/** Tests of real servers wait for part of their time. Three of them at once saturate two cores. */
const QUEUE_WORKERS = 2;

/** The suites of `npm test` together, and then one suite after another. */
function allProjects() {
  return projectsOf(testFiles()).map(({ suite, options }) => {
    const groupOrder = suite.tier === "quick" ? 1 : 1 + SUITES.indexOf(suite);
    return { ...options, sequence: { groupOrder } };
  });
}

/** The values of `--mode` that run the tests of real processes in one queue, and the files that each takes. */
const QUEUES = new Map([
  ["release", isInReleaseQueue],
  ["queue", canBeQueued],
]);

function queuedProjects(isInQueue: typeof canBeQueued) {
  return projectsOf(testFiles().filter(isInQueue)).map(({ options }) => ({
    ...options,
    pool: ownNetworkPool,
    maxWorkers: QUEUE_WORKERS,
    maxConcurrency: 1,
    // The files share the processors, and one may wait for a download or a build that another has begun.
    testTimeout: QUEUE_WORKERS * options.testTimeout,
    hookTimeout: QUEUE_WORKERS * options.hookTimeout,
  }));
}

function suiteCommand(mode: string): string {
  const variables = ["ODRADEK_TEST_FULL", "ODRADEK_TEST_SEED"].filter((name) => name in process.env);
  const assignments = variables.map((name) => `${name}=${process.env[name]} `).join("");
  return `${assignments}npm run suite --${QUEUES.has(mode) ? ` --mode ${mode}` : ""}`;
}

export default defineConfig(({ mode }) => {
  const isInQueue = QUEUES.get(mode);
  const projects = isInQueue === undefined ? allProjects() : queuedProjects(isInQueue);
  return {
    test: {
      projects: projects.map((project) => ({ test: { ...project, fsModuleCache } })),
      reporters: ["default", new LogReporter(suiteCommand(mode))],
      sequence: isInQueue === undefined ? {} : { sequencer: LongestFirst },
    },
  };
});
