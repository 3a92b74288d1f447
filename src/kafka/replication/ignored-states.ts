import type { Timer } from "../../host/clock.ts";
import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import type { Logger } from "../../host/log.ts";
import type { Leadership, Partition } from "./partition.ts";

/** Our controller starts a new epoch within this time. */
const GRACE_MS = 5000;
const CHECK_INTERVAL_MS = 1000;
const NAMES_MAX = 20;

/**
 * The replica acts only on a state with a higher leader epoch than this. Usually that is the epoch of its role. But a
 * partition whose state znode was deleted may start again in epoch 0, below the epochs of its records.
 */
export function epochToExceed(
  { leaderEpoch, log }: Partition,
  state: Leadership & { readonly isNew?: boolean },
): number {
  const { latestEpoch = -1 } = log;
  const isStartedAgain = state.isNew === true && state.leaderEpoch === 0 && latestEpoch > 0;
  return isStartedAgain ? Math.max(leaderEpoch, latestEpoch) : leaderEpoch;
}

/** Whether a state that is too old for the replica to act on is more than a repetition of the one that it has. */
export function conflictsWith(replica: Partition, state: Leadership): boolean {
  const epoch = epochToExceed(replica, state);
  if (state.leaderEpoch > epoch) return false;
  const isSameRole = replica.isRunning && replica.leaderId === state.leader;
  return state.leaderEpoch < epoch || !isSameRole || replica.hasMissedIsr(state.zkVersion);
}

export interface IgnoredStatesOptions {
  readonly host: Pick<Host, "clock" | "timers">;
  readonly logger: Logger;
  /** The partition's state in the metadata that clients get. */
  announced(replica: Partition): Leadership | undefined;
  /** Whether the broker still has this replica. */
  isHosted(replica: Partition): boolean;
}

/** Reports the LeaderAndIsr states that this broker has ignored, for as long as clients are directed by them. */
export class IgnoredStates {
  readonly #options: IgnoredStatesOptions;
  readonly #conflict: Condition;
  readonly #oldController: Condition;
  readonly #states = new Map<Partition, Leadership>();
  #timer: Timer | undefined;

  constructor(options: IgnoredStatesOptions) {
    this.#options = options;
    this.#conflict = new Condition(options.host, options.logger, { graceMs: GRACE_MS, level: "error" });
    this.#oldController = new Condition(options.host, options.logger, { recurring: true });
  }

  add(replica: Partition, state: Leadership): void {
    this.#states.set(replica, state);
    this.#checkLater();
  }

  /** A deposed controller's last requests may arrive late, so this is repeated only if more of them arrive. */
  rejectedController(epoch: number, latestEpoch: number): void {
    this.#oldController.holds(() => ({
      message: "Ignored partition states from a controller with an old epoch",
      reason: `its epoch is ${epoch}, and this broker has seen ${latestEpoch}`,
      action:
        "Nothing, if the controller has just moved. If /controller_epoch was deleted or lowered in ZooKeeper, " +
        `set it to ${latestEpoch} or more, and delete /controller`,
    }));
  }

  acceptedController(): void {
    this.#oldController.end("Receiving partition states from the current controller");
  }

  close(): void {
    this.#timer?.cancel();
    this.#states.clear();
    this.#conflict.close();
    this.#oldController.close();
  }

  #checkLater(): void {
    this.#timer ??= this.#options.host.timers.after(CHECK_INTERVAL_MS, () => {
      this.#timer = undefined;
      this.#check();
      if (this.#states.size > 0) this.#checkLater();
    });
  }

  #check(): void {
    const current: [Partition, Leadership][] = [];
    for (const [replica, state] of this.#states) {
      const announced = this.#options.announced(replica);
      const isSuperseded = announced !== undefined && announced.leaderEpoch > state.leaderEpoch;
      if (isSuperseded || !this.#options.isHosted(replica) || !conflictsWith(replica, state))
        this.#states.delete(replica);
      // A topic that is being deleted is not announced. The controller reports a partition without a leader.
      else if (announced !== undefined && announced.leader >= 0) current.push([replica, state]);
    }
    const [first] = current;
    if (first === undefined) return this.#conflict.end("No longer ignoring the controller's partition states");
    const [replica, { leader, leaderEpoch, replicas }] = first;
    const isReplica = replicas.includes(leader);
    const highest = current.reduce((epoch, each) => Math.max(epoch, epochToExceed(...each)), 0);
    this.#conflict.holds(() => ({
      message: "Ignoring partition states that changed without a new leader epoch; clients may not be served",
      reason:
        `the controller names broker ${leader} as the leader of ${replica.log.name} in epoch ${leaderEpoch}, ` +
        `but this broker already has another state in epoch ${epochToExceed(...first)}`,
      action:
        (isReplica
          ? ""
          : `Broker ${leader} has no replica, so name one of ${replicas.join(", ")} in leader and isr. `) +
        `Set leader_epoch above ${highest} in each partition's state znode, and then delete /controller`,
      fields: { count: current.length, partitions: current.slice(0, NAMES_MAX).map(([{ log }]) => log.name) },
    }));
  }
}
