import { randomBytes } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { run, ServerProcess, temporaryDirectory } from "../../test/support/harness/processes.ts";
import type { Case, Figure, Measured } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { ownCpuSeconds } from "../processes.ts";
import { scaled } from "../scale.ts";
import { createPartitionsEverywhere, deleteTopic } from "../topics.ts";

const TOPIC = "archive";
/** The input is this block of lines, repeated. */
const BLOCK_BYTES = 20e6;
const RECORD_BYTES = 1000;
const BLOCK_RECORDS = BLOCK_BYTES / RECORD_BYTES;
const PARTITIONS = 6;
const blocks = (): number => scaled(1e9 / BLOCK_BYTES);
const SAMPLE_MS = 50;

const syncDisks = (): Promise<unknown> => run("sync", [], { timeoutMs: 600_000 });

/**
 * Runs a program, and returns its rate, its CPU time for each GB and its peak memory, with `name` in their keys.
 */
async function measure(name: string, command: string, args: readonly string[]): Promise<[Measured, string]> {
  await syncDisks();
  const [cpuBefore, began] = [ownCpuSeconds(), performance.now()];
  const program = new ServerProcess(command, args);
  let kilobytes = 0;
  const timer = setInterval(() => {
    if (!program.running) return;
    const status = readFileSync(`/proc/${program.child.pid}/status`, "utf8");
    kilobytes = Number(/VmHWM:\s+(\d+)/.exec(status)?.[1] ?? kilobytes);
  }, SAMPLE_MS);
  const code = await program.ended().finally(() => clearInterval(timer));
  if (code !== 0) throw new Error(`${name} ended with ${code}: ${program.output.slice(-2000)}`);
  const bytes = blocks() * BLOCK_BYTES;
  const measured = {
    [name]: bytes / 1e3 / (performance.now() - began),
    [`${name}Cpu`]: (ownCpuSeconds() - cpuBefore) / (bytes / 1e9),
    [`${name}Memory`]: kilobytes / 1000,
  };
  return [measured, program.output];
}

async function round(cluster: Contestant, directory: string): Promise<Measured> {
  const block = join(directory, "block");
  const [consumed, backup] = [join(directory, "consumed"), join(directory, "backup")];
  // Hexadecimal digits compress to about half.
  const line = (): string => `${randomBytes(RECORD_BYTES).toString("hex").slice(0, RECORD_BYTES)}\n`;
  writeFileSync(block, Array.from({ length: BLOCK_RECORDS }, line).join(""));
  const kcat = `kcat -q -b ${cluster.bootstrap} -t ${TOPIC}`;
  const shell = async (name: string, script: string, path: string): Promise<Measured> =>
    (await measure(name, "bash", ["-o", "pipefail", "-c", script, path]))[0];
  const odradek = async (name: string): Promise<Measured> => {
    const args = [join(packageRoot, "bin/odradek"), name, "--bootstrap", cluster.bootstrap, backup, "--json"];
    const [measured, output] = await measure(name, process.execPath, args);
    const records = Number(/"records":(\d+)/.exec(output)?.[1]);
    if (records !== blocks() * BLOCK_RECORDS) throw new Error(`${name} copied only ${records} records`);
    return measured;
  };

  await createPartitionsEverywhere(cluster, TOPIC, PARTITIONS);
  const producer = `${kcat} -P -X acks=all -X batch.size=1000000`;
  const produce = await shell("produce", `for _ in $(seq ${blocks()}); do cat "$0"; done | ${producer}`, block);
  // By default kcat pauses for a second whenever its queue is full, and waits at each partition's end.
  const prompt = "-X fetch.wait.max.ms=10 -X queued.min.messages=10000000 -X queued.max.messages.kbytes=1000000";
  const consume = await shell("consume", `${kcat} -C -e -o beginning ${prompt} >"$0"`, consumed);
  rmSync(consumed);
  const saved = await odradek("backup");
  await deleteTopic(cluster, TOPIC);
  const restored = await odradek("restore");
  await deleteTopic(cluster, TOPIC);
  rmSync(backup, { recursive: true });
  return { ...produce, ...consume, ...saved, ...restored };
}

function figuresOf(name: string, peer: string): Figure[] {
  const against = (suffix: string) => ({ against: { key: peer + suffix, title: "kcat" } });
  return [
    { key: name, title: name, unit: "MB/s", better: "more", goal: 0.5, ...against("") },
    { key: `${name}Cpu`, title: `${name}, the client's CPU`, unit: "s/GB", better: "less", ...against("Cpu") },
    { key: `${name}Memory`, title: `${name}, peak memory`, unit: "MB", better: "less", alone: true },
  ];
}

/** `odradek backup` beside kcat's consumer writing to a file, and `odradek restore` beside kcat's producer. */
export const backupCase: Case = {
  id: "backup",
  title: "1 GB of 1,000 B records in 6 partitions",
  topology: "one",
  // It copies every topic.
  cluster: {},
  peers: [],
  rounds: 1,
  // Enough for --scale 10.
  stepSecondsMax: 1200,
  figures: [...figuresOf("backup", "consume"), ...figuresOf("restore", "produce")],
  run: (cluster) => {
    const directory = temporaryDirectory();
    return round(cluster, directory.path).finally(() => directory.remove());
  },
};
