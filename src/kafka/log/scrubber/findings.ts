import type { ScanDamage } from "./segment-scan.ts";

/** The second repair is for damage that has come back, which looks like damage that has stayed. */
const REPAIRS_OF_SAME_DAMAGE_MAX = 2;
const REPAIRS_MAX = 8;

export interface ScrubFinding {
  readonly partition: string;
  readonly baseOffset: number;
  /** What was sent to repair since the segment was last intact. */
  readonly repaired: ScanDamage[];
  /** Set if no repair is under way. */
  problem: string | undefined;
}

/** The segments that were not intact when they were last read. It keeps repairs that do not help from repeating. */
export class ScrubFindings {
  readonly #bySegment = new Map<string, ScrubFinding>();

  get unrepaired(): ScrubFinding[] {
    return [...this.#bySegment.values()].filter(({ problem }) => problem !== undefined);
  }

  intact(partition: string, baseOffset: number): void {
    this.#bySegment.delete(`${partition}/${baseOffset}`);
  }

  /** Returns whether to start a repair. */
  damaged(partition: string, baseOffset: number, damage: ScanDamage): boolean {
    const finding = this.#of(partition, baseOffset);
    const same = finding.repaired.filter((one) => one.position === damage.position && one.checksum === damage.checksum);
    const isFutile = same.length >= REPAIRS_OF_SAME_DAMAGE_MAX || finding.repaired.length >= REPAIRS_MAX;
    finding.problem = isFutile ? `repairs have not removed the damage at position ${damage.position}` : undefined;
    if (!isFutile) finding.repaired.push(damage);
    return !isFutile;
  }

  unrepairable(partition: string, baseOffset: number, problem: string): void {
    this.#of(partition, baseOffset).problem = problem;
  }

  /** Forgets the segments that are gone. */
  prune(exists: (finding: ScrubFinding) => boolean): void {
    for (const [key, finding] of this.#bySegment) if (!exists(finding)) this.#bySegment.delete(key);
  }

  #of(partition: string, baseOffset: number): ScrubFinding {
    const key = `${partition}/${baseOffset}`;
    const finding = this.#bySegment.get(key) ?? { partition, baseOffset, repaired: [], problem: undefined };
    this.#bySegment.set(key, finding);
    return finding;
  }
}
