import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { join } from "node:path";
import process from "node:process";
import { createInterface } from "node:readline";
import { mavenClassPath } from "../../test/support/apache/apache-kafka.ts";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { versions } from "../settings.ts";
import { JVM } from "./java.ts";
import type { Arguments, Printed } from "./run.ts";

const SOURCE = join(packageRoot, "bench/drivers/QueueWorkers.java");
const IDLE_MS_MAX = 90_000;
const OUTPUT_CHARS_MAX = 4000;

/** One JVM serves all sides and rounds, because a new one would spend a round compiling. It ends when it is idle for long. */
class QueueWorkers {
  isStopped = false;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string, undefined>;
  readonly #idleTimer = setTimeout(() => this.stop(), IDLE_MS_MAX).unref();
  #output = "";

  constructor(classPath: string) {
    this.#child = spawn("java", [...JVM, "-cp", classPath, SOURCE]);
    this.#lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
    const keep = (text: unknown): void => void (this.#output = (this.#output + String(text)).slice(-OUTPUT_CHARS_MAX));
    this.#child.stderr.on("data", keep);
    this.#child.stdin.on("error", keep);
    process.on("exit", () => this.stop());
  }

  async command(name: "join" | "run" | "leave", given: Arguments = {}): Promise<Printed> {
    this.#idleTimer.refresh();
    this.#child.stdin.write(`${[name, ...Object.entries(given).map((entry) => entry.join("="))].join(" ")}\n`);
    const { value: line } = await this.#lines.next();
    if (line === undefined) throw new Error(`the workers failed or hung in "${name}":\n${this.#output}`);
    return JSON.parse(line) as Printed;
  }

  stop(): void {
    this.isStopped = true;
    this.#child.kill("SIGKILL");
  }
}

let current: QueueWorkers | undefined;

/** Calls `use` when the workers of a new share group have their partitions. Its `run` lets them work at full speed, once. */
export async function withQueueWorkers(
  given: Arguments,
  use: (run: (secondsMax: number) => Promise<Printed>) => Promise<Printed>,
): Promise<Printed> {
  if (current?.isStopped !== false) current = new QueueWorkers(await clientClassPath());
  const workers = current;
  try {
    await workers.command("join", given);
    const result = await use((seconds) => workers.command("run", { seconds }));
    await workers.command("leave");
    return result;
  } catch (error) {
    workers.stop();
    throw error;
  }
}

async function clientClassPath(): Promise<string> {
  const { kraft } = versions;
  const classPath = await mavenClassPath(`kafka-clients-${kraft}`, [`org.apache.kafka:kafka-clients:${kraft}`]);
  if (classPath === undefined) throw new Error("Kafka's Java client is not available: check access to Maven Central");
  return classPath;
}
