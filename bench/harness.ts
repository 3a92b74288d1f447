import { run } from "../test/support/processes.ts";
import type { Case, Figure, Measured, Meter } from "./case.ts";
import type { Contestant, ContestantName } from "./contestants/contestant.ts";
import { drive } from "./drivers/run.ts";
import { cpuSecondsBetween, cpuTimes, MemoryWatch } from "./processes.ts";
import { profiled, type Profile } from "./profile.ts";
import { holds, quartiles, ratios, spread, type Quartiles, type Spread } from "./statistics.ts";

/** A row: one figure of a case. */
export interface Row {
  readonly case: string;
  readonly title: string;
  readonly unit: string;
  readonly better: Figure["better"];
  readonly ours: Spread;
  /** Apache 2.7.1, or what else the figure is compared with. */
  readonly theirs: Spread;
  /** The newest Kafka, where it took part. */
  readonly kraft: Spread | undefined;
  /** The name of the reference that `theirs` measures, if it is not Apache. */
  readonly against: string | undefined;
  readonly ratio: Quartiles;
  readonly reach: number | undefined;
  readonly holds: boolean | undefined;
  readonly rounds: number;
  /** From the last round. Set only on a case's first row. */
  readonly profiles?: Profiles;
}

type Profiles = Partial<Record<ContestantName, Profile>>;

/** A case that failed, and so has no figures. */
export interface Failed {
  readonly case: string;
  readonly title: string;
  /** Whose run failed, and how. */
  readonly failed: string;
}

export interface Round {
  readonly odradek: Measured;
  readonly apache: Measured;
  readonly kraft?: Measured;
  readonly references: Measured;
}

export interface Sides {
  readonly odradek: Contestant;
  readonly apache: Contestant;
  readonly kraft?: Contestant;
}

export interface RunOptions {
  readonly rounds: number | undefined;
  readonly warmups: number | undefined;
  readonly profile: boolean;
  readonly say: (line: string) => void;
}

/** The newest Kafka is in no ratio, and needs no quartiles. */
const KRAFT_ROUNDS_MAX = 3;

/** Runs all rounds of a case, alternating between the sides, and cleans up whatever the outcome. */
export async function runCase(what: Case, sides: Sides, options: RunOptions): Promise<readonly Row[] | Failed> {
  const outcome = await runRounds(what, sides, options);
  const all: readonly Contestant[] = Object.values(sides);
  for (const side of all) {
    await what
      .clean?.(side)
      .catch((error: unknown) =>
        options.say(`  Failed to clean up ${side.name}, which may affect later cases: ${String(error)}`),
      );
  }
  return outcome;
}

async function runRounds(
  what: Case,
  sides: Sides,
  { rounds = what.rounds, warmups = what.warmups, profile, say }: RunOptions,
): Promise<readonly Row[] | Failed> {
  const all: readonly Contestant[] = Object.values(sides);
  const measured: Round[] = [];
  const profiles: Profiles = {};
  let at = "the preparation";
  /** The newest Kafka is in no ratio, so its failure does not fail the case. */
  const forSide = async <T>(side: Contestant, task: () => Promise<T>): Promise<T | undefined> => {
    try {
      return await task();
    } catch (error) {
      if (side.name !== "kraft") throw error;
      say(`  ${at} failed, and is left out: ${String(error)}`);
      return undefined;
    }
  };
  try {
    const prepared: Contestant[] = [];
    for (const side of all) {
      await forSide(side, async () => {
        await what.prepare?.(side);
        prepared.push(side);
      });
    }
    // Flush what the preparation wrote, so that writeback does not slow a round.
    if (what.prepare !== undefined) await run("sync", [], { timeoutMs: 600_000 });
    for (let round = 1 - warmups; round <= rounds; round++) {
      const found: Partial<Record<ContestantName, Measured>> = {};
      // Rotate which side goes first.
      const first = (round + warmups) % prepared.length;
      for (const side of [...prepared.slice(first), ...prepared.slice(0, first)]) {
        if (side.name === "kraft" && round > KRAFT_ROUNDS_MAX) continue;
        at = `${round <= 0 ? "a warm-up" : `round ${round}`} of ${side.name}`;
        const meter = meterOf(what, side, profile && round === rounds && side.name !== "kraft" ? profiles : undefined);
        const outcome = await forSide(side, () => what.run(side, meter));
        if (outcome !== undefined) found[side.name] = outcome;
      }
      const { odradek, apache, kraft } = found;
      if (round <= 0 || odradek === undefined || apache === undefined) continue;
      const references: Record<string, number> = {};
      for (const [name, measure] of Object.entries(what.references ?? {})) {
        at = `round ${round} of ${name}`;
        await touchMemory(what.fillsGigabytes);
        references[name] = await measure();
      }
      for (const [name, mark] of Object.entries(what.marks ?? {})) references[name] = mark(references);
      measured.push({ odradek, apache, ...(kraft === undefined ? {} : { kraft }), references });
      say(
        `  round ${round}: ${what.figures
          .filter(({ against }) => against === undefined)
          .map(
            ({ key, unit }) =>
              `${key} ${short(odradek[key])} : ${short(apache[key])}${kraft === undefined ? "" : ` : ${short(kraft[key])}`} ${unit}`,
          )
          .join(", ")}${Object.entries(references)
          .map(([name, value]) => `, ${name} ${short(value)}`)
          .join("")}`,
      );
    }
    return rowsOf(what, measured).map((row, index) => (index === 0 ? { ...row, profiles } : row));
  } catch (error) {
    return { case: what.id, title: what.title, failed: `${at}: ${String(error)}` };
  }
}

/** Throws RangeError where a round lacks a figure. */
export function rowsOf(what: Case, rounds: readonly Round[]): Row[] {
  const kraft = rounds.flatMap((round) => (round.kraft === undefined ? [] : [round.kraft]));
  return what.figures.map((figure) => {
    const ours = valuesOf(
      what,
      figure.key,
      rounds.map(({ odradek }) => odradek),
    );
    const theirs =
      figure.against === undefined
        ? valuesOf(
            what,
            figure.key,
            rounds.map(({ apache }) => apache),
          )
        : valuesOf(
            what,
            figure.against,
            rounds.map(({ references }) => references),
          );
    const ratio = quartiles(ratios(ours, theirs));
    return {
      case: `${what.id}/${figure.key}${figure.against === undefined ? "" : `/${figure.against}`}`,
      title: `${what.title}: ${figure.title}`,
      unit: figure.unit,
      better: figure.better,
      ours: spread(ours),
      theirs: spread(theirs),
      kraft: kraft.length === 0 || figure.against !== undefined ? undefined : spread(valuesOf(what, figure.key, kraft)),
      against: figure.against,
      ratio,
      reach: figure.reach,
      holds: figure.reach === undefined ? undefined : holds(ratio, figure.reach, figure.better),
      rounds: rounds.length,
    };
  });
}

function valuesOf(what: Case, key: string, rounds: readonly Measured[]): number[] {
  return rounds.map((measured) => {
    const value = measured[key];
    if (value === undefined || !Number.isFinite(value)) throw new RangeError(`${what.id} gives no ${key}`);
    return value;
  });
}

/** A page that a virtual machine has returned to its host costs four times as much as the write that needs it. */
async function touchMemory(gigabytes: number | undefined): Promise<void> {
  if (gigabytes !== undefined) await drive("touch", { bytes: gigabytes * 1e9 });
}

/** If `profiles` is given, the side is profiled into it. */
function meterOf(what: Case, side: Contestant, profiles: Profiles | undefined): Meter {
  return async (driven, cluster = side) => {
    await touchMemory(what.fillsGigabytes);
    if (profiles === undefined) return withCosts(what, cluster, driven);
    const [measured, profile] = await profiled(
      () => cluster.roots,
      () => withCosts(what, cluster, driven),
    );
    profiles[side.name] = profile;
    return measured;
  };
}

async function withCosts(what: Case, cluster: Contestant, driven: () => Promise<Measured>): Promise<Measured> {
  const before = cpuTimes(cluster.roots);
  // Only on demand: reading the memory use of large processes takes 25 ms of a core, which shows in a p99.
  const watch = what.figures.some(({ key }) => key === "memory") ? new MemoryWatch(() => cluster.roots) : undefined;
  let measured: Measured;
  let memory: number | undefined;
  try {
    measured = await driven();
  } finally {
    memory = watch?.end();
  }
  const cpuSeconds = cpuSecondsBetween(before, cpuTimes(cluster.roots));
  const { bytes } = measured;
  return {
    ...measured,
    ...(memory === undefined ? {} : { memory }),
    ...(bytes === undefined ? {} : { cpu: cpuSeconds / (bytes / 1e9) }),
  };
}

function short(value: number | undefined): string {
  return value === undefined ? "none" : String(Number(value.toPrecision(4)));
}
