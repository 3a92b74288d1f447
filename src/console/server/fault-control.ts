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

export interface TopicRequest {
  readonly name: string;
  readonly partitions?: number;
  readonly replicationFactor?: number;
  readonly config?: Readonly<Record<string, string | number | boolean>>;
}

/** A record whose key, value and header values are in base64. */
export interface EncodedRecord {
  readonly key: string | null;
  readonly value: string | null;
  readonly headers: Readonly<Record<string, string | null>>;
  readonly partition?: number;
  readonly timestamp?: number;
}

export interface Position {
  readonly partition: number;
  readonly offset: number;
}

export interface ConsumeRequest {
  readonly count?: number;
  readonly partition?: number;
  readonly readUncommitted?: boolean;
  readonly timeoutMs: number;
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
  createTopic(topic: TopicRequest): Promise<void>;
  produce(topic: string, records: readonly EncodedRecord[]): Promise<Position[]>;
  consume(topic: string, options: ConsumeRequest): Promise<(EncodedRecord & Position)[]>;
  /** Null stands for all nodes. */
  logs(node: number | null): Promise<string>;
}
