import { spawn, spawnSync, type ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { mavenClassPath } from "../apache/apache-kafka.ts";
import { JVM } from "../client-matrix/drivers/java.ts";
import { PYTHON } from "../client-matrix/drivers/python.ts";
import { JAVA, jvm } from "../apache/jvm.ts";
import { CACHE } from "../harness/cache.ts";
import { childEnvironment, run } from "../harness/processes.ts";
import { reportSkipped } from "../harness/skipped.ts";

/** The partition count of every topic that a driver uses. */
export const PARTITIONS = 3;

/** A third-party client and the program that drives it. */
export interface TransactionalClient {
  readonly name: string;
  /** The bootstrap servers are appended to it. */
  readonly command: readonly [string, ...string[]];
  /** How the client reports that its producer is fenced. */
  readonly fenced: RegExp;
}

export const KAFKAJS: TransactionalClient = {
  name: "kafkajs",
  command: [process.execPath, join(import.meta.dirname, "kafkajs.mjs")],
  fenced: /INVALID_PRODUCER_EPOCH/,
};

export const CONFLUENT_KAFKA: TransactionalClient = {
  name: "confluent-kafka",
  command: [PYTHON, join(import.meta.dirname, "confluent.py")],
  fenced: /_FENCED/,
};

export function javaClient(version: string, classPath: string): TransactionalClient {
  return {
    name: `java-${version}`,
    command: [JAVA, ...jvm(classPath, join(import.meta.dirname, "Driver.java"), JVM)],
    fenced: /ProducerFencedException|InvalidProducerEpochException/,
  };
}

/** Builds the driver. Undefined where this machine has no Go. */
export async function franzGoClient(): Promise<TransactionalClient | undefined> {
  if (spawnSync("go", ["version"]).status !== 0) {
    reportSkipped("what needs franz-go: no go on the PATH");
    return undefined;
  }
  const program = resolve(CACHE, "franz-go-driver");
  const options = { cwd: join(import.meta.dirname, "franz-go"), timeoutMs: 600_000 };
  const { code, stderr } = await run("go", ["build", "-buildvcs=false", "-o", program], options);
  if (code !== 0) throw new Error(`Failed to build franz-go's driver:\n${stderr}`);
  return { name: "franz-go", command: [program], fenced: /PRODUCER_FENCED/ };
}

/** Kafka Streams and the Java client of a release. Undefined where this machine cannot fetch them. */
export function streamsClassPath(version: string): Promise<string | undefined> {
  return mavenClassPath(`kafka-streams-${version}`, [`org.apache.kafka:kafka-streams:${version}`]);
}

type Command =
  /** Creates a producer with a transactional id. */
  | ["init", producer: string, transactionalId: string]
  | ["begin" | "commit" | "abort" | "close", producer: string]
  /** Writes the value to every partition and waits for the acknowledgements. */
  | ["send", producer: string, topic: string, value: string]
  /** Adds a group's offset of partition 0 to the transaction. */
  | ["offset", producer: string, group: string, topic: string, offset: number]
  /** Returns a group's offset of partition 0, or -1. */
  | ["committed", group: string, topic: string]
  /** Returns `partition:value` of the first `count` or more committed records, or of fewer after 60 s. */
  | ["read", topic: string, count: number];

/** A client's process. It reads one command a line, as words, and prints `ok RESULT` or `error MESSAGE` for each. */
export class Driver {
  readonly client: TransactionalClient;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<unknown>;
  readonly #lines: AsyncIterator<string, undefined>;
  #stderr = "";

  constructor(client: TransactionalClient, bootstrap: string) {
    const [program, ...args] = client.command;
    this.client = client;
    this.#child = spawn(program, [...args, bootstrap], { env: childEnvironment() });
    this.#closed = once(this.#child, "close");
    this.#child.stderr.setEncoding("utf8").on("data", (text: string) => (this.#stderr += text));
    // `call` reports a driver that has exited.
    this.#child.stdin.on("error", () => undefined);
    this.#lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
  }

  /** Rejects with the client's error. */
  async call(...command: Command): Promise<string> {
    this.#child.stdin.write(`${command.join(" ")}\n`);
    const { value } = await this.#lines.next();
    if (value?.startsWith("ok ") === true) return value.slice("ok ".length);
    throw new Error(`${this.client.name}, ${command.join(" ")}: ${value ?? "exited"}`, {
      cause: this.#stderr.slice(-3000),
    });
  }

  /** The values that a read_committed consumer gets, by partition. */
  async read(topic: string, count: number): Promise<string[][]> {
    const records = (await this.call("read", topic, count)).split(" ").map((record) => record.split(":"));
    return Array.from({ length: PARTITIONS }, (_, partition) =>
      records.filter(([from]) => from === String(partition)).map(([, value = ""]) => value),
    );
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#closed;
  }
}
