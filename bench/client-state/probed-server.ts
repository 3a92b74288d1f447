import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../src/lib/assert.ts";
import { JAVA, jvm } from "../../test/support/apache/jvm.ts";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { eventually, run, ServerProcess } from "../../test/support/harness/processes.ts";
import { memoryMb } from "../processes.ts";
import { properties, type Settings } from "../settings.ts";

export const WAIT_MS_MAX = 120_000;

export interface Probe {
  readonly clockMs: number;
  readonly cpuMs: number;
  readonly heapUsed: number;
  readonly arrayBuffers: number;
}

export type Engine = { readonly memory: string } | { readonly apacheClassPath: string };

const APACHE_CLASSES = { kafka: "kafka.Kafka", zookeeper: "org.apache.zookeeper.server.ZooKeeperServerMain" } as const;
const READY = /Broker started|Serving clients|KafkaServer id=\d+\] started|binding to port/;

/** A server's process whose heap can be measured: ours with bench/loop-probe.ts, and Apache's with jcmd. */
export class ProbedServer {
  readonly #role: keyof typeof APACHE_CLASSES;
  readonly #file: string;
  readonly #engine: Engine;
  #process: ServerProcess | undefined;
  #onProbe: (probe: Probe) => void = () => undefined;

  constructor(role: keyof typeof APACHE_CLASSES, directory: string, engine: Engine, settings: Settings) {
    this.#role = role;
    this.#file = join(directory, `${role}.properties`);
    this.#engine = engine;
    writeFileSync(this.#file, properties(settings));
  }

  get output(): string {
    return this.#process?.output ?? "";
  }

  get rssMib(): number {
    return memoryMb(this.#pid).rss;
  }

  get #pid(): number {
    return must(this.#process?.child.pid, "a running server");
  }

  async start(): Promise<void> {
    const engine = this.#engine;
    this.#process = "memory" in engine ? this.#startOurs(engine.memory) : this.#startApache(engine.apacheClassPath);
    await eventually(`${this.#role} is ready`, () => READY.test(this.output), WAIT_MS_MAX);
  }

  /** The heap in use after a full collection. */
  async liveBytes(): Promise<number> {
    if ("memory" in this.#engine) return (await this.probe()).heapUsed;
    const { stdout } = await run("jcmd", [String(this.#pid), "GC.class_histogram"]);
    return Number(must(/^Total +\d+ +(\d+)/m.exec(stdout)?.[1], "the total of jcmd's histogram"));
  }

  /** Our server's longest hold since the last call, and its heap now. */
  probe(): Promise<Probe> {
    const server = must(this.#process, "a running server");
    return new Promise((resolve, reject) => {
      this.#onProbe = resolve;
      void server.ended().then(() => reject(new Error(`${this.#role} has ended`)));
      server.child.kill("SIGUSR2");
    });
  }

  async kill(): Promise<void> {
    await this.#process?.stop("SIGKILL");
  }

  #startOurs(memory: string): ServerProcess {
    const NODE_OPTIONS = `--expose-gc --import ${new URL("../loop-probe.js", import.meta.url).href}`;
    const onLine = (line: string): void => {
      if (line.startsWith("loop-probe ")) this.#onProbe(JSON.parse(line.slice("loop-probe ".length)) as Probe);
    };
    const script = join(packageRoot, "bin", `${this.#role}-server-start.sh`);
    return new ServerProcess(script, [this.#file], { env: { NODE_OPTIONS, ODRADEK_MEMORY: memory }, onLine });
  }

  #startApache(classPath: string): ServerProcess {
    // By default, a full collection leaves some garbage in place, which the histogram would count.
    const options = ["-Xmx1g", "-XX:MarkSweepDeadRatio=0"];
    return new ServerProcess(JAVA, [...jvm(classPath, APACHE_CLASSES[this.#role], options), this.#file]);
  }
}
