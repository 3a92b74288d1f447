import type { Endpoint } from "../kafka/client/kafka-client.ts";
import type { NodeControl } from "./server/node-control.ts";

/** Sent over the process's channel, because arguments and the environment would show the token to others. */
export interface ConsoleSettings {
  readonly bootstrap: readonly Endpoint[];
  readonly zookeeper: string | undefined;
  readonly readOnly: boolean;
  readonly allowedHosts: readonly string[];
  readonly token: string | undefined;
}

/** To the console's process. A `connection` comes with its socket. */
export type ToConsole =
  | { readonly kind: "start"; readonly settings: ConsoleSettings; readonly controlsNodes: boolean }
  | { readonly kind: "connection" }
  | { readonly kind: "stop" }
  | { readonly kind: "result"; readonly id: number; readonly value: unknown }
  | { readonly kind: "failure"; readonly id: number; readonly code: string; readonly message: string };

/** From the console's process: a call of a method of NodeControl. */
export interface FromConsole {
  readonly id: number;
  readonly method: keyof NodeControl;
  readonly node: number;
}
