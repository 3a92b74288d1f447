import { once } from "node:events";
import { rmSync } from "node:fs";
import { createServer } from "node:net";
import { printable } from "../../lib/printable.ts";

/** Answers container/bin/odradek-health on a Unix socket, which needs no port, no login and no second Node.js. */
export async function serveHealth(path: string, unready: () => Promise<string | undefined>): Promise<void> {
  rmSync(path, { force: true });
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on("error", () => undefined).resume();
    void unready().then((reason) => socket.end(reason === undefined ? "ready\n" : `not ready: ${printable(reason)}\n`));
  });
  await once(server.listen(path).unref(), "listening");
}
