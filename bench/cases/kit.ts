import { resolve } from "node:path";
import process from "node:process";
import { run } from "../../test/support/harness/processes.ts";
import { milliseconds, type Case, type Measured } from "../case.ts";

const LIBRARY = resolve(import.meta.dirname, "../../bundle/index.js");
const RESET_MS_MAX = 100;

/** Prints the ms of the first start and of resets, in a new process as a test file has. */
const KIT_RUN = `
  const { startCluster } = require(process.argv[1]);
  (async () => {
    let from = performance.now();
    const cluster = await startCluster(JSON.parse(process.argv[2]));
    const startMs = performance.now() - from;
    await cluster.close();
    const used = await startCluster({ ...JSON.parse(process.argv[2]), topics: [{ name: "t", partitions: 3 }] });
    const resets = [];
    while (resets.length < 3) {
      await used.produce("t", "record");
      from = performance.now();
      await used.reset();
      resets.push(performance.now() - from);
    }
    console.log(JSON.stringify({ startMs, resetMs: resets[0], laterMs: resets[2] }));
    await used.close();
  })();`;

function kitCase(nodes: number, inProcess: boolean, startMsMax: number): Case {
  return {
    id: `kit-${nodes}-${inProcess ? "in-process" : "processes"}`,
    title: `startCluster({ nodes: ${nodes}, inProcess: ${inProcess} })`,
    topology: "none",
    peers: [],
    rounds: 5,
    figures: [
      milliseconds("startMs", "", startMsMax),
      milliseconds("resetMs", "first reset() of a topic with 3 partitions", RESET_MS_MAX),
      milliseconds("laterMs", "third reset()", RESET_MS_MAX),
    ],
    run: async () => {
      const args = ["-e", KIT_RUN, LIBRARY, JSON.stringify({ nodes, inProcess })];
      const { code, stdout, stderr } = await run(process.execPath, args, { timeoutMs: 120_000 });
      if (code !== 0) throw new Error(`the process ended with ${code}: ${stderr}`);
      return JSON.parse(stdout) as Measured;
    },
  };
}

export const kitCases: readonly Case[] = [kitCase(1, true, 150), kitCase(3, true, 300), kitCase(3, false, 1000)];
