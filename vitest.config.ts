import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";

// Above the 30 s of every single wait, so that the wait says what it was for.
const shared = { environment: "node" as const, testTimeout: 60_000, hookTimeout: 90_000 };

/** These compute and wait for nothing: by itself vitest leaves one processor idle, of two. */
const computing = { ...shared, maxWorkers: availableParallelism() };

export default defineConfig({
  test: {
    projects: [
      {
        test: {
          ...computing,
          name: "unit",
          include: ["src/**/*.test.ts", "test/{house,golden}/**/*.test.ts", "bench/**/*.test.ts"],
        },
      },
      // Real sockets, child processes from dist/, clients that npm alone can install.
      { test: { ...shared, name: "e2e", include: ["test/e2e/**/*.test.ts"], fileParallelism: false } },
      // The package as users install it; needs the npm registry.
      {
        test: {
          ...shared,
          name: "install",
          include: ["test/install/*.test.ts"],
          testTimeout: 300_000,
          hookTimeout: 300_000,
        },
      },
      // Peers from outside npm: Debian packages, Maven Central, PyPI. Two files at a time: half of it is waiting for sessions to end.
      { test: { ...shared, name: "interop", include: ["test/interop/**/*.test.ts"], maxWorkers: 2 } },
      // Real processes in network namespaces: wants root.
      { test: { ...shared, name: "nemesis", include: ["test/nemesis/**/*.test.ts"], fileParallelism: false } },
      { test: { ...computing, name: "sim", include: ["sim/**/*.test.ts"], testTimeout: 600_000 } },
    ],
  },
});
