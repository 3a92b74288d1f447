import process from "node:process";
import { checkSystem } from "../cluster/system.ts";
import { errorCode, OperationalError, plainMessage, toError } from "../lib/error.ts";

/** Exit codes of Kafka's own scripts: 1 for whatever kept a server from starting or running. */
const EXIT_CODE_FAILED = 1;

/** Arguments of a server, without the two of `run-class -mark`, which are for others to see in the process list. */
export function serverArguments(argv: readonly string[]): readonly string[] {
  return argv[2] === "--no-java" ? argv.slice(4) : argv.slice(2);
}

export interface Running {
  stop(): Promise<void>;
}

/**
 * Runs a server until SIGTERM, SIGINT or SIGHUP: then stops it and exits with 0, or by SIGHUP. A failure to start is one
 * plain line (a stack only where the error is none that we foresaw) and exit code 1.
 */
export async function runServer(start: () => Promise<Running>): Promise<void> {
  let stopping = false;
  let running: Running | undefined;
  const stop = (signal: NodeJS.Signals): void => {
    if (stopping) return;
    stopping = true;
    if (running === undefined) end(signal);
    running.stop().then(
      () => end(signal),
      (error: unknown) => fail(error),
    );
  };
  process.on("SIGTERM", stop);
  process.on("SIGINT", stop);
  // Node itself forgets that nohup has a signal ignored: bin/run-class tells.
  process.on("SIGHUP", process.env["ODRADEK_NOHUP"] === "yes" ? () => undefined : stop);
  try {
    checkSystem();
    running = await start();
  } catch (error) {
    fail(error);
  }
}

function end(signal: NodeJS.Signals): never {
  if (signal === "SIGHUP") {
    // Its terminal has closed, and Node aborts at an exit where it can't set that back: the signal itself ends it without.
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  }
  process.exit(0);
}

export function fail(thrown: unknown): never {
  const error = toError(thrown);
  console.error(errorCode(error) === undefined ? (error.stack ?? error.message) : plainMessage(error));
  process.exit(EXIT_CODE_FAILED);
}

export function usage(line: string): OperationalError {
  return new OperationalError("ERR_USAGE", `USAGE: ${line}`);
}

const JAVA_SETTINGS = [
  "KAFKA_HEAP_OPTS",
  "KAFKA_JVM_PERFORMANCE_OPTS",
  "KAFKA_OPTS",
  "KAFKA_LOG4J_OPTS",
  "JMX_PORT",
  "SERVER_JVMFLAGS",
];

/** Settings of a JVM that units and scripts may carry over: harmless, but said. `read`: variables of which something was taken. */
export function warnOfJavaSettings(read: ReadonlySet<string> = new Set()): void {
  for (const name of JAVA_SETTINGS)
    if (process.env[name] !== undefined && !read.has(name))
      console.error(`${name} is set and has no effect: there is no JVM here`);
}
