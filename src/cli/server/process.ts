import process from "node:process";
import { skipLookupsAtExit } from "../../host/real/process/exit.ts";
import { Startup } from "../../run/node/startup.ts";
import { checkSystem } from "../../run/local-cluster/system.ts";
import { PRIORITY } from "../../host/log-text.ts";
import { realHost, type RealHost } from "../../host/real/host.ts";
import { isJournal, logLevelOf, logStyleOf } from "../../host/real/log-settings.ts";
import { errorText, toError, UsageError } from "../../lib/error.ts";
import { monitoringWarnings } from "../../lib/java/java-monitoring.ts";
import { heapOptionAdvice, keyStoreOptionWarning } from "../../lib/java/java-options.ts";
import { printable, type Printable } from "../../lib/text/printable.ts";
import { permissionAdvice } from "../container/permission-advice.ts";
import { failureExitCode } from "./exit-code.ts";
import { tellLauncher } from "./launcher.ts";

/** After this long, a start script with -daemon takes its server to be loading its data, or waiting for ZooKeeper. */
const LAUNCH_MS_MAX = 5000;

/** A server's arguments, without the two that `run-class -mark` adds to identify it in the process list. */
export function serverArguments(argv: readonly string[]): readonly string[] {
  return argv[2] === "--no-java" ? argv.slice(4) : argv.slice(2);
}

/** A server's host, which logs as the environment and the standard output suggest. */
export function serverHost(): RealHost {
  try {
    return realHost({
      logLevel: logLevelOf(process.env),
      logStyle: logStyleOf(process.env, 1),
      foldsLogLines: true,
      exitCodeOf: (reason) => failureExitCode(reason, process.env),
    });
  } catch (error) {
    return fail(error);
  }
}

/** Prints to the standard error, with a priority if that is the journal. */
export function tell(level: keyof typeof PRIORITY, text: Printable): void {
  const lines = printable(text);
  console.error(isJournal(process.env, 2) ? lines.replace(/^/gm, `<${PRIORITY[level]}>`) : lines);
}

export interface Running {
  stop(): Promise<void>;
}

/**
 * Runs a server until SIGTERM, SIGINT or SIGHUP: then stops it and exits with 0, or by SIGHUP. A failure to start is one
 * line (a stack trace only for an unexpected error) and exit code 1. `askedAgain` aborts at a second signal.
 */
export async function runServer(
  start: (signal: AbortSignal, askedAgain: AbortSignal) => Promise<Running>,
): Promise<void> {
  skipLookupsAtExit();
  // A server's files hold records and credentials, so other users may not read or list them, whatever the caller's umask.
  // They may pass through a directory, since a server also creates the parents of its own, and may change its user later.
  process.umask(process.umask(0o077) | 0o006);
  let stopping = false;
  const askedAgain = new AbortController();
  const stop = (signal: NodeJS.Signals): void => {
    if (stopping) return askedAgain.abort();
    stopping = true;
    startup
      .abort()
      .then((running) => running?.stop())
      .then(
        () => end(signal),
        (error: unknown) => fail(error),
      );
  };
  process.on("SIGTERM", stop);
  process.on("SIGINT", stop);
  // Node resets the SIGHUP disposition that nohup set, so bin/run-class passes it in the environment.
  process.on("SIGHUP", process.env["ODRADEK_NOHUP"] === "yes" ? () => undefined : stop);
  const startup = new Startup(async (signal) => {
    checkSystem();
    return start(signal, askedAgain.signal);
  });
  const reportRunning = (): void => tellLauncher("running");
  setTimeout(reportRunning, LAUNCH_MS_MAX).unref();
  await startup.server.then(reportRunning, (error: unknown) => stopping || fail(error));
}

function end(signal: NodeJS.Signals): never {
  if (signal === "SIGHUP") {
    // On exit Node aborts if it cannot restore a closed terminal; dying of the signal avoids that.
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  }
  process.exit(0);
}

export function fail(thrown: unknown): never {
  const texts = [errorText(toError(thrown)), permissionAdvice(toError(thrown))].filter((text) => text !== undefined);
  for (const text of texts) tell("error", text);
  tellLauncher(texts.map(printable).join("\n"));
  process.exit(failureExitCode(thrown, process.env));
}

export function usage(line: string): UsageError {
  return new UsageError(`USAGE: ${line}`);
}

const JAVA_SETTINGS = [
  "KAFKA_HEAP_OPTS",
  "KAFKA_JVM_PERFORMANCE_OPTS",
  "KAFKA_OPTS",
  "KAFKA_LOG4J_OPTS",
  "SERVER_JVMFLAGS",
];

/** Warns of JVM variables left in units and scripts, except those in `read`, which were used, and those that name a file. */
export function warnOfJavaSettings(read: ReadonlySet<string>, server: "broker" | "member"): void {
  for (const warning of monitoringWarnings(process.env, server)) tell("warn", warning);
  const keyStoreSetting = server === "broker" ? "ssl.keystore.location" : "ssl.keyStore.location";
  const warning = keyStoreOptionWarning(process.env, keyStoreSetting);
  if (warning !== undefined) tell("warn", warning);
  for (const name of JAVA_SETTINGS)
    if (process.env[name] !== undefined && !read.has(name) && !/(?<!\S)@|VMOptionsFile/.test(process.env[name]))
      tell("warn", `${name} is set and has no effect: there is no JVM here`);
  const advice = heapOptionAdvice(process.env);
  if (advice !== undefined) tell("warn", advice);
}
