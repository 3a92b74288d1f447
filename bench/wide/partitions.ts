import { BROKERS } from "../busy/scenario.ts";

export interface Partition {
  readonly leaderId: number;
  readonly replicaNodes: readonly number[];
  readonly isrNodes: readonly number[];
}

/** Whether the replicas on running brokers are the ISR, and one of them leads. Without any, there must be no leader. */
export function isSettled({ leaderId, replicaNodes, isrNodes }: Partition, running: readonly number[]): boolean {
  const live = replicaNodes.filter((id) => running.includes(id));
  if (live.length === 0) return leaderId < 0;
  return live.includes(leaderId) && isrNodes.length === live.length && live.every((id) => isrNodes.includes(id));
}

/** Each replica goes to the next broker. If all brokers have one, the last is dropped, and moving back adds it again. */
export function movedAway(replicas: readonly number[]): number[] {
  return replicas.length === BROKERS.length ? replicas.slice(0, -1) : replicas.map((id) => (id % BROKERS.length) + 1);
}
