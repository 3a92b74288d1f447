import type { Socket } from "node:net";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { createAdaptorServer } from "@hono/node-server";
import { realHost } from "../host/real/host.ts";
import { OperationalError, relayed, toError } from "../lib/error.ts";
import type { ConsoleSettings, FromConsole, ToConsole } from "./messages.ts";
import { routes } from "./routes/index.ts";
import { createApp } from "./server/app.ts";
import { readAssets } from "./server/assets.ts";
import { openContext } from "./server/context.ts";
import type { NodeControl } from "./server/node-control.ts";
import { loadSecurity } from "./server/security.ts";

/** The console's process. It serves the connections that its parent accepts (listener.ts), and ends with it. */

const CLOSE_MS_MAX = 500;
const calls = new Map<number, { resolve(value: unknown): void; reject(error: Error): void }>();
let lastId = 0;
let served: ReturnType<typeof serve> | undefined;

function call<T>(method: FromConsole["method"], node = 0): Promise<T> {
  return new Promise((resolve, reject) => {
    calls.set(++lastId, { resolve, reject });
    process.send?.({ id: lastId, method, node } satisfies FromConsole, undefined, undefined, () => undefined);
  });
}

const parentsNodes: NodeControl = {
  list: () => call("list"),
  stop: (node) => call("stop", node),
  kill: (node) => call("kill", node),
  start: (node) => call("start", node),
};

function serve(
  settings: ConsoleSettings,
  nodes: NodeControl | undefined,
): { accept(socket: Socket): void; close(): Promise<void> } {
  const host = realHost({ logLevel: "error" });
  const assets = readAssets(fileURLToPath(new URL("./console", import.meta.url)));
  const opened = loadSecurity(host, settings.credentials).then(
    (security) => {
      const context = openContext(host, { ...settings, ...security, nodes });
      return { context, app: createApp(context, { ...settings, routes, assets }) };
    },
    (error: unknown) => {
      host.log.error("The console's credentials can no longer be used", { error: toError(error).message });
      process.exit(1);
    },
  );
  const server = createAdaptorServer({
    fetch: async (request, bindings) => (await opened).app.fetch(request, bindings),
  });
  // Node.js starts to enforce its header and request timeouts at this event.
  server.emit("listening");
  return { accept: (socket) => server.emit("connection", socket), close: async () => (await opened).context.close() };
}

process.on("message", (message: ToConsole, socket) => {
  if (message.kind === "start") served = serve(message.settings, message.controlsNodes ? parentsNodes : undefined);
  else if (message.kind === "stop") stop();
  else if (message.kind === "connection") {
    if (socket !== undefined) served?.accept(socket as Socket);
  } else {
    const waiting = calls.get(message.id);
    calls.delete(message.id);
    if (message.kind === "result") waiting?.resolve(message.value);
    else waiting?.reject(new OperationalError(relayed(message.code), message.message));
  }
});

process.on("disconnect", stop);

function stop(): void {
  setTimeout(() => process.exit(0), CLOSE_MS_MAX);
  void served?.close().finally(() => process.exit(0));
}
