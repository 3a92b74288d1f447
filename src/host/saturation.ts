import { minOf } from "../lib/collections/lists.ts";

/** Not a setting: a broker describes it while it has a value, so that `doctor` needs no metrics port. */
export const SATURATION_CONFIG = "odradek.cpu.saturation";

/** The times are totals since an arbitrary origin. */
export interface CpuTimes {
  /** In which this thread's event loop did not wait for events. */
  readonly loopMs: number;
  /** Of all threads of the process. */
  readonly processMs: number;
  /** Of all cores of the machine. */
  readonly idleMs: number;
  /** How many the process may use. */
  readonly cores: number;
}

/** An event loop that is busy all the time, beside cores that another broker could use. */
export interface Saturation {
  readonly loopPercent: number;
  readonly idleCores: number;
}

const PERIOD_MS = 10_000;
const PERIODS = 6;
const BUSY_MIN = 0.9;
const IDLE_CORES_MIN = 2;

/** Reports saturation once it has lasted for a minute without a break, which a burst or a start does not. */
export class SaturationWatch {
  readonly #read: (() => CpuTimes) | undefined;
  #last: (CpuTimes & { readonly atMs: number }) | undefined;
  #periods: Saturation[] = [];

  constructor(read: (() => CpuTimes) | undefined) {
    this.#read = read;
  }

  tick(nowMs: number): void {
    const last = this.#last;
    if (this.#read === undefined || (last !== undefined && nowMs - last.atMs < PERIOD_MS)) return;
    const now = (this.#last = { ...this.#read(), atMs: nowMs });
    if (last === undefined) return;
    const share = (key: "loopMs" | "processMs" | "idleMs"): number => (now[key] - last[key]) / (nowMs - last.atMs);
    const idleCores = Math.floor(Math.min(share("idleMs"), now.cores - share("processMs")));
    // A loop that is blocked by a disk, or is not scheduled, is busy too, but uses no CPU time.
    const isSaturated = Math.min(share("loopMs"), share("processMs")) >= BUSY_MIN && idleCores >= IDLE_CORES_MIN;
    const loopPercent = Math.min(100, Math.floor(100 * share("loopMs")));
    this.#periods = isSaturated ? [...this.#periods, { loopPercent, idleCores }].slice(-PERIODS) : [];
  }

  /** Such as `loop=97%,idle.cores=5`, the least of the last minute. Undefined unless it is saturated. */
  get text(): string | undefined {
    if (this.#periods.length < PERIODS) return undefined;
    const least = (key: keyof Saturation): number => minOf(this.#periods.map((period) => period[key]));
    return `loop=${least("loopPercent")}%,idle.cores=${least("idleCores")}`;
  }
}

export function parseSaturation(text: string | null | undefined): Saturation | undefined {
  const [, loop, idle] = /^loop=(\d{1,3})%,idle\.cores=(\d{1,5})\b/.exec(text ?? "") ?? [];
  return loop === undefined ? undefined : { loopPercent: Number(loop), idleCores: Number(idle) };
}
