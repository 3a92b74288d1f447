import { spawn, type ChildProcess } from "node:child_process";
import { randomInt } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";

/**
 * The environment for child processes, without the variable that slows each start of Node.js.
 */
export function childEnvironment(extra: Readonly<Record<string, string>> = {}): NodeJS.ProcessEnv {
  const { NODE_EXTRA_CA_CERTS: _dropped, ...rest } = process.env;
  return { ...rest, ...extra };
}

/** `remove` retries on ENOTEMPTY, because a process that was just killed may still create a file. */
export function temporaryDirectory(): { readonly path: string; remove(): void } {
  const path = mkdtempSync(join(tmpdir(), "odradek-test-"));
  return { path, remove: () => rmSync(path, { recursive: true, force: true, maxRetries: 10 }) };
}

/** Below the ephemeral port range, so that no outgoing connection takes a port while its server is down. */
const [PORT_MIN, PORT_MAX] = [10_000, 32_000];

/** Concurrent test files use separate port ranges, because a free port may belong to a stopped server. */
const LANES = 4;
const LANE = Number(process.env["VITEST_POOL_ID"] ?? 0) % LANES;

/** Remembered because callers may reserve many ports before binding any. */
const given = new Set<number>();

/** Returns a currently free port that this process has not returned before. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = randomInt(PORT_MIN / LANES, PORT_MAX / LANES) * LANES + LANE;
    if (given.has(port)) continue;
    const server = createServer();
    const free = await new Promise<boolean>((resolve) => {
      server.on("error", () => resolve(false));
      server.listen(port, "127.0.0.1", () => resolve(true));
    });
    if (!free) continue;
    await new Promise((resolve) => server.close(resolve));
    given.add(port);
    return port;
  }
}

export interface Finished {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a command and waits for it to exit. `input` is written to its standard input. */
export function run(
  command: string,
  args: readonly string[],
  options: {
    readonly input?: string | Buffer;
    readonly timeoutMs?: number;
    readonly cwd?: string;
    readonly env?: Readonly<Record<string, string | undefined>>;
  } = {},
): Promise<Finished> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, {
      env: { ...childEnvironment(), ...options.env },
      stdio: "pipe",
      ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
    });
    const { timeoutMs = 30_000 } = options;
    const output = { stdout: "", stderr: "" };
    const timer = setTimeout(() => {
      output.stderr += `\nThe test killed ${command} after ${timeoutMs / 1000} s.\n`;
      child.kill("SIGKILL");
    }, timeoutMs);
    child.stdout.setEncoding("utf8").on("data", (text: string) => (output.stdout += text));
    child.stderr.setEncoding("utf8").on("data", (text: string) => (output.stderr += text));
    child.on("error", reject);
    child.on("close", (code) => {
      clearTimeout(timer);
      resolve({ code, ...output });
    });
    child.stdin.on("error", () => undefined);
    child.stdin.end(options.input);
  });
}

export interface ServerOptions {
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** Called with each complete line of stdout and stderr. */
  readonly onLine?: (line: string) => void;
}

/** A server process and its captured output. */
export class ServerProcess {
  readonly child: ChildProcess;
  readonly #exited: Promise<number | null>;
  output = "";

  constructor(command: string, args: readonly string[], options: ServerOptions = {}) {
    this.child = spawn(command, args, {
      env: childEnvironment(options.env),
      stdio: ["ignore", "pipe", "pipe"],
      ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
    });
    const { onLine } = options;
    for (const stream of [this.child.stdout, this.child.stderr]) {
      let rest = "";
      stream?.setEncoding("utf8").on("data", (text: string) => {
        this.output += text;
        if (onLine === undefined) return;
        const lines = (rest + text).split("\n");
        rest = lines.pop() ?? "";
        for (const line of lines) onLine(line);
      });
    }
    this.#exited = new Promise((resolve, reject) => {
      this.child.on("error", reject);
      this.child.on("close", resolve);
    });
  }

  get running(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  /** Resolves with the exit code, or null if a signal killed the process. */
  ended(): Promise<number | null> {
    return this.#exited;
  }

  /** Sends a signal, then waits like `ended`. */
  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<number | null> {
    if (this.running) this.child.kill(signal);
    return this.#exited;
  }
}

/**
 * Polls `condition` every 20 ms until it returns a value, for at most 30 s. Explain any longer timeout in a
 * comment.
 */
export async function eventually<T>(
  what: string,
  condition: () => Promise<T | undefined | false> | T | undefined | false,
  withinMs = 30_000,
): Promise<T> {
  const deadline = performance.now() + withinMs;
  for (;;) {
    const value = await condition();
    if (value !== undefined && value !== false) return value;
    if (performance.now() > deadline) throw new Error(`not within ${withinMs / 1000} s: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}
