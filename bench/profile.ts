import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { run } from "../test/support/harness/processes.ts";
import { startProgram } from "./drivers/run.ts";
import { isRunning, processTree } from "./processes.ts";

/**
 * Server time is split into `kernel`, `compiled` (JIT-compiled JavaScript or Java), `compiling` (the JIT itself) and
 * `runtime` (the rest of Node or the JVM, and native libraries). `clients` includes their kernel time. `rest` is kernel
 * threads and the idle sides.
 */
export const PARTS = ["kernel", "compiled", "compiling", "runtime", "clients", "rest", "idle"] as const;
type Part = (typeof PARTS)[number];

/** Where the time of all cores went during one run, in per cent. */
export interface Profile {
  readonly parts: Readonly<Record<Part, number>>;
  /** The servers' costliest functions of kernel and runtime, by their own time. */
  readonly costliest: readonly (readonly [name: string, percent: number])[];
}

/** Samples without stacks, at a rate that does not line up with any server timer. */
const RECORD = [
  "record",
  "--all-cpus",
  "--event=cpu-clock",
  "--freq=499",
  "--no-buildid",
  "--no-buildid-cache",
  "--no-bpf-event",
];
const COSTLIEST = 4;

/** Whether perf(1) is installed and allowed to profile the whole machine. */
export async function canProfile(): Promise<boolean> {
  const tried = await run("perf", [...RECORD, "--output=/dev/null", "true"]).catch(() => undefined);
  return tried?.code === 0;
}

/** Samples the whole machine while `task` runs; `roots` are the servers' first processes. */
export async function profiled<T>(
  roots: () => readonly number[],
  task: () => Promise<T>,
): Promise<readonly [T, Profile]> {
  const directory = mkdtempSync(join(tmpdir(), "bench-profile-"));
  const file = join(directory, "perf.data");
  const earlier = new Set(processTree([0]));
  const servers = processTree(roots());
  // perf samples while its command runs. The command prints a process id, and exits with 0 when that is signalled.
  const perf = startProgram(
    "perf",
    [...RECORD, `--output=${file}`, "sh", "-c", `sleep 290 & echo "{\\"pid\\":$!}"; wait`],
    { name: "perf" },
  );
  try {
    const pid = Number((await perf.firstLine)["pid"]);
    const outcome = await task().finally(() => isRunning(pid) && process.kill(pid));
    await perf.result;
    servers.push(...processTree(roots()));
    const { code, stdout, stderr } = await run("perf", ["script", `--input=${file}`, "--fields=comm,pid,ip,sym,dso"], {
      timeoutMs: 120_000,
    });
    if (code !== 0) throw new Error(`perf script ended with ${code}: ${stderr}`);
    return [
      outcome,
      profileOf(stdout, {
        isServer: (id) => servers.includes(id),
        isClient: (id) => id === process.pid || !earlier.has(id),
      }),
    ];
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

interface Processes {
  readonly isServer: (pid: number) => boolean;
  readonly isClient: (pid: number) => boolean;
}

/** Parses the output of `perf script`: one `thread pid address function (file)` line per sample. */
export function profileOf(script: string, { isServer, isClient }: Processes): Profile {
  const samples = [...script.replaceAll(" (deleted)", "").matchAll(/^ *(.*?) +(\d+) +[\da-f]{6,} (.*) \((.*)\)$/gm)];
  const parts = { kernel: 0, compiled: 0, compiling: 0, runtime: 0, clients: 0, rest: 0, idle: 0 };
  const functions = new Map<string, number>();
  for (const [, thread = "", id, name = "", file = ""] of samples) {
    const pid = Number(id);
    if (pid === 0) parts.idle++;
    else if (!isServer(pid)) parts[isClient(pid) && !thread.startsWith("kworker") ? "clients" : "rest"]++;
    else if (file.endsWith(".map")) parts.compiled++;
    else if (/^C\d Compiler/.test(thread) || name.includes("v8::internal::compiler::")) parts.compiling++;
    else {
      parts[file.startsWith("[kernel") ? "kernel" : "runtime"]++;
      const known = name === "[unknown]" ? file.slice(file.lastIndexOf("/") + 1) : name;
      functions.set(known, (functions.get(known) ?? 0) + 1);
    }
  }
  const percent = (count: number): number => Math.round((1000 * count) / samples.length) / 10;
  for (const part of PARTS) parts[part] = percent(parts[part]);
  const costliest = [...functions].toSorted((a, b) => b[1] - a[1]).slice(0, COSTLIEST);
  return { parts, costliest: costliest.map(([name, count]) => [name, percent(count)]) };
}
