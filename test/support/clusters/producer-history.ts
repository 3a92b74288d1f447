import { spawn, type ChildProcess } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { JAVA, jvm } from "../apache/jvm.ts";
import { childEnvironment, eventually } from "../harness/processes.ts";
import { reportSkipped } from "../harness/skipped.ts";

/** Debian's Python, regardless of PATH. */
const PYTHON = "/usr/bin/python3";

interface Workload {
  readonly bootstrap: string;
  readonly topic: string;
  readonly partitions: number;
  /** The pause after each round of one record per partition. */
  readonly pauseMs: number;
}

/** librdkafka, with one record in flight in each partition. */
interface SerialProducer {
  /** If false, a lost response may duplicate a record. */
  readonly idempotent?: boolean;
  /** Further properties of librdkafka. */
  readonly properties?: Readonly<Record<string, string>>;
}

/** Java's client, with five requests in flight. producer-history.py says why librdkafka cannot do this job. */
interface PipelinedProducer {
  readonly classPath: string;
}

export type ProducerOptions = Workload & (SerialProducer | PipelinedProducer);

function commandOf(options: ProducerOptions): [string, string[]] {
  const workload = [options.bootstrap, options.topic, String(options.partitions), String(options.pauseMs)];
  if ("classPath" in options)
    return [JAVA, [...jvm(options.classPath, join(import.meta.dirname, "PipelinedHistory.java")), ...workload]];
  const kind = options.idempotent === false ? "plain" : "idempotent";
  const properties = Object.entries(options.properties ?? {}).map((pair) => pair.join("="));
  return [PYTHON, [join(import.meta.dirname, "producer-history.py"), ...workload, kind, ...properties]];
}

export const hasConfluentKafka = existsSync("/usr/lib/python3/dist-packages/confluent_kafka");
if (!hasConfluentKafka)
  reportSkipped(
    "what needs confluent-kafka: no /usr/lib/python3/dist-packages/confluent_kafka (apt-get install python3-confluent-kafka)",
  );

/**
 * A producer process (acks=all, idempotent by default) that writes 0, 1, 2, … to every
 * partition, and its delivery reports.
 */
export class ProducerHistory {
  readonly #child: ChildProcess;
  readonly #exited: Promise<number | null>;
  /** By partition, the numbers in the order in which they were acknowledged. */
  readonly acknowledged: number[][];
  /** By partition, the acknowledged offset of each number. Omits acknowledgements without an offset. */
  readonly offsets: Map<number, number>[];
  /** Failed deliveries and fatal producer errors. */
  readonly failures: string[] = [];
  #errors = "";
  #rest = "";

  constructor(options: ProducerOptions) {
    this.acknowledged = Array.from({ length: options.partitions }, () => []);
    this.offsets = Array.from({ length: options.partitions }, () => new Map());
    this.#child = spawn(...commandOf(options), { env: childEnvironment() });
    this.#child.stdout?.setEncoding("utf8").on("data", (text: string) => this.#read(text));
    this.#child.stderr?.setEncoding("utf8").on("data", (text: string) => (this.#errors += text));
    this.#exited = new Promise((resolve, reject) => {
      this.#child.on("error", reject);
      this.#child.on("close", resolve);
    });
  }

  /**
   * Waits for `count` more acknowledgements in every partition. Allows a minute, for session timeouts,
   * elections and ISR changes.
   */
  async waitForMore(count: number): Promise<void> {
    const goals = this.acknowledged.map(({ length }) => length + count);
    const reached = (): boolean => {
      if (this.#child.exitCode !== null || this.failures.length > 0)
        throw new Error(`the producer has failed: ${this.failures.slice(0, 3).join("; ")}\n${this.#errors}`);
      return goals.every((goal, partition) => (this.acknowledged[partition]?.length ?? 0) >= goal);
    };
    await eventually(`${count} more acknowledged records in every partition`, reached, 60_000).catch(
      (error: unknown) => {
        throw new Error(
          `${String(error)}: wanted ${goals.join()}, have ${this.acknowledged.map(({ length }) => length).join()}\n${this.#errors}`,
        );
      },
    );
  }

  /** Stops the producer once its in-flight records are acknowledged. */
  async finish(): Promise<void> {
    this.#child.stdin?.end();
    const code = await this.#exited;
    if (code !== 0) this.failures.push(`it ended with ${code}: ${this.#errors}`);
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#exited;
  }

  #read(text: string): void {
    const lines = (this.#rest + text).split("\n");
    this.#rest = lines.pop() ?? "";
    for (const line of lines) {
      const [said, partition, n, offset] = line.split(" ");
      if (said === "ack") {
        this.acknowledged[Number(partition)]?.push(Number(n));
        if (Number(offset) >= 0) this.offsets[Number(partition)]?.set(Number(n), Number(offset));
      } else this.failures.push(line);
    }
  }
}
