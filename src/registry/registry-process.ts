import type { Socket } from "node:net";
import process from "node:process";
import { skipLookupsAtExit } from "../host/real/process/exit.ts";
import { realHost } from "../host/real/host.ts";
import { logStyleOf } from "../host/real/log-settings.ts";
import { boundedThread } from "../host/real/threads.ts";
import { errorCode, errorText, toError } from "../lib/error.ts";
import { SchemaWorker } from "../schemas/worker.ts";
import type { FromRegistry, ToRegistry } from "./messages.ts";
import { openServer, type RegistryServer } from "./server/server.ts";

/** The registry's process. It serves the connections that its parent accepts (listener.ts), and ends with it. */

let opening: Promise<RegistryServer | undefined> | undefined;

function tell(message: FromRegistry, then?: () => void): void {
  process.send?.(message, undefined, undefined, () => then?.());
}

skipLookupsAtExit();
process.on("message", (message: ToRegistry, handle) => {
  if (message.kind === "start") {
    const host = realHost({
      logLevel: message.settings.logLevel,
      logStyle: logStyleOf(message.settings.environment, 2),
    });
    opening = openServer(host, message.settings, new SchemaWorker(boundedThread)).then(
      (server) => {
        tell({ kind: "ready" });
        return server;
      },
      (error: unknown) => {
        const code = errorCode(error) ?? "ERR_REGISTRY";
        tell({ kind: "failed", code, message: errorText(toError(error)).toString() }, () => process.exit(1));
        return undefined;
      },
    );
  } else if (message.kind === "connection") {
    const socket = (handle as Socket | undefined)?.on("error", () => undefined);
    void opening?.then((server) => socket && server?.accept(socket));
  } else process.exit(0);
});

// All state is in the topic, so there is nothing to finish.
process.on("disconnect", () => process.exit(0));
