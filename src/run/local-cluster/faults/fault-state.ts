/** What the test kit tells a node to do wrong. A node gets it only from the process that started it. */
export interface FaultState {
  readonly node: number;
  readonly host: HostFaults;
  readonly isIsolated: boolean;
  readonly injections: readonly InjectionRule[];
  /** Other clients' requests that could create a topic wait, so that they neither do so nor find one missing. */
  readonly isResetting: boolean;
  /**
   * The highest leader epoch of each topic that a reset has deleted. A new topic of that name starts there, because
   * librdkafka ignores a leader whose epoch is lower than one that it has seen, even if the topic has a new id.
   */
  readonly leaderEpochs: readonly (readonly [topic: string, epoch: number])[];
  /** The client id of the kit's own requests, which no injection matches. */
  readonly kitClientId: string;
  /** The node's files will not be read again, so it need not stop cleanly if the test's process dies. */
  readonly isDisposable: boolean;
}

export interface HostFaults {
  readonly isPaused: boolean;
  /** The ports of other nodes that this node cannot reach. */
  readonly cutPorts: readonly number[];
}

export interface InjectionRule {
  readonly apiKey: number;
  readonly topic: string | undefined;
  readonly errorCode: number | undefined;
  readonly disconnect: boolean;
  readonly delayMs: number;
  /** Undefined for no limit. */
  readonly times: number | undefined;
  /** The file that counts the rule's hits (tally.ts). Its path identifies the rule. */
  readonly tally: string;
}

export const NO_HOST_FAULTS: HostFaults = { isPaused: false, cutPorts: [] };
