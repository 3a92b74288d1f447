import { ErrorCode } from "../../../protocol/error-codes.ts";
import type { LeadershipPort, LedReplica } from "../../../replication/ports.ts";
import { hasPartition, type PartitionSet } from "../../../znodes/partition-set.ts";
import type { LeadershipGuard } from "./leadership-guard.ts";

type Doubts = Pick<LeadershipGuard, "stamp" | "doubts">;

/**
 * Decides whether an acks=1 write may be acknowledged before the followers have it. See docs/internals/failover.md.
 *
 * Invariants:
 * 1. No such write is acknowledged early while another broker may take over: its partition is not secured, or is held,
 *    or its leadership is in doubt. It then waits until it is committed, the leadership ends, or that reason is gone.
 * 2. The replica knows of every early acknowledgement before the producer does.
 */
export class LeaderAcks implements LeadershipPort {
  readonly #guard: Doubts;
  readonly #trustsRoles: (() => boolean) | undefined;
  readonly #holds = new Set<{ readonly partitions: PartitionSet }>();
  readonly #waiters = new Set<() => void>();
  #secured: PartitionSet = "all";
  #hasLeaderOnlyWrites = false;

  /** While `trustsRoles` holds, no write waits. It is for the test kit's `isolate()`. */
  constructor(guard: Doubts, trustsRoles: (() => boolean) | undefined) {
    this.#guard = guard;
    this.#trustsRoles = trustsRoles;
  }

  /** Whether a partition with followers has ever taken a write with acks=0 or acks=1. */
  get hasLeaderOnlyWrites(): boolean {
    return this.#hasLeaderOnlyWrites;
  }

  stamp(): number {
    return this.#guard.stamp();
  }

  confirm(replica: LedReplica, endOffset: number, acks: 0 | 1): Promise<ErrorCode> | undefined {
    if (replica.replicaCount > 1) this.#hasLeaderOnlyWrites = true;
    if (acks === 0 || this.#acknowledgeEarly(replica, endOffset)) return undefined;
    return new Promise((resolve) => {
      const settle = (error: ErrorCode): void => {
        this.#waiters.delete(retry);
        resolve(error);
      };
      const retry = (): void => {
        if (!this.#acknowledgeEarly(replica, endOffset)) return;
        cancel();
        settle(ErrorCode.NONE);
      };
      this.#waiters.add(retry);
      const cancel = replica.acknowledge(endOffset, settle);
    });
  }

  /** The controller may hand over any other partition at any moment. */
  onSecured(partitions: PartitionSet): void {
    this.#secured = partitions;
    this.reconsider();
  }

  /** For a planned move. Returns a function that ends this hold, and no other. */
  hold(partitions: PartitionSet): () => void {
    const hold = { partitions };
    this.#holds.add(hold);
    return () => {
      this.#holds.delete(hold);
      this.reconsider();
    };
  }

  /** Call when a doubt has ended. */
  reconsider(): void {
    for (const retry of this.#waiters) retry();
  }

  /** Returns false if the write must wait. */
  #acknowledgeEarly(replica: LedReplica, endOffset: number): boolean {
    // A write to a stalled disk may end after the leadership.
    if (!replica.isLeader) return false;
    if (replica.replicaCount > 1 && this.#mayBeReplaced(replica)) return false;
    replica.recordEarlyAck(endOffset);
    return true;
  }

  #mayBeReplaced(replica: LedReplica): boolean {
    if (this.#trustsRoles?.() === true) return false;
    if (this.#guard.doubts(replica.leadershipStamp)) return true;
    for (const { partitions } of this.#holds) if (hasPartition(partitions, replica)) return true;
    return !hasPartition(this.#secured, replica);
  }
}
