import type { Clock, Timers } from "../clock.ts";
import { Account } from "./account.ts";
import { Pace } from "./pace.ts";
import { RunQueue, type Loop, type RunQueues } from "./run-queue.ts";
import { WORK_KINDS, type Policy, type ServerKind, type WorkKind } from "./work-kinds.ts";

const POLICIES: Readonly<Record<WorkKind, Policy>> = WORK_KINDS;
const KINDS = Object.keys(POLICIES) as readonly WorkKind[];

/**
 * Decides what runs next on the event loop, and so keeps its turns short. Each kind of work in WORK_KINDS gets a slice
 * of a turn. All other work therefore waits for those slices, and not for every client. See docs/internals/overload.md.
 */
export class Scheduler {
  readonly #loop: Loop;
  readonly #shared: Partial<Record<WorkKind, RunQueue>> = {};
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
    for (const kind of KINDS) if (POLICIES[kind].givesWayTo === server) this.queues()[kind].giveWay();
  }

  /** `isAllowed` must return false while other work advances by one step in each turn. */
  allowLongSlicesWhile(isAllowed: () => boolean): void {
    this.#loop.allowsLongSlice = isAllowed;
  }

  #queueFor(kind: WorkKind): RunQueue {
    const policy = POLICIES[kind];
    const create = (): RunQueue => new RunQueue(this.#loop, policy, policy.feeds && this.#queueFor(policy.feeds));
    return policy.isPerListener === true ? create() : (this.#shared[kind] ??= create());
  }
}
