import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";

// Longer than the 30 s that a single wait may take, so that a failure names the condition that was awaited.
const shared = { environment: "node" as const, testTimeout: 60_000, hookTimeout: 90_000 };
// By default vitest leaves one processor idle.
const parallel = { ...shared, maxWorkers: availableParallelism() };
const serial = { ...shared, fileParallelism: false };

/** Unit tests that repeat a run for every disk operation or bit, or are otherwise too slow for `npm test`. */
const EXHAUSTIVE = [
  "src/kafka/broker/{request-bounds,request-bounds-full,fuzz}.test.ts",
  "src/kafka/log/{cleaner/cleaner,cleaner/crash,recovery/corruption,recovery/recovery,cleaner/cleaner.property,manager/log-manager}.test.ts",
  "src/zookeeper/{quorum/election/{simulation,election.property},store/store,server/request-bounds,tree/operations}.test.ts",
  "src/kafka/broker/repair-faults.test.ts",
  "src/deploy/plan/member-change.test.ts",
  "src/deploy/kraft/kraft.test.ts",
  "src/schemas/{readable,worker}.test.ts",
  "src/{admin/rebalance/plan,backup/{faults,limits},cli/odradek/{rebalance-faults,verify},cli/deploy/move-replicas}.test.ts",
  "src/deploy/security/stages.test.ts",
  "src/kafka/{broker/outage,replication/fetcher-core.property,coordinators/group/group-core.property}.test.ts",
  "src/{zookeeper/server/fuzz,cli/odradek/rebalance,cli/kafka/perf-tests,host/sim/power-loss}.test.ts",
];
/** Unit tests that use this machine or replace modules. The others share their workers, which halves their time. */
const ISOLATED = [
  "{src/{host,cli,cluster},bench}/**/*.test.ts",
  "src/kafka/{log/real-disk,log/work/record-work,network/server}.test.ts",
];
const CONSOLE_SMOKE = "test/console/smoke.test.ts";
const LIFECYCLE = ["test/servers/lifecycle-*.test.ts", "test/interop/zookeeper-reconfig.test.ts"];
const onServers = { testTimeout: 180_000, hookTimeout: 600_000 };
const LONG_SCENARIOS =
  "sim/{{operator,recover,moves,registry,address,full-disk}-scenarios,hostile-requests,missing-files-repair,replays,zookeeper-outages}.test.ts";
const SEEDS = "sim/{nodes,cluster,groups,backups,ensemble}.test.ts";

/** docs/internals/testing.md says what each project needs and which check runs it. */
const projects = [
  {
    ...parallel,
    name: "unit",
    include: ["{src,test/house,test/golden}/**/*.test.ts"],
    exclude: [...EXHAUSTIVE, ...ISOLATED],
    isolate: false,
    restoreMocks: true,
  },
  { ...parallel, name: "unit-isolated", include: ISOLATED, exclude: EXHAUSTIVE },
  { ...parallel, name: "exhaustive", include: EXHAUSTIVE },
  { ...serial, name: "e2e", include: ["test/e2e/*.test.ts"] },
  { ...serial, name: "system", include: ["test/system/*.test.ts"] },
  { ...serial, name: "monitoring", include: ["test/monitoring/*.test.ts"] },
  { ...serial, name: "console-smoke", include: [CONSOLE_SMOKE] },
  { ...serial, name: "console", include: ["test/console/*.test.ts"], exclude: [CONSOLE_SMOKE] },
  { ...parallel, name: "install", include: ["test/install/*.test.ts"], testTimeout: 300_000, hookTimeout: 300_000 },
  // Two files at a time: half of their time is spent waiting for sessions to expire.
  { ...shared, name: "interop", include: ["test/interop/*.test.ts"], exclude: LIFECYCLE, maxWorkers: 2 },
  { ...serial, name: "nemesis", include: ["test/nemesis/*.test.ts"] },
  { ...serial, name: "twins", include: ["test/twins/*.test.ts"], testTimeout: 600_000, maxConcurrency: 2 },
  { ...serial, ...onServers, name: "servers", include: ["test/servers/*.test.ts"], exclude: LIFECYCLE },
  { ...serial, ...onServers, name: "containers", include: ["test/containers/*.test.ts"] },
  // The way to Kafka 4 takes as long as the other files together.
  { ...shared, ...onServers, name: "lifecycle", include: LIFECYCLE, maxWorkers: 2 },
  {
    ...parallel,
    name: "scenarios",
    include: ["sim/**/*.test.ts"],
    exclude: [SEEDS, LONG_SCENARIOS],
    testTimeout: 600_000,
  },
  { ...parallel, name: "scenarios-long", include: [LONG_SCENARIOS], testTimeout: 600_000 },
  { ...parallel, name: "seeds", include: [SEEDS], testTimeout: 600_000 },
];

export default defineConfig({
  test: { projects: projects.map((test, groupOrder) => ({ test: { ...test, sequence: { groupOrder } } })) },
});
