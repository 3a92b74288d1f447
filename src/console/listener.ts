import { ServedPort, type ServedPortOptions } from "../host/real/sockets/served-port.ts";
import { errorCode, toError } from "../lib/error.ts";
import type { ConsoleSettings, Controls, FromConsole, ToConsole } from "./messages.ts";

export interface ListenerOptions extends Pick<ServedPortOptions, "address" | "ports" | "warn"> {
  readonly settings: ConsoleSettings;
  readonly controls: Controls;
}

type Methods = Readonly<Record<string, (...args: readonly unknown[]) => Promise<unknown>>>;

/** Holds the console's port. The console's process starts at the first connection. Rejects if no port is free. */
export function listenForConsole({ settings, controls, ...where }: ListenerOptions): Promise<ServedPort> {
  return ServedPort.open({
    ...where,
    name: "console",
    entry: new URL("./console-process.js", import.meta.url),
    onSpawn: (child, send: (message: ToConsole) => void) => {
      child.on("message", ({ id, control, method, args }: FromConsole) => {
        (controls[control] as Methods | undefined)?.[method]?.(...args).then(
          (value) => send({ kind: "result", id, value }),
          (error: unknown) =>
            send({ kind: "failure", id, code: errorCode(error) ?? "ERR_NODE", message: toError(error).message }),
        );
      });
      const offered = (["nodes", "faults"] as const).filter((control) => controls[control] !== undefined);
      send({ kind: "start", settings, controls: offered });
    },
  });
}
