import process from "node:process";
import { logStyleOf } from "../../host/real/log-settings.ts";
import { errorTolerantDestination, realLogger } from "../../host/real/log.ts";
import { diagnoseOnSignal } from "../../run/local-cluster/signal-diagnosis.ts";

const STDERR = 2;

/** Lets a command that runs until it is stopped respond to signals as a server does. */
export function diagnoseService(): void {
  const style = logStyleOf({ JOURNAL_STREAM: process.env["JOURNAL_STREAM"] }, STDERR);
  diagnoseOnSignal(realLogger({ level: "info", style, destination: errorTolerantDestination(STDERR) }));
}
