/** The IPC messages between a supervisor and a node's process. */

export type NodeCommand =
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
  /** Why the node did not start. The process then exits. */
  | { readonly kind: "failed"; readonly message: string };
