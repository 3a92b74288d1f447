import { defineConfig } from "vitest/config";
import { projectsOf, SUITES } from "./test/suites.js";

// Tests, and the commands that they start, must never reach the cluster of the developer's profile.
process.env["ODRADEK_PROFILE"] = "none";

// Most suites import the same source, which is then transformed only once.
const experimental = { fsModuleCache: true };

// One suite after another.
const projects = SUITES.flatMap((suite, order) =>
  projectsOf(suite).map((project) => ({ test: { ...project, experimental, sequence: { groupOrder: order + 1 } } })),
);

export default defineConfig({ test: { projects } });
