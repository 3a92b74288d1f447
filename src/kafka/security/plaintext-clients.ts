import type { Host } from "../../host/host.ts";
import type { Connection } from "../../host/net.ts";

/** `odradek deploy` looks for this in the journal. */
export const PLAINTEXT_CLIENT_MESSAGE = "A client has connected in plaintext";

const WINDOW_MS = 60_000;
const LINES_PER_WINDOW_MAX = 1000;
const CLIENT_ID_CHARS_MAX = 200;

export type ClientObserver = (connection: Pick<Connection, "remoteHost" | "remotePort">, clientId: string) => void;

/** Names the clients of a plaintext listener once the brokers have moved to TLS, so that they can be moved too. */
export function plaintextClientLog({ clock, log }: Pick<Host, "clock" | "log">): ClientObserver {
  let [windowEndsMs, lines] = [0, 0];
  return ({ remoteHost: from, remotePort: port }, clientId) => {
    const nowMs = clock.monotonicMs();
    if (nowMs >= windowEndsMs) [windowEndsMs, lines] = [nowMs + WINDOW_MS, 0];
    if (++lines <= LINES_PER_WINDOW_MAX)
      log.info(PLAINTEXT_CLIENT_MESSAGE, { from, port, clientId: clientId.slice(0, CLIENT_ID_CHARS_MAX) });
  };
}
