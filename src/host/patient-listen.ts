import { errorCode } from "../lib/error.ts";
import type { Host } from "./host.ts";
import type { Connection, Listener, ListenOptions } from "./net.ts";

/** What a machine says that is still starting: its name service or its addresses come later than its servers. */
const NOT_THERE_YET: ReadonlySet<string | undefined> = new Set(["EADDRNOTAVAIL", "ENOTFOUND", "EAI_AGAIN"]);
const RETRY_MS = 1000;
const RETRIES = 60;

/** As `Network.listen`, but a name or an address that is not there yet is waited for, a minute at most. */
export async function listenPatiently(
  host: Pick<Host, "net" | "timers" | "log">,
  options: ListenOptions,
  onConnection: (connection: Connection) => void,
): Promise<Listener> {
  for (let retries = 0; ; retries++) {
    try {
      return await host.net.listen(options, onConnection);
    } catch (error) {
      if (retries === RETRIES || !NOT_THERE_YET.has(errorCode(error))) throw error;
      if (retries === 0)
        host.log.warn("an address to listen on is not there yet; trying again for a minute", {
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
