import { mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { eventually, freePort, ServerProcess, temporaryDirectory } from "../harness/processes.ts";

const SCRIPT = resolve(import.meta.dirname, "../../../bin/kafka-server-start.sh");

export interface OdradekBroker {
  readonly port: number;
  readonly bootstrap: string;
  readonly logDir: string;
  /** The output of the current process. */
  output(): string;
  /** The id of the current process. */
  readonly pid: () => number | undefined;
  /** Waits for the process to exit, and resolves like `stop`. */
  ended(): Promise<number | null>;
  start(): Promise<void>;
  /** Resolves with the exit code, or null if a signal killed the process. */
  stop(signal?: NodeJS.Signals): Promise<number | null>;
  /** Kills it and removes its data. */
  remove(): Promise<void>;
}

/** Starts our broker from dist/, as kafka-server-start.sh does. */
export async function startOdradekBroker(options: {
  readonly brokerId: number;
  readonly zookeeper: string;
  readonly settings?: Readonly<Record<string, string>>;
}): Promise<OdradekBroker> {
  const directory = temporaryDirectory();
  const port = await freePort();
  const logDir = join(directory.path, "logs");
  mkdirSync(logDir);
  const config = join(directory.path, "server.properties");
  const settings = {
    "broker.id": String(options.brokerId),
    listeners: `PLAINTEXT://127.0.0.1:${port}`,
    "log.dirs": logDir,
    "zookeeper.connect": options.zookeeper,
    ...options.settings,
  };
  writeFileSync(
    config,
    Object.entries(settings)
      .map(([key, value]) => `${key}=${value}\n`)
      .join(""),
  );
  let server: ServerProcess | undefined;
  const start = async (): Promise<void> => {
    const started = new ServerProcess(SCRIPT, [config]);
    server = started;
    await eventually(`broker ${options.brokerId} serves`, () => {
      if (!started.running) throw new Error(`broker ${options.brokerId} ended:\n${started.output}`);
      return started.output.includes("Broker started");
    });
  };
  await start();
  return {
    port,
    bootstrap: `127.0.0.1:${port}`,
    logDir,
    output: () => server?.output ?? "",
    pid: () => server?.child.pid,
    ended: async () => (await server?.ended()) ?? null,
    start,
    stop: async (signal = "SIGTERM") => (await server?.stop(signal)) ?? null,
    remove: async () => {
      await server?.stop("SIGKILL");
      directory.remove();
    },
  };
}
