import type { Timers } from "../clock.ts";
import type { Job } from "./round-robin-queue.ts";

/** Resumes everything in the next turn. Each job or connection limits itself. */
export class NextTurnQueue {
  readonly #timers: Timers;
  #tickets = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  wait(resume: () => void): void {
    this.#timers.soon(resume);
  }

  pause(_client: string, job: Job, resume: () => void): void {
    job.ticket ||= ++this.#tickets;
    this.wait(resume);
  }
}
