import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { apacheKafkaClassPath } from "../apache/apache-kafka.ts";
import { JAVA, jvm } from "../apache/jvm.ts";
import { NEWEST_KAFKA } from "../apache/newest-kafka.ts";
import { installConfluentKafka, PYTHON } from "../client-matrix/drivers/python.ts";
import { packageRoot } from "../harness/package-root.ts";
import { childEnvironment } from "../harness/processes.ts";

export const LIBRARIES = ["java", "librdkafka"] as const;
export type Library = (typeof LIBRARIES)[number];
export type Step = "write" | "read";
type Listener = (step: Step, value: number, atMs: number) => void;

const ERROR_CHARACTERS_MAX = 2000;

/**
 * One process for all the applications of a client library, on any number of clusters. It ends with its input.
 * It takes the lines `open ID TOPIC GROUP [KEY VALUE]...` and `send ID PARTITION VALUE`. It prints `write ID VALUE EPOCH_MS`
 * when a record is acknowledged, and `read ID VALUE EPOCH_MS` when the consumer gets it.
 * With the group `-`, the consumer assigns itself partition 0, and commits nothing.
 */
export class ClientProcess {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<unknown>;
  readonly #listeners: Listener[] = [];
  #errors = "";

  private constructor(child: ChildProcessWithoutNullStreams, log: string | undefined) {
    this.#child = child;
    this.#closed = new Promise((resolve) => child.on("close", resolve));
    child.on("error", (error) => (this.#errors += error.message));
    // `throwIfEnded` reports the cause.
    child.stdin.on("error", () => undefined);
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      this.#errors = (this.#errors + text).slice(-ERROR_CHARACTERS_MAX);
      if (log !== undefined) appendFileSync(log, text);
    });
    createInterface(child.stdout).on("line", (line) => {
      const [step, id, value, epochMs] = line.split(" ");
      const atMs = performance.now() - (Date.now() - Number(epochMs));
      if (step === "write" || step === "read") this.#listeners[Number(id)]?.(step, Number(value), atMs);
    });
  }

  static async start(library: Library, log: string | undefined): Promise<ClientProcess> {
    const path = await (library === "java" ? apacheKafkaClassPath(NEWEST_KAFKA) : installConfluentKafka());
    if (path === undefined) throw new Error("The applications need Java, Maven, pip and access to their registries");
    const source = (name: string): string => join(packageRoot, "test/support/outages", name);
    const options = ["-Xmx512m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"];
    const child =
      library === "java"
        ? spawn(JAVA, jvm(path, source("Applications.java"), options), { detached: true })
        : spawn(PYTHON, [source("applications.py")], { env: childEnvironment({ PYTHONPATH: path }), detached: true });
    return new ClientProcess(child, log);
  }

  /** Starts a producer and a consumer, and returns the function that sends a record. */
  open(
    topic: string,
    group: string,
    settings: Readonly<Record<string, string>>,
    listener: Listener,
  ): (partition: number, value: number) => void {
    const id = this.#listeners.push(listener) - 1;
    this.#child.stdin.write(`open ${id} ${topic} ${group} ${Object.entries(settings).flat().join(" ")}\n`);
    return (partition, value) => void this.#child.stdin.write(`send ${id} ${partition} ${value}\n`);
  }

  throwIfEnded(): void {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null)
      throw new Error(`The applications' process has ended:\n${this.#errors}`);
  }

  async stop(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#closed;
  }
}
