import { join, resolve } from "node:path";
import { beforeAll, test } from "vitest";
import { shortOrFull } from "../support/harness/iterations.ts";
import { SEED_OFFSET } from "../support/harness/seed.ts";
import { ServerNetwork } from "../nemesis/server-network.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import type { BrokerKind } from "../support/clusters/kafka-cluster.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { clientPackages } from "./clients.ts";
import { DEFAULT_SEEDS, generateHistory } from "./generate.ts";
import { fastJavaOptions } from "./java-options.ts";
import { canMountLoopDisk } from "./loop-disk.ts";
import { cachedOutcome } from "./outcome-cache.ts";
import { describeFindings, describeSteps, worseThanApache } from "./outcome.ts";
import { runHistory } from "./run.ts";

/** Two new seeds give an operator's history and an outage. */
const USUAL_SEEDS = SEED_OFFSET > 0 ? [SEED_OFFSET, SEED_OFFSET + 1] : shortOrFull([1, 12], DEFAULT_SEEDS);
const { TWINS_SEEDS = USUAL_SEEDS.join(), TWINS_KEEP, TWINS_OURS = packageRoot } = process.env;
const installation = resolve(TWINS_OURS);
const classPath = (await apacheKafkaClassPath("2.7.1")) ?? "";
const noNetwork = await ServerNetwork.unavailableReason();
if (noNetwork !== undefined) reportSkipped(`the twin runs: ${noNetwork}`);
const canRun = noNetwork === undefined && classPath !== "" && clientPackages !== undefined && canMountLoopDisk();

const seeds = TWINS_SEEDS.split(",").flatMap((range) => {
  const [first = 0, last = first] = range.split("..").map(Number);
  if (!/^\d+(\.\.\d+)?$/.test(range) || last < first)
    throw new Error(`TWINS_SEEDS is "${TWINS_SEEDS}". Give numbers and ranges, such as 3,7..9`);
  return Array.from({ length: last - first + 1 }, (_, at) => first + at);
});

let javaOptions: string[];
beforeAll(async () => {
  javaOptions = await fastJavaOptions(classPath, (options) =>
    runHistory(generateHistory(7), { kind: "apache", classPath, installation, javaOptions: options }),
  );
}, 600_000);

test.runIf(canRun).concurrent.for(seeds)("seed %i: we do no worse than Apache", async (seed, { expect }) => {
  const history = generateHistory(seed);
  const run = (kind: BrokerKind) => {
    const keep = TWINS_KEEP ? join(TWINS_KEEP, `seed-${seed}`, kind) : undefined;
    return runHistory(history, { kind, classPath, installation, javaOptions }, keep);
  };
  const twins = [run("odradek"), cachedOutcome(history, () => run("apache"))] as const;
  // Each must have unmounted its disks before the other's failure ends the test.
  await Promise.allSettled(twins);
  const [ours, apache] = await Promise.all(twins);

  const ofApache = `Apache's findings for seed ${seed}:\n${describeFindings(apache.findings)}`;
  if (apache.findings.length > 0) console.warn(ofApache);
  const worse = worseThanApache(ours, apache);
  const report = [`TWINS_SEEDS=${seed} failed:`, describeFindings(worse), ofApache, describeSteps(history, ours)];
  expect(worse.length, `${report.join("\n")}\n`).toBe(0);
});
