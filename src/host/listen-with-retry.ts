import { errorCode } from "../lib/error.ts";
import type { Host } from "./host.ts";
import type { Connection, Listener, ListenOptions } from "./net.ts";

/** Bind errors seen during boot, when a server starts before DNS or the network interfaces are up. */
const RETRIABLE_ERRORS: ReadonlySet<string | undefined> = new Set(["EADDRNOTAVAIL", "ENOTFOUND", "EAI_AGAIN"]);
const RETRY_MS = 1000;
const RETRIES = 60;

/** Like `Network.listen`, but retries for up to a minute while the host name or address is unavailable. */
export async function listenWithRetry(
  host: Pick<Host, "net" | "timers" | "log">,
  options: ListenOptions,
  onConnection: (connection: Connection) => void,
): Promise<Listener> {
  for (let retries = 0; ; retries++) {
    try {
      return await host.net.listen(options, onConnection);
    } catch (error) {
      if (retries === RETRIES || !RETRIABLE_ERRORS.has(errorCode(error))) throw error;
      if (retries === 0)
        host.log.warn("Listen address is not available; retrying for up to a minute", {
          host: options.host,
          port: options.port,
          error,
        });
    }
    await new Promise<void>((resolve) => {
      host.timers.after(RETRY_MS, resolve);
    });
  }
}
