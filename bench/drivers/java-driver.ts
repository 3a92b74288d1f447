import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { join } from "node:path";
import process from "node:process";
import { createInterface } from "node:readline";
import { mavenClassPath } from "../../test/support/apache/apache-kafka.ts";
import { JAVA } from "../../test/support/apache/jvm.ts";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { versions } from "../settings.ts";
import { JVM } from "./java.ts";
import type { Arguments, Printed } from "./run.ts";

/** A Java source file in this folder. */
type Program = "QueueWorkers" | "SteadyClients";

const IDLE_MS_MAX = 90_000;
const OUTPUT_CHARS_MAX = 4000;

/** One JVM serves all sides and rounds, because a new one would spend a round compiling. It ends when it is idle for long. */
class JavaDriver {
  isStopped = false;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string, undefined>;
  readonly #idleTimer = setTimeout(() => this.stop(), IDLE_MS_MAX).unref();
  #output = "";

  constructor(program: Program, classPath: string) {
    this.#child = spawn(JAVA, [...JVM, "-cp", classPath, join(packageRoot, `bench/drivers/${program}.java`)]);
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
    if (line === undefined) throw new Error(`the Java clients failed or hung in "${name}":\n${this.#output}`);
    return JSON.parse(line) as Printed;
  }

  stop(): void {
    this.isStopped = true;
    this.#child.kill("SIGKILL");
  }
}

const running = new Map<Program, JavaDriver>();

/** Calls `use` when the program's new clients have their partitions, and closes them afterwards. */
export async function withJavaClients(
  program: Program,
  given: Arguments,
  use: (run: (load: Arguments) => Promise<Printed>) => Promise<Printed>,
): Promise<Printed> {
  let driver = running.get(program);
  if (driver?.isStopped !== false) running.set(program, (driver = new JavaDriver(program, await clientClassPath())));
  try {
    await driver.command("join", given);
    const result = await use((load) => driver.command("run", load));
    await driver.command("leave");
    return result;
  } catch (error) {
    driver.stop();
    throw error;
  }
}

async function clientClassPath(): Promise<string> {
  const { kraft } = versions;
  const classPath = await mavenClassPath(`kafka-clients-${kraft}`, [`org.apache.kafka:kafka-clients:${kraft}`]);
  if (classPath === undefined) throw new Error("Kafka's Java client is not available: check access to Maven Central");
  return classPath;
}
