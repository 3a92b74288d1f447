import type { StopOptions } from "../../kafka/broker/broker.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { Startup } from "./startup.ts";

type Member = { close(): Promise<void> } | undefined;
type Broker = { stop(options: StopOptions): Promise<void> } | undefined;

/**
 * How each server starts, or undefined for one that the node lacks. They are parameters so that a program contains only
 * the servers that run in its own thread.
 */
export interface NodeServers<M extends Member, B extends Broker> {
  member(): Promise<M>;
  /** `signal` may have been aborted already. */
  broker(member: M, signal: AbortSignal): Promise<B>;
}

export interface RunningNode<M, B> {
  readonly member: Promise<M>;
  /** Rejects if either server fails to start. The member then runs until `stop`. */
  readonly broker: Promise<B>;
  /** Interrupts a start. The member stays, because the cluster's other brokers need it in order to leave. */
  stopBroker(handOver: boolean, hurry?: AbortSignal): Promise<void>;
  stop(handOver: boolean, hurry?: AbortSignal): Promise<void>;
}

/**
 * Starts a node's member and then its broker, and stops them in the reverse order. Only the first request to stop a
 * server counts. `abortMsMax` is as for `Startup`.
 */
export function runNode<M extends Member, B extends Broker>(
  servers: NodeServers<M, B>,
  abortMsMax?: number,
): RunningNode<M, B> {
  const member = servers.member();
  const startup = new Startup(async (signal) => servers.broker(await member, signal), abortMsMax);
  let brokerStopped: Promise<void> | undefined;
  let stopped: Promise<void> | undefined;
  const stopBroker = (handOver: boolean, hurry?: AbortSignal): Promise<void> =>
    (brokerStopped ??= startup.abort().then((broker) => broker?.stop({ handOver, hurry })));
  const stop = async (handOver: boolean, hurry?: AbortSignal): Promise<void> => {
    try {
      await stopBroker(handOver, hurry);
    } finally {
      // The caller gets a failed start from `member`. It leaves nothing to close.
      await (await member.catch(ignoreOperational))?.close();
    }
  };
  return {
    member,
    broker: startup.server,
    stopBroker,
    stop: (handOver, hurry) => (stopped ??= stop(handOver, hurry)),
  };
}
