import type { Isrs } from "./metadata-watch.ts";
import { BROKERS } from "./scenario.ts";

/** What the surviving brokers report about the ISRs in one round. The victim's own metadata may predate its death. */
export class IsrHistory {
  readonly #victim: number;
  /** A broker that has not noticed the kill still reports whole ISRs. */
  readonly #awareBrokers = new Set<number>();
  /** The partitions whose ISR has lacked a broker that was not killed. */
  readonly shrunk = new Set<string>();
  shortShare = 0;
  /** When all ISRs were first whole after the kill. */
  wholeMs: number | undefined;
  #isKilled = false;

  constructor(victim: number) {
    this.#victim = victim;
  }

  killed(): void {
    this.#isKilled = true;
  }

  add(broker: number, isrs: Isrs, nowMs: number): void {
    if (broker === this.#victim || isrs.size === 0) return;
    const short = [...isrs].filter(([, isr]) => isr.length < BROKERS.length);
    this.shortShare = short.length / isrs.size;
    const healthy = BROKERS.filter((id) => id !== this.#victim);
    for (const [partition, isr] of short) {
      if (healthy.some((id) => !isr.includes(id))) this.shrunk.add(partition);
      if (this.#isKilled && !isr.includes(this.#victim)) this.#awareBrokers.add(broker);
    }
    if (short.length === 0 && this.#awareBrokers.has(broker)) this.wholeMs ??= nowMs;
  }
}
