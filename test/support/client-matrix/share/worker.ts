import { spawnSync } from "node:child_process";
import { join, resolve } from "node:path";
import { onTestFinished } from "vitest";
import { mavenClassPath } from "../../apache/apache-kafka.ts";
import { JAVA, jvm } from "../../apache/jvm.ts";
import { JVM_MS_MAX, writeProperties } from "../../apache/newest-kafka.ts";
import { CACHE } from "../../harness/cache.ts";
import { run, ServerProcess, temporaryDirectory } from "../../harness/processes.ts";
import { reportSkipped } from "../../harness/skipped.ts";
import { JVM } from "../drivers/java.ts";
import { installConfluentKafka, PYTHON } from "../drivers/python.ts";

/**
 * A worker is a program around a third-party share consumer. It takes a properties file, and the name of its group and
 * topic. A job is a record with the value KIND-NUMBER. The worker rejects a `bad` job, releases a `poison` one every time
 * and a `flaky` one the first time, and accepts all others. It prints `EVENT JOB DELIVERY-COUNT [MS]` or `error TEXT`.
 */
export interface WorkerProgram {
  readonly command: readonly [string, ...string[]];
  /** The properties for SASL/PLAIN. */
  login(user: string, password: string): Record<string, string>;
}

interface JobEvent {
  readonly job: string;
  readonly count: number;
  /** Only from Java. The broker's response came after this time for a delivery, and before it for a confirmation. */
  readonly atMs: number;
}

const PLAIN = { "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN" };
const login: WorkerProgram["login"] = (user, password) => ({
  ...PLAIN,
  "sasl.username": user,
  "sasl.password": password,
});

const javaLogin: WorkerProgram["login"] = (user, password) => ({
  ...PLAIN,
  "sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required username="${user}" password="${password}";`,
});

/** `workMs` is how long it holds the records of each poll. */
export async function javaWorker(version: string, workMs = 0): Promise<WorkerProgram | undefined> {
  const classPath = await mavenClassPath(`kafka-clients-${version}`, [`org.apache.kafka:kafka-clients:${version}`]);
  if (classPath === undefined) return undefined;
  const source = join(import.meta.dirname, "ShareWorker.java");
  return { command: [JAVA, ...jvm(classPath, source, [...JVM, `-Dwork.ms=${workMs}`])], login: javaLogin };
}

export async function librdkafkaWorker(): Promise<WorkerProgram | undefined> {
  const packages = await installConfluentKafka();
  if (packages === undefined) return undefined;
  return { command: ["env", `PYTHONPATH=${packages}`, PYTHON, join(import.meta.dirname, "confluent.py")], login };
}

export async function franzGoWorker(): Promise<WorkerProgram | undefined> {
  if (spawnSync("go", ["version"]).status !== 0) {
    reportSkipped("franz-go's share consumer: no go on the PATH");
    return undefined;
  }
  const program = resolve(CACHE, "franz-go-share-worker");
  const options = { cwd: join(import.meta.dirname, "franz-go"), timeoutMs: 600_000 };
  const { code, stderr } = await run("go", ["build", "-buildvcs=false", "-o", program], options);
  if (code !== 0) throw new Error(`Failed to build franz-go's worker:\n${stderr}`);
  return { command: [program], login };
}

/** The options of `expect.poll` for anything that may wait for a JVM. */
export const PATIENTLY = { timeout: JVM_MS_MAX, interval: 200 };

/** A running worker. It is killed when the test ends. */
export class Worker {
  readonly process: ServerProcess;
  readonly delivered: JobEvent[] = [];
  /** The acceptances that the broker confirmed. */
  readonly confirmed: JobEvent[] = [];
  /** Only from Java: the jobs that it was about to accept. */
  readonly done: JobEvent[] = [];
  readonly errors: string[] = [];

  constructor({ command: [command, ...args] }: WorkerProgram, name: string, properties: Record<string, string>) {
    const directory = temporaryDirectory();
    const file = writeProperties(join(directory.path, "worker.properties"), properties);
    this.process = new ServerProcess(command, [...args, file, name], { onLine: (line) => this.#read(line) });
    onTestFinished(async ({ task }) => {
      await this.process.stop("SIGKILL");
      directory.remove();
      if (task.result?.state === "fail") console.log(`A worker's last output:\n${this.process.output.slice(-2000)}`);
    });
  }

  #read(line: string): void {
    const [event = "", job = "", count, atMs] = line.split(" ");
    switch (event) {
      case "delivered":
      case "confirmed":
      case "done":
        this[event].push({ job, count: Number(count), atMs: Number(atMs) });
        break;
      case "error":
        this.errors.push(line);
    }
  }
}
