import { isQueued, PEAK_LOAD } from "../suites.js";

/** Selects a suite's projects, or those of one tier, with vitest's `--project`. */
export const projectPattern = (suite, tier = "") => `${suite}:${tier}*`;

/** Whether the file can run beside another one, each in a network namespace of its own. */
export const canBeQueued = ({ suite, path }) => isQueued(suite) && path !== PEAK_LOAD;

/** Whether .ci/release runs the file in its queue. */
export const isInReleaseQueue = (file) => canBeQueued(file) && file.tier === "release";

/** The vitest projects that run these files: one for each suite and tier, and another for its isolated files. */
export function projectsOf(files) {
  const projects = new Map();
  for (const { path, suite, tier, isIsolated } of files) {
    const name = `${suite.name}:${tier}${isIsolated ? ":isolated" : ""}`;
    if (!projects.has(name))
      projects.set(name, { suite, options: { name, include: [], ...optionsOf(suite, isIsolated) } });
    projects.get(name).options.include.push(path);
  }
  return [...projects.values()];
}

function optionsOf({ sharesWorkers, vitest }, isIsolated) {
  // Longer than the 30 s that a single wait may take, so that a failure names the condition that was awaited.
  const options = { testTimeout: 60_000, hookTimeout: 90_000, maxWorkers: 1, ...vitest };
  return sharesWorkers && !isIsolated ? { ...options, isolate: false, restoreMocks: true } : options;
}
