import type { IncomingMessage, Server } from "node:http";
import type { Socket } from "node:net";

/** Options for each of our HTTP servers. By default, Node.js checks its time limits only every 30 s. */
export const HEADER_LIMITS = { headersTimeout: 10_000, connectionsCheckingInterval: 1000 } as const;

const TIMED_OUT = "HTTP/1.1 408 Request Timeout\r\nConnection: close\r\n\r\n";

/** Node.js starts `headersTimeout` again at a request's first byte, which would double it for a client that waits. */
export function limitFirstHeaders(server: Server, opened: "connection" | "secureConnection" = "connection"): void {
  const waiting = new WeakSet<Socket>();
  const closeIfWaiting = (socket: Socket): void => {
    if (!waiting.has(socket)) return;
    if (socket.writable) socket.write(TIMED_OUT);
    socket.destroy();
  };
  server.on(opened, (socket: Socket) => {
    waiting.add(socket);
    // After a stall of the process, what has arrived meanwhile is read first.
    const timer = setTimeout(() => setImmediate(closeIfWaiting, socket), server.headersTimeout).unref();
    socket.once("close", () => clearTimeout(timer));
  });
  server.prependListener("request", ({ socket }: IncomingMessage) => waiting.delete(socket));
}
