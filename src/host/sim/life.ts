import { toError } from "../../lib/error.ts";
import type { SenderTurns } from "../sender-turns.ts";
import type { EventKind, EventOwner, Schedule, ScheduledEvent } from "./schedule.ts";

/**
 * Tracks which process is running, so that an error outside any callback, such as an unhandled rejection, can be
 * attributed to the one that ran last.
 */
export interface CurrentTurn {
  /** The processes that have run since the last event began. */
  readonly lives: Life[];
}

/**
 * One incarnation of a node's process, from start to exit. None of its callbacks, timers or promises run afterwards.
 */
export class Life implements EventOwner {
  readonly node: number;
  readonly nodeName: string;
  /** The node's incarnation number, starting at 1. */
  readonly number: number;
  readonly schedule: Schedule;
  alive = true;
  held = false;
  /** Set before the process runs. */
  senderTurns: SenderTurns | undefined;
  readonly #current: CurrentTurn;
  readonly #onFail: (life: Life, reason: Error) => void;
  #waiting: ScheduledEvent[] = [];

  constructor(options: {
    node: number;
    nodeName: string;
    number: number;
    schedule: Schedule;
    current: CurrentTurn;
    onFail: (life: Life, reason: Error) => void;
  }) {
    this.node = options.node;
    this.nodeName = options.nodeName;
    this.number = options.number;
    this.schedule = options.schedule;
    this.#current = options.current;
    this.#onFail = options.onFail;
  }

  hold(event: ScheduledEvent): void {
    this.#waiting.push(event);
  }

  resume(): void {
    this.held = false;
    this.schedule.release(this.#waiting);
    this.#waiting = [];
  }

  turn(action: () => void): void {
    if (!this.alive) return;
    this.#current.lives.push(this);
    try {
      action();
    } catch (thrown) {
      this.fail(toError(thrown));
    }
  }

  fail(reason: Error): void {
    if (this.alive) this.#onFail(this, reason);
  }

  /** Schedules an event for this process, `delayUs` from now. */
  after(delayUs: number, kind: EventKind, action: () => void, size = 0): ScheduledEvent {
    return this.schedule.at(this.schedule.nowUs + delayUs, kind, this.node, this, action, size);
  }

  /** Runs `effect` after `delayUs` and settles with its result. Never settles if the process exits first. */
  later<T>(delayUs: number, kind: EventKind, effect: () => T, size = 0): Promise<T> {
    if (!this.alive) return never();
    return new Promise<T>((resolve, reject) => {
      this.after(
        delayUs,
        kind,
        () => {
          try {
            resolve(effect());
          } catch (thrown) {
            reject(toError(thrown));
          }
        },
        size,
      );
    });
  }
}

/** A promise that never settles, returned to calls from a dead process. */
export function never<T>(): Promise<T> {
  return new Promise<T>(() => undefined);
}
