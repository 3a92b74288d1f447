import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../src/lib/assert.ts";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { eventually, ServerProcess } from "../../test/support/harness/processes.ts";
import { memoryMb } from "../processes.ts";
import { properties, type Settings } from "../settings.ts";

export interface Probe {
  readonly clockMs: number;
  readonly cpuMs: number;
  readonly heapUsed: number;
}

/** A server's process with bench/loop-probe.ts. */
export class ProbedServer {
  readonly #script: string;
  readonly #file: string;
  readonly #memory: string;
  #process: ServerProcess | undefined;
  #onProbe: (probe: Probe) => void = () => undefined;

  constructor(role: "kafka" | "zookeeper", directory: string, memory: string, settings: Settings) {
    this.#script = join(packageRoot, "bin", `${role}-server-start.sh`);
    this.#file = join(directory, `${role}.properties`);
    this.#memory = memory;
    writeFileSync(this.#file, properties(settings));
  }

  get output(): string {
    return this.#process?.output ?? "";
  }

  get rssMib(): number {
    return memoryMb(must(this.#process?.child.pid, "a running server")).rss;
  }

  async start(): Promise<void> {
    const NODE_OPTIONS = `--expose-gc --import ${new URL("../loop-probe.js", import.meta.url).href}`;
    const onLine = (line: string): void => {
      if (line.startsWith("loop-probe ")) this.#onProbe(JSON.parse(line.slice("loop-probe ".length)) as Probe);
    };
    this.#process = new ServerProcess(this.#script, [this.#file], {
      env: { NODE_OPTIONS, ODRADEK_MEMORY: this.#memory },
      onLine,
    });
    await eventually(`${this.#script} is ready`, () => /Broker started|Serving clients/.test(this.output), 120_000);
  }

  /** The longest hold since the last call, and the heap now. */
  probe(): Promise<Probe> {
    const server = must(this.#process, "a running server");
    return new Promise((resolve, reject) => {
      this.#onProbe = resolve;
      void server.ended().then(() => reject(new Error(`${this.#script} has ended`)));
      server.child.kill("SIGUSR2");
    });
  }

  async kill(): Promise<void> {
    await this.#process?.stop("SIGKILL");
  }
}
