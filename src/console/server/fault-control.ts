export const NODE_FAULTS = ["kill", "stop", "start", "pause", "resume", "isolate"] as const;
export type NodeFault = (typeof NODE_FAULTS)[number];

/** The options of the test kit's `inject`, which validates them. */
export interface InjectionRequest {
  readonly api: string;
  readonly error?: string | number;
  readonly disconnect?: boolean;
  readonly delayMs?: number;
  readonly topic?: string;
  readonly times?: number;
}

export interface InjectionReport extends InjectionRequest {
  readonly id: number;
  /** How many requests it has hit. */
  readonly count: number;
}

export interface FaultReport {
  readonly nodes: readonly { readonly id: number; readonly state: "running" | "down" | "paused" | "isolated" }[];
  readonly injections: readonly InjectionReport[];
}

/** The test kit's calls, for a cluster of `odradek up --faults`. Each resolves when the kit's call does. */
export interface FaultControl {
  report(): Promise<FaultReport>;
  node(action: NodeFault, node: number): Promise<void>;
  heal(): Promise<void>;
  inject(request: InjectionRequest): Promise<InjectionReport>;
  /** Resolves with the final count. */
  removeInjection(id: number): Promise<InjectionReport>;
  reset(): Promise<void>;
  leaderOf(topic: string, partition: number): Promise<number>;
  waitUntilHealthy(timeoutMs: number): Promise<void>;
}
