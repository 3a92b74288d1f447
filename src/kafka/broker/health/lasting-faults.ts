import type { Faults } from "../../znodes/demotion-policy.ts";

/** Holds each fault back until it has been reported for `settleMs`. A fault that ends is gone at once. */
export class LastingFaults {
  readonly #settleMs: number;
  /** When each reported fault has lasted long enough. */
  #dueMs = new Map<string, number>();

  constructor(settleMs: number) {
    this.#settleMs = settleMs;
  }

  /** Call again at `nextMs`, and whenever the reports change. */
  update(reported: Faults, nowMs: number): { readonly faults: Faults; readonly nextMs: number | undefined } {
    const before = this.#dueMs;
    this.#dueMs = new Map();
    let nextMs: number | undefined;
    const hasLasted = (fault: string): boolean => {
      const dueMs = before.get(fault) ?? nowMs + this.#settleMs;
      this.#dueMs.set(fault, dueMs);
      if (dueMs > nowMs) nextMs = Math.min(dueMs, nextMs ?? Infinity);
      return dueMs <= nowMs;
    };
    const faults = {
      ...reported,
      links: reported.links.filter(({ from, to }) => hasLasted(`link ${from} ${to}`)),
      demoted: reported.demoted.filter((id) => hasLasted(`demoted ${id}`)),
      cutOff: reported.cutOff.filter((id) => hasLasted(`cutOff ${id}`)),
      stalled: reported.stalled.filter((id) => hasLasted(`stalled ${id}`)),
      full: reported.full.filter((id) => hasLasted(`full ${id}`)),
    };
    return { faults, nextMs };
  }
}
