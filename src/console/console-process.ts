import type { Server } from "node:http";
import type { Socket } from "node:net";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { createAdaptorServer } from "@hono/node-server";
import { skipLookupsAtExit } from "../host/real/process/exit.ts";
import { realHost } from "../host/real/host.ts";
import { HEADER_LIMITS, limitFirstHeaders } from "../host/real/http/request-limits.ts";
import { OperationalError, relayed, toError } from "../lib/error.ts";
import type { ConsoleSettings, Controls, FromConsole, ToConsole } from "./messages.ts";
import { routes } from "./routes/index.ts";
import { createApp } from "./server/app.ts";
import { readAssets } from "./server/assets.ts";
import { openContext } from "./server/context.ts";
import { loadSecurity } from "./server/security.ts";

/** The console's process. It serves the connections that its parent accepts (listener.ts), and ends with it. */

const CLOSE_MS_MAX = 500;
const calls = new Map<number, { resolve(value: unknown): void; reject(error: Error): void }>();
let lastId = 0;
let served: ReturnType<typeof serve> | undefined;

/** Returns a function that calls a method of the parent's control. */
function remote<T>(control: keyof Controls, method: string): (...args: readonly unknown[]) => Promise<T> {
  return (...args) =>
    new Promise((resolve, reject) => {
      calls.set(++lastId, { resolve, reject });
      process.send?.(
        { id: lastId, control, method, args } satisfies FromConsole,
        undefined,
        undefined,
        () => undefined,
      );
    });
}

const parentsControls: Controls = {
  nodes: {
    list: remote("nodes", "list"),
    stop: remote("nodes", "stop"),
    kill: remote("nodes", "kill"),
    start: remote("nodes", "start"),
  },
  faults: {
    report: remote("faults", "report"),
    node: remote("faults", "node"),
    heal: remote("faults", "heal"),
    inject: remote("faults", "inject"),
    removeInjection: remote("faults", "removeInjection"),
    reset: remote("faults", "reset"),
    leaderOf: remote("faults", "leaderOf"),
    waitUntilHealthy: remote("faults", "waitUntilHealthy"),
    createTopic: remote("faults", "createTopic"),
    produce: remote("faults", "produce"),
    consume: remote("faults", "consume"),
    logs: remote("faults", "logs"),
  },
};

function serve(
  settings: ConsoleSettings,
  offered: readonly (keyof Controls)[],
): { accept(socket: Socket): void; close(): Promise<void> } {
  const host = realHost({ logLevel: "error" });
  const assets = readAssets(fileURLToPath(new URL("./console", import.meta.url)));
  const controls: Controls = Object.fromEntries(offered.map((name) => [name, parentsControls[name]]));
  const opened = loadSecurity(host, settings.credentials).then(
    (security) => {
      const context = openContext(host, { ...settings, ...security, ...controls });
      return { context, app: createApp(context, { ...settings, routes, assets }) };
    },
    (error: unknown) => {
      host.log.error("The console's credentials can no longer be used", { error: toError(error).message });
      process.exit(1);
    },
  );
  const server = createAdaptorServer({
    fetch: async (request, bindings) => (await opened).app.fetch(request, bindings),
    serverOptions: HEADER_LIMITS,
  }) as Server;
  limitFirstHeaders(server);
  // Node.js starts to enforce its header and request timeouts at this event.
  server.emit("listening");
  return { accept: (socket) => server.emit("connection", socket), close: async () => (await opened).context.close() };
}

skipLookupsAtExit();
process.on("message", (message: ToConsole, socket) => {
  if (message.kind === "start") served = serve(message.settings, message.controls);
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
