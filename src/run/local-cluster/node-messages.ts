import type { FaultState } from "./faults/fault-state.ts";

/** The IPC messages between a supervisor and a node's process. */

/** The argument that gives a node hooks for faults. */
export const WITH_FAULTS = "--with-faults";

/** The argument with which a node runs its member in its broker's thread. */
export const ONE_THREAD = "--one-thread";

/** The variable that names the directory of a temporary cluster, whose files need no fsync. */
export const DISPOSABLE_DIRECTORY = "ODRADEK_DISPOSABLE_DIRECTORY";

export type NodeCommand =
  /** The first command. Until then a node only loads its code. A node without WITH_FAULTS ignores all faults. */
  | { readonly kind: "start"; readonly faults: FaultState | undefined }
  | { readonly kind: "set faults"; readonly state: FaultState }
  /** The supervisor is stopping the whole cluster in order, so the node must ignore a signal sent to all processes. */
  | { readonly kind: "await commands" }
  /** `handOver` asks for a controlled shutdown, which is pointless for the last broker. */
  | { readonly kind: "stop broker"; readonly handOver: boolean }
  /** The process ends then. */
  | { readonly kind: "stop member" };

export type NodeReport =
  /** Its broker is registered and serves. */
  | { readonly kind: "serving" }
  | { readonly kind: "broker stopped" }
  | { readonly kind: "faults set" }
  /** Why the node did not start. The process then exits. */
  | { readonly kind: "failed"; readonly message: string };
