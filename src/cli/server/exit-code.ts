import { errorCode } from "../../lib/error.ts";

/** As in Kafka's scripts, for any failure to start or run. */
const FAILED = 1;
/** EX_CONFIG of sysexits.h, which the units in systemd/ list in RestartPreventExitStatus. */
const MISCONFIGURED = 78;

/** Errors that last until someone edits a file. A port or a broker id that is in use may become free. */
const CONFIGURATION_ERRORS: ReadonlySet<string | undefined> = new Set([
  "ERR_USAGE",
  "ERR_CONFIG",
  "ERR_CONFIG_FILE",
  "ERR_PROPERTIES",
  "ERR_FILE",
  "ERR_JAAS",
  "ERR_META_PROPERTIES",
  "ERR_BROKER_ID",
  "ERR_BROKER_REPLACED",
  "ZK_REPLACED",
]);

/** The exit code of a server that failed with `error`. */
export function failureExitCode(error: unknown, env: NodeJS.ProcessEnv): number {
  const isDetailed = env["ODRADEK_DETAILED_EXIT_CODES"] === "yes";
  return isDetailed && CONFIGURATION_ERRORS.has(errorCode(error)) ? MISCONFIGURED : FAILED;
}
