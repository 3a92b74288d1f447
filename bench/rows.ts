import type { Case, Figure, Measured } from "./case.ts";
import type { ContestantName } from "./contestants/contestant.ts";
import { isWarm, keepsUp } from "./meter.ts";
import type { Profile } from "./profile.ts";
import { quantile, reaches, spread, type Spread } from "./statistics.ts";

export type Rounds = Partial<Record<ContestantName, readonly Measured[]>>;

/** The outcome of a case. It has no rows if Odradek failed. */
export interface Result {
  readonly id: string;
  readonly title: string;
  /** Set if `--amend` measured the case at another commit than the run's. */
  readonly commit?: string;
  readonly seconds: number;
  readonly rows: readonly Row[];
  readonly failures: readonly string[];
  readonly rounds: Rounds;
  readonly profiles: Partial<Record<ContestantName, Profile>>;
}

/** Why a value says little about a server: it applied in half of the rounds or more. */
export type Doubt = "compiling" | "overloaded";

/** One side's figure. */
export interface Value extends Spread {
  /** A contestant's name, or the title of a figure's `against`. */
  readonly side: string;
  readonly rounds: number;
  readonly doubt: Doubt | undefined;
}

export interface Row {
  readonly title: string;
  readonly figure: Figure;
  readonly ours: Value;
  /** The best first. */
  readonly peers: readonly Value[];
  /** Odradek's median ÷ the best peer's, unless either is in doubt. */
  readonly ratio: number | undefined;
  readonly met: boolean | undefined;
  /** The drivers' fraction of the machine in Odradek's rounds. */
  readonly clientShare: number | undefined;
}

/** Throws RangeError if a round lacks a figure. */
export function rowsOf(what: Case, { odradek = [], ...others }: Rounds): Row[] {
  if (odradek.length === 0) return [];
  const valueOf = (side: string, key: string, rounds: readonly Measured[]): Value => {
    // Rounds that a side ran in addition replace those in which its JVMs compiled most.
    const counted = rounds
      .toSorted((a, b) => (a["compilerShare"] ?? 0) - (b["compilerShare"] ?? 0))
      .slice(0, odradek.length);
    const values = counted.map((measured) => measured[key] ?? Number.NaN);
    if (!values.every(Number.isFinite)) throw new RangeError(`${what.id} gives no ${key} for ${side}`);
    const mostly = (holds: (round: Measured) => boolean): boolean => 2 * counted.filter(holds).length > counted.length;
    const doubt = !mostly(isWarm) ? "compiling" : !mostly(keepsUp) ? "overloaded" : undefined;
    return { side, ...spread(values), rounds: counted.length, doubt };
  };
  const shares = odradek.flatMap(({ clientShare }) => clientShare ?? []);
  return what.figures.map((figure) => {
    const { key, better, against, alone } = figure;
    const ours = valueOf("odradek", key, odradek);
    const peers =
      against === undefined
        ? Object.entries(alone ? {} : others).flatMap(([side, rounds]) =>
            rounds.length > 0 ? [valueOf(side, key, rounds)] : [],
          )
        : [valueOf(against.title, against.key, odradek)];
    peers.sort((a, b) => (better === "more" ? b.median - a.median : a.median - b.median));
    const [best] = peers;
    // The second peer is no substitute for the best: that ratio would flatter Odradek.
    const isFair = best !== undefined && best.doubt === undefined && ours.doubt === undefined;
    const ratio = isFair ? ours.median / best.median : undefined;
    return {
      title: figure.title === "" ? what.title : `${what.title}: ${figure.title}`,
      figure,
      ours,
      peers,
      met: verdictOf(figure, ours.median, ratio),
      ratio,
      clientShare: shares.length === 0 ? undefined : quantile(shares, 0.5),
    };
  });
}

function verdictOf({ goal, limit, better }: Figure, value: number, ratio: number | undefined): boolean | undefined {
  if (limit !== undefined) return reaches(value, limit, better);
  return goal === undefined || ratio === undefined ? undefined : reaches(ratio, goal, better);
}
