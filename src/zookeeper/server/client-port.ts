import type { Condition } from "../../host/condition.ts";
import type { LogFields, Logger } from "../../host/log.ts";
import { BUILD } from "../../lib/build.ts";

export const NO_CLIENT_PORT = "its config file sets no clientPort";

/** Logs that the member serves, unless it has no client port, which Apache ZooKeeper also allows. */
export function announceServing(log: Logger, noPort: Condition, port: number | undefined, fields: LogFields): void {
  if (port !== undefined) return log.info("Serving clients", { port, ...fields, build: BUILD.build });
  noPort.holds(() => ({
    message: "Not serving clients: no client port is open",
    reason: NO_CLIENT_PORT,
    action: "Add clientPort=2181 to the config file and restart the member",
    fields,
  }));
}
