import { errorCode, toError } from "../lib/error.ts";
import { Condition } from "./condition.ts";
import type { Host } from "./host.ts";
import type { Connection, Listener, ListenOptions } from "./net.ts";
import { sleep } from "./wait.ts";

/** Bind errors seen during boot, when a server starts before DNS or the network interfaces are up. */
const RETRIABLE_ERRORS: ReadonlySet<string | undefined> = new Set(["EADDRNOTAVAIL", "ENOTFOUND", "EAI_AGAIN"]);
const RETRY_MS = 1000;
const RETRIES = 60;

/** Like `Network.listen`, but retries for up to a minute while the host name or address is unavailable. */
export async function listenWithRetry(
  host: Pick<Host, "net" | "clock" | "timers" | "log">,
  options: ListenOptions,
  onConnection: (connection: Connection) => void,
): Promise<Listener> {
  const unavailable = new Condition(host, host.log);
  const fields = { host: options.host, port: options.port };
  for (let retries = 0; ; retries++) {
    try {
      const listener = await host.net.listen(options, onConnection);
      unavailable.end("Listen address is available", fields);
      return listener;
    } catch (error) {
      if (retries === RETRIES || !RETRIABLE_ERRORS.has(errorCode(error))) {
        unavailable.close();
        throw error;
      }
      unavailable.holds(() => ({
        message: "Listen address is not available; retrying for up to a minute",
        reason: toError(error).message,
        action: "Unless the network is still starting, configure an address that this machine has",
        fields,
      }));
    }
    await sleep(host.timers, RETRY_MS);
  }
}
