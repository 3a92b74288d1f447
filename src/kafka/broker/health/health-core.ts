import { assert, assertNever } from "../../../lib/assert.ts";
import { findFaults, hasFaults, NO_FAULTS, type Faults } from "../../znodes/demotion-policy.ts";
import type { HealthReport, Observations } from "../../znodes/health.ts";
import { LastingFaults } from "./lasting-faults.ts";

type Observed = Pick<Observations, "disk" | "full" | "unreachable" | "reaches">;

export type HealthInput =
  /** This broker has looked at its disks and its pings. */
  | { readonly kind: "observed"; readonly observed: Observed }
  /** The reports of all brokers, as read from ZooKeeper. */
  | { readonly kind: "reports"; readonly reports: readonly HealthReport[] }
  | { readonly kind: "timer" };

/** Effects must be performed in order. */
export type HealthEffect =
  /** Write this broker's report, with the partitions that it keeps under the `expected` faults. */
  | { readonly kind: "report"; readonly own: Omit<Observations, "keeps">; readonly expected: Faults }
  /** Act on the `lasting` faults. This comes whenever the reports change while they show a fault, and when the last ends. */
  | { readonly kind: "announce"; readonly lasting: Faults; readonly reported: Faults }
  /** Replaces the previous timer. */
  | { readonly kind: "setTimer"; readonly atMs: number | undefined };

/**
 * Decides what a broker reports, and when it acts on the reports of all brokers. It does no I/O and reads no clock.
 *
 * Invariants:
 * - A broker acts only on what it has read from ZooKeeper, never on its own observations. So all reach the same verdict.
 * - A fault counts once it has been reported for `settleMs`, and ends with its report.
 * - A broker names the peers that it reaches only while a link is cut. So in a healthy cluster a start changes no other
 *   report, and a broker that has not run since the cut vouches for no link.
 * - The report that reveals a fault already says what its broker keeps, because the controller moves everything else.
 */
export class HealthCore {
  readonly #brokerId: number;
  readonly #settling: LastingFaults;
  #observed: Observed | undefined;
  #reported = NO_FAULTS;
  #lasting = NO_FAULTS;

  constructor(options: { readonly brokerId: number; readonly settleMs: number }) {
    this.#brokerId = options.brokerId;
    this.#settling = new LastingFaults(options.settleMs);
  }

  step(input: HealthInput, nowMs: number): HealthEffect[] {
    switch (input.kind) {
      case "observed":
        this.#observed = input.observed;
        return this.#report();
      case "reports":
        return this.#judge(findFaults(input.reports), nowMs);
      case "timer":
        return this.#judge(this.#reported, nowMs);
      default:
        return assertNever(input);
    }
  }

  #report(): HealthEffect[] {
    if (this.#observed === undefined) return [];
    const { unreachable, reaches } = this.#observed;
    const isAnyLinkCut = unreachable.length + this.#reported.links.length > 0;
    const own = {
      ...this.#observed,
      reaches: isAnyLinkCut || reaches === undefined ? reaches : [],
      isDemoted: this.#lasting.demoted.includes(this.#brokerId),
    };
    const afterWrite = this.#reported.reports.map((report) =>
      report.id === this.#brokerId ? { ...report, ...own } : report,
    );
    return [{ kind: "report", own, expected: findFaults(afterWrite) }];
  }

  #judge(reported: Faults, nowMs: number): HealthEffect[] {
    const staysHealthy = isHealthy(this.#reported) && isHealthy(reported);
    const { faults: lasting, nextMs } = this.#settling.update(reported, nowMs);
    for (const id of [...lasting.cutOff, ...lasting.stalled])
      assert(lasting.demoted.includes(id), `broker ${id} is cut off or stalled, but is not demoted`);
    this.#reported = reported;
    this.#lasting = lasting;

    const timer: HealthEffect = { kind: "setTimer", atMs: nextMs };
    if (staysHealthy) return [timer];
    // A new fault leaves this broker only `settleMs` to say what it keeps.
    const isSettling = nextMs !== undefined;
    const report = isSettling ? this.#report() : [];
    return [timer, ...report, { kind: "announce", lasting, reported }];
  }
}

function isHealthy(faults: Faults): boolean {
  return !hasFaults(faults) && faults.suspects.length === 0;
}
