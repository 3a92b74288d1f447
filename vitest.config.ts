import { defineConfig } from "vitest/config";
import { projectsOf, SUITES } from "./test/suites.js";

// One suite after another.
const projects = SUITES.flatMap((suite, order) =>
  projectsOf(suite).map((project) => ({ test: { ...project, sequence: { groupOrder: order + 1 } } })),
);

export default defineConfig({ test: { projects } });
