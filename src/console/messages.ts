import type { ClusterHome } from "../kafka/identity/expected-cluster.ts";
import type { Address } from "../lib/network/address.ts";
import type { Environment } from "../lib/java/java-options.ts";
import type { RegistryAddress } from "../schemas/client.ts";
import type { FaultControl } from "./server/fault-control.ts";
import type { NodeControl } from "./server/node-control.ts";

/** How the console secures its connections to the cluster. */
export interface SecuritySettings {
  /** Client properties, with their variables resolved. */
  readonly properties: readonly (readonly [key: string, value: string])[];
  /** The command's environment, whose JVM options may name stores and logins. */
  readonly environment: Environment;
}

/** Sent over the process's channel, because arguments and the environment would show its secrets to others. */
export interface ConsoleSettings {
  readonly bootstrap: readonly Address[];
  readonly zookeeper: string | undefined;
  /** Set if the addresses come from a directory or a profile. Any other cluster is then refused. */
  readonly home?: ClusterHome | undefined;
  readonly credentials: SecuritySettings | undefined;
  readonly registry?: RegistryAddress | undefined;
  readonly readOnly: boolean;
  readonly allowedHosts: readonly string[];
  readonly basePath: string;
  readonly token: string | undefined;
}

/** What the console's parent does for it. Only `odradek up` has nodes, and faults only with --faults. */
export interface Controls {
  readonly nodes?: NodeControl | undefined;
  readonly faults?: FaultControl | undefined;
}

/** To the console's process. A `connection` comes with its socket. */
export type ToConsole =
  | { readonly kind: "start"; readonly settings: ConsoleSettings; readonly controls: readonly (keyof Controls)[] }
  | { readonly kind: "connection" }
  | { readonly kind: "stop" }
  | { readonly kind: "result"; readonly id: number; readonly value: unknown }
  | { readonly kind: "failure"; readonly id: number; readonly code: string; readonly message: string };

/** From the console's process: a call of a method of one of the controls. */
export interface FromConsole {
  readonly id: number;
  readonly control: keyof Controls;
  readonly method: string;
  readonly args: readonly unknown[];
}
