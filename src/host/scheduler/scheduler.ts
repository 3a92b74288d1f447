import { assertNever } from "../../lib/assert.ts";
import type { Clock, Timers } from "../clock.ts";
import { Account } from "./account.ts";
import { ChargedQueue } from "./charged-queue.ts";
import { NextTurnQueue } from "./next-turn-queue.ts";
import { Pace } from "./pace.ts";
import { RoundRobinQueue } from "./round-robin-queue.ts";
import type { RunQueues } from "./run-queues.ts";
import { SlicedQueue, type Loop } from "./sliced-queue.ts";
import { WORK_KINDS, type Policy, type ServerKind, type WorkKind } from "./work-kinds.ts";

const POLICIES: Readonly<Record<WorkKind, Policy>> = WORK_KINDS;
const KINDS = Object.keys(POLICIES) as readonly WorkKind[];

/**
 * Decides what runs next on the event loop, and so keeps its turns short. Each kind of work in WORK_KINDS gets a slice
 * of a turn. All other work therefore waits for those slices, and not for every client. See docs/internals/overload.md.
 */
export class Scheduler {
  readonly #loop: Loop;
  readonly #shared: Partial<Record<WorkKind, RunQueues[WorkKind]>> = {};
  readonly #byListener = new Map<string, RunQueues>();

  constructor(clock: Clock, timers: Timers) {
    this.#loop = { clock, timers, allowsLongSlice: () => false };
  }

  /** For one long job that is no request: `await scheduler.background().forEach(logs, check)`. */
  background(): Pace {
    return new Pace(this.queues(), "background");
  }

  /** For one connection. `onResume` is called at the end of each of its waits. It needs no closing. */
  account(onResume: () => void, listenerName?: string): Account {
    return new Account(this.queues(listenerName), onResume);
  }

  /** For work that has neither an account nor a pace. */
  queues(listenerName = ""): RunQueues {
    let queues = this.#byListener.get(listenerName);
    if (queues === undefined) {
      queues = Object.fromEntries(KINDS.map((kind) => [kind, this.#queueFor(kind)])) as RunQueues;
      this.#byListener.set(listenerName, queues);
    }
    return queues;
  }

  /** Call for each new connection. Node accepts one in each turn, so the server's bulk work gives way. */
  accepted(server: ServerKind): void {
    for (const queue of Object.values(this.queues())) if (queue instanceof SlicedQueue) queue.accepted(server);
  }

  /** `isAllowed` must return false while other work advances by one step in each turn. */
  allowLongSlicesWhile(isAllowed: () => boolean): void {
    this.#loop.allowsLongSlice = isAllowed;
  }

  #queueFor<Kind extends WorkKind>(kind: Kind): RunQueues[Kind] {
    const policy = POLICIES[kind];
    const queue = policy.isPerListener === true ? this.#create(policy) : (this.#shared[kind] ??= this.#create(policy));
    return queue as RunQueues[Kind];
  }

  #create(policy: Policy): RunQueues[WorkKind] {
    const { clock, timers } = this.#loop;
    switch (policy.discipline) {
      case "sliced":
        return new SlicedQueue(this.#loop, policy, policy.feeds && this.#queueFor(policy.feeds));
      case "charged":
        return new ChargedQueue(timers, policy.msPerTurn);
      case "roundRobin":
        return new RoundRobinQueue(clock, timers, policy.clientsPerTurn);
      case "nextTurn":
        return new NextTurnQueue(timers);
      case "selfPaced":
        return undefined;
      default:
        return assertNever(policy);
    }
  }
}
