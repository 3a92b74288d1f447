import type { Timer } from "../../host/clock.ts";
import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import { targetReplicas } from "../znodes/topic.ts";
import { nameOf, type ControllerContext, type ControllerPartition } from "./context.ts";
import { getsOrder } from "./deletion-orders.ts";

/** Brokers that start together register within this time. */
const LEADERLESS_GRACE_MS = 2000;
/** A broker that restarts is back within this time. */
const REASSIGNMENT_GRACE_MS = 10_000;
/** While more partitions than this wait, the reports are updated at intervals instead of after each event. */
const WAITING_PARTITIONS_MAX = 200;
const LONG_UPDATE_INTERVAL_MS = 1000;

/** Reports what the controller cannot resolve by itself. */
export class ControllerConditions {
  readonly #leaderless: Condition;
  readonly #deletions: Condition;
  readonly #reassignments: Condition;
  readonly #timers: Host["timers"];
  readonly #onDue: () => void;
  /** Runs after a long update. Further long updates are skipped until it ends. */
  #rest: Timer | undefined;
  #hasSkipped = false;

  /** `onDue` asks for a call of `update`, in place of one that was skipped. */
  constructor(host: Pick<Host, "clock" | "timers" | "log">, onDue: () => void) {
    this.#timers = host.timers;
    this.#onDue = onDue;
    this.#leaderless = new Condition(host, host.log, { graceMs: LEADERLESS_GRACE_MS, level: "error" });
    this.#deletions = new Condition(host, host.log, { lasting: true });
    this.#reassignments = new Condition(host, host.log, { graceMs: REASSIGNMENT_GRACE_MS, lasting: true });
  }

  /** Call between events, with undefined if this broker is not the controller. */
  update(context: ControllerContext | undefined): void {
    if (context === undefined) {
      this.#leaderless.end("Partitions without a leader are left to the next controller");
      this.#deletions.end("Waiting topic deletions are left to the next controller");
      this.#reassignments.end("Waiting reassignments are left to the next controller");
      return;
    }
    const isLong = hasManyWaiting(context);
    this.#hasSkipped = isLong && this.#rest !== undefined;
    if (this.#hasSkipped) return;
    if (isLong) this.#rest = this.#timers.after(LONG_UPDATE_INTERVAL_MS, () => this.#endRest());
    this.#updateLeaderless(context);
    this.#updateDeletions(context);
    this.#updateReassignments(context);
  }

  #endRest(): void {
    this.#rest = undefined;
    if (this.#hasSkipped) this.#onDue();
  }

  close(): void {
    this.#rest?.cancel();
    this.#leaderless.close();
    this.#deletions.close();
    this.#reassignments.close();
  }

  #updateLeaderless(context: ControllerContext): void {
    const partitions = context.awaitingLeader();
    if (partitions.length === 0) return this.#leaderless.end("All partitions have a leader again");
    const absent = absentReplicas(context, partitions, (each) => each.leadership?.isr ?? each.assignment.replicas);
    this.#leaderless.holds(
      () => ({
        message: "Partitions have no leader",
        reason: absent === undefined ? "the controller failed to elect one" : `no in-sync replica is online: ${absent}`,
        action:
          absent === undefined
            ? "See the controller's earlier errors"
            : `${BRING_BACK}. If a broker is lost, run odradek recover`,
        fields: { count: partitions.length, partitions: partitions.slice(0, NAMES_MAX).map(nameOf) },
      }),
      absent,
    );
  }

  #updateDeletions(context: ControllerContext): void {
    const topics = [...context.deletionIneligible];
    if (topics.length === 0) return this.#deletions.end("Topic deletion is no longer waiting");
    const { reason, action } = deletionObstacle(context, topics);
    this.#deletions.holds(
      () => ({ message: "Topic deletion is waiting", reason, action, fields: { topics } }),
      `${reason} ${topics.join()}`,
    );
  }

  #updateReassignments(context: ControllerContext): void {
    const partitions = [...context.reassigning].filter((each) =>
      neededBy(each).some((id) => !context.isOnline(each, id)),
    );
    const reason = absentReplicas(context, partitions, neededBy);
    if (reason === undefined) return this.#reassignments.end("Partition reassignment is no longer waiting");
    this.#reassignments.holds(
      () => ({
        message: "Partition reassignment is waiting",
        reason,
        action: `${BRING_BACK}. Or cancel the reassignment with kafka-reassign-partitions.sh --cancel`,
        fields: { count: partitions.length, partitions: partitions.slice(0, NAMES_MAX).map(nameOf) },
      }),
      reason,
    );
  }
}

function hasManyWaiting({ leaderless, reassigning, deletionIneligible, topics }: ControllerContext): boolean {
  let count = leaderless.size + reassigning.size;
  for (const topic of deletionIneligible) {
    if (count > WAITING_PARTITIONS_MAX) break;
    count += topics.get(topic)?.size ?? 0;
  }
  return count > WAITING_PARTITIONS_MAX;
}

/** A reassignment needs its target replicas, and a leader for them to copy from. */
function neededBy({ assignment, leadership, state }: ControllerPartition): readonly number[] {
  return [...targetReplicas(assignment), ...(state === "offline" ? (leadership?.isr ?? []) : [])];
}

const NAMES_MAX = 1000;
const BRING_BACK = "Start each broker that is down; for an offline replica, see its broker's log";

/** Why a topic that clients no longer see cannot be created again. Undefined if it is not being deleted. */
export function explainDeletion(context: ControllerContext, topic: string): string | undefined {
  if (!context.deletionQueued.has(topic)) return undefined;
  if (!context.deletionIneligible.has(topic)) return `topic ${topic} is still being deleted: try again shortly`;
  const { reason, action } = deletionObstacle(context, [topic]);
  return `topic ${topic} is marked for deletion, which is waiting because ${reason}. ${action}`;
}

function deletionObstacle(context: ControllerContext, topics: readonly string[]): { reason: string; action: string } {
  const partitions = topics.flatMap((topic) => context.partitionsOf(topic));
  const absent = absentReplicas(context, partitions, ({ assignment }) =>
    assignment.replicas.filter((id) => !getsOrder(context, id)),
  );
  if (absent !== undefined)
    return {
      reason: absent,
      action: `${BRING_BACK}. If a broker is lost, start an empty one with its broker.id`,
    };
  return {
    reason: "a broker failed to delete its replica",
    action: "Find the error in the brokers' logs and restart that broker",
  };
}

/** Names the brokers among `replicasOf` whose replicas are not online. */
function absentReplicas(
  context: ControllerContext,
  partitions: readonly ControllerPartition[],
  replicasOf: (partition: ControllerPartition) => readonly number[],
): string | undefined {
  const absent = new Set(partitions.flatMap((each) => replicasOf(each).filter((id) => !context.isOnline(each, id))));
  if (absent.size === 0) return undefined;
  return [...absent]
    .toSorted((a, b) => a - b)
    .map((id) => (context.isLive(id) ? `broker ${id} has an offline replica` : `broker ${id} is down`))
    .join(", ");
}
