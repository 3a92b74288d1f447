import { resolve } from "node:path";
import { randomInt } from "node:crypto";
import { createServer } from "node:net";
import { BrokersView } from "../commands/brokers-view.ts";
import { packageRoot } from "../harness/package-root.ts";
import { temporaryDirectory, run, ServerProcess, type Finished } from "../harness/processes.ts";

export const ODRADEK = resolve(packageRoot, "bin/odradek");

/** What `odradek up --json` prints. */
export interface Ready {
  readonly readyMs: number;
  readonly kafka: readonly string[];
  readonly zookeeper: readonly string[];
  readonly console: string | null;
  readonly consoleTokenFile?: string;
  readonly registry: string | null;
  readonly clientFiles?: Readonly<Record<"java" | "javaApplication" | "librdkafka" | "kafkajs" | "ca", string>>;
  readonly pids: { readonly up: number; readonly nodes: Readonly<Record<string, number>> };
}

/** A directory and fifteen free ports for a three-node `odradek up` cluster. */
export interface Place {
  readonly directory: string;
  readonly flags: readonly string[];
  readonly kafkaPort: number;
  /** Not included in the flags, because metrics are optional. */
  readonly metricsPort: number;
  /** Call it after a clean stop: nodes whose supervisor was killed keep writing for a moment. */
  remove(): void;
}

export async function freePlace(): Promise<Place> {
  const directory = temporaryDirectory();
  for (;;) {
    const first = randomInt(10_000, 32_000);
    const ports = Array.from({ length: 15 }, (_, at) => first + at);
    if (!(await Promise.all(ports.map(isFree))).every(Boolean)) continue;
    const flags = [
      "--dir",
      directory.path,
      "--kafka-port",
      String(first),
      "--zookeeper-port",
      String(first + 3),
      "--quorum-port",
      String(first + 6),
      "--election-port",
      String(first + 9),
    ];
    return {
      directory: directory.path,
      flags,
      kafkaPort: first,
      metricsPort: first + 12,
      remove: () => directory.remove(),
    };
  }
}

/** Whether the port is free on all addresses of this machine. */
export async function isFree(port: number): Promise<boolean> {
  const server = createServer();
  const free = await new Promise<boolean>((done) => {
    server.on("error", () => done(false));
    server.listen(port, () => done(true));
  });
  if (free) await new Promise((done) => server.close(done));
  return free;
}

/** Runs `odradek` and waits for it to exit. */
export function odradek(args: readonly string[]): Promise<Finished> {
  return run(ODRADEK, args, { timeoutMs: 60_000 });
}

export interface Running {
  readonly process: ServerProcess;
  readonly ready: Ready;
}

/**
 * Starts `odradek up --json` and waits until the cluster is ready. `through` is an optional wrapper
 * command.
 */
export function up(place: Place, through: readonly string[] = []): Promise<Running> {
  return untilReady([...through, ODRADEK, "up", "--json", ...place.flags]);
}

async function untilReady([command = "", ...args]: readonly string[]): Promise<Running> {
  let process: ServerProcess | undefined;
  const ready = await new Promise<Ready>((done, reject) => {
    const started = new ServerProcess(command, args, {
      cwd: packageRoot,
      // The lines of stderr come too, where a log line is also JSON.
      onLine: (line) => line.startsWith("{") && !line.startsWith('{"level":') && done(JSON.parse(line) as Ready),
    });
    process = started;
    started.child.once("exit", () => reject(new Error(`${command} ended: ${started.output}`)));
  });
  if (process === undefined) throw new Error(`${command} was not started`);
  return { process, ready };
}

/** The brokers of a cluster started by `npm start`. */
export class StartedCluster extends BrokersView {
  readonly #place: Place;
  readonly #running: Running;

  private constructor(place: Place, running: Running) {
    super(
      running.ready.kafka.map((bootstrap, at) => ({
        id: at + 1,
        port: place.kafkaPort + at,
        bootstrap,
        running: true,
      })),
    );
    this.#place = place;
    this.#running = running;
  }

  static async start(): Promise<StartedCluster> {
    const place = await freePlace();
    return new StartedCluster(place, await untilReady(["npm", "start", "--silent", "--", "--json", ...place.flags]));
  }

  async close(): Promise<void> {
    const { up: supervisor, nodes } = this.#running.ready.pids;
    // Kill the supervisor first, or it would restart the nodes. npm exits with it.
    for (const pid of [supervisor, ...Object.values(nodes)]) if (isAlive(pid)) process.kill(pid, "SIGKILL");
    await this.#running.process.ended();
    this.#place.remove();
  }
}

export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
