import { must } from "../../lib/assert.ts";
import { Queue } from "../../lib/collections/queue.ts";
import type { Clock, Timers } from "../clock.ts";
import { TurnEnd } from "./turn-end.ts";

/** Work that takes several turns. The queue keeps both fields. */
export interface Job {
  /** Orders a client's jobs by their first pause. 0 before it. */
  ticket: number;
  /** The time that it has run after its pauses. */
  busyMs: number;
}

interface Paused {
  readonly job: Job;
  readonly resume: () => void;
}

/** Resumes one paused job each for `clientsPerTurn` clients in a turn. A client with more jobs goes to the back. */
export class RoundRobinQueue {
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #clientsPerTurn: number;
  readonly #turnEnd: TurnEnd;
  /** By client, and sorted by ticket. */
  readonly #paused = new Map<string, Paused[]>();
  /** Each client in `#paused`, once. */
  readonly #clients = new Queue<string>();
  #tickets = 0;
  /** A job runs between two of the queue's callbacks, which is how its time is measured. */
  #running: { readonly job: Job; readonly sinceMs: number } | undefined;

  constructor(clock: Clock, timers: Timers, clientsPerTurn: number) {
    this.#clock = clock;
    this.#timers = timers;
    this.#clientsPerTurn = clientsPerTurn;
    this.#turnEnd = new TurnEnd(timers, () => this.#endTurn());
  }

  /** A client's oldest job runs first, so that its others hold no half-finished results. */
  pause(client: string, job: Job, resume: () => void): void {
    job.ticket ||= ++this.#tickets;
    const paused = this.#paused.get(client) ?? [];
    this.#paused.set(client, paused);
    paused.splice(paused.findLastIndex((other) => other.job.ticket < job.ticket) + 1, 0, { job, resume });
    if (paused.length === 1) this.#enqueue(client);
  }

  #enqueue(client: string): void {
    this.#clients.push(client);
    if (!this.#turnEnd.isScheduled) this.#scheduleTurn();
  }

  #scheduleTurn(): void {
    // Each job gets a callback of its own, so that its promise jobs and socket writes count as its time.
    for (let count = Math.min(this.#clients.size, this.#clientsPerTurn); count > 0; count--)
      this.#timers.soon(this.#resumeNext);
    this.#turnEnd.schedule();
  }

  #endTurn(): void {
    this.#switchTo(undefined);
    if (this.#clients.size > 0) this.#scheduleTurn();
  }

  readonly #resumeNext = (): void => {
    const client = this.#clients.shift();
    if (client === undefined) return;
    const paused = must(this.#paused.get(client), "a waiting client's jobs");
    const { job, resume } = must(paused.shift(), "a paused job");
    if (paused.length === 0) this.#paused.delete(client);
    else this.#enqueue(client);
    this.#switchTo(job);
    resume();
  };

  #switchTo(job: Job | undefined): void {
    const nowMs = this.#clock.monotonicMs();
    if (this.#running !== undefined) this.#running.job.busyMs += nowMs - this.#running.sinceMs;
    this.#running = job && { job, sinceMs: nowMs };
  }
}
