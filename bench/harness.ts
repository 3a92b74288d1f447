import { run } from "../test/support/harness/processes.ts";
import type { Case, Measured } from "./case.ts";
import type { Clusters } from "./clusters.ts";
import type { Contestant, ContestantName } from "./contestants/contestant.ts";
import { isWarm, meterOf } from "./meter.ts";
import type { Profile } from "./profile.ts";
import { digits } from "./report.ts";
import { rowsOf, type Result } from "./rows.ts";

export interface RunOptions {
  /** Odradek first. */
  readonly sides: readonly ContestantName[];
  readonly rounds: number;
  /** How many more rounds may replace those in which a JVM was compiling. */
  readonly repeats: number;
  /** Whether there is time for such a round. */
  readonly hasTime: () => boolean;
  readonly profile: boolean;
  readonly say: (line: string) => void;
}

/** A step is abandoned after this long, so that a server that hangs costs only its own case. */
const STEP_SECONDS_MAX = { core: 60, full: 900 } as const;

interface Side {
  readonly cluster: Contestant;
  readonly rounds: Measured[];
}

/** Runs a case, alternating between the sides. A side that fails leaves the case, and the others go on. */
export async function runCase(what: Case, clusters: Clusters, options: RunOptions): Promise<Result> {
  const { say } = options;
  const failures: string[] = [];
  const profiles: Partial<Record<ContestantName, Profile>> = {};
  const sides = new Map<ContestantName, Side>();
  const fail = (name: ContestantName, at: string, error: unknown): void => {
    failures.push(`${name}, ${at}: ${String(error)}`);
    say(`  FAILED: ${failures.at(-1)}`);
  };
  const limit = what.stepSecondsMax ?? STEP_SECONDS_MAX[what.core === true ? "core" : "full"];
  const step = async (cluster: Contestant, at: string, task: () => Promise<unknown> | undefined): Promise<void> => {
    try {
      await within(limit, task());
    } catch (error) {
      fail(cluster.name, at, error);
      say(`Last output of ${cluster.name}:\n${cluster.recentOutput()}`);
      sides.delete(cluster.name);
      // The cluster's state could affect later cases.
      await clusters.discard(cluster).catch((another: unknown) => fail(cluster.name, "removal", another));
    }
  };

  // Odradek warms up last, because V8 discards code and the pool its buffers while a JVM takes minutes.
  for (const name of options.sides.toReversed()) await clusters.get(name).catch(() => undefined);
  for (const name of options.sides) {
    await clusters.get(name).then(
      (cluster) => sides.set(name, { cluster, rounds: [] }),
      (error: unknown) => fail(name, "start", error),
    );
  }
  const all = [...sides.values()];
  const began = performance.now();
  for (const { cluster } of all) await step(cluster, "preparation", () => what.prepare?.(cluster));
  // Flush what the preparation wrote, so that writeback does not slow a round.
  if (what.prepare !== undefined) await run("sync", [], { timeoutMs: limit * 1000 });

  const isDue = ({ rounds }: Side): boolean =>
    rounds.length < options.rounds || (rounds.filter(isWarm).length < options.rounds && options.hasTime());
  for (let round = 1 - (what.warmups ?? 0); round <= options.rounds + options.repeats; round++) {
    // Rotate which side goes first.
    const first = Math.max(0, round - 1) % Math.max(1, all.length);
    for (const side of [...all.slice(first), ...all.slice(0, first)]) {
      const { cluster } = side;
      if (!sides.has("odradek") || !sides.has(cluster.name) || !isDue(side)) continue;
      const at = round < 1 ? "warm-up" : `round ${round}`;
      const onProfile = options.profile && round === 1 ? (made: Profile) => (profiles[cluster.name] = made) : undefined;
      await step(cluster, at, async () => {
        const roundBegan = performance.now();
        const measured = await what.run(cluster, meterOf(what, cluster, onProfile));
        const seconds = (performance.now() - roundBegan) / 1000;
        if (round >= 1) side.rounds.push(measured);
        say(`  ${at}, ${cluster.name}: ${summaryOf(what, measured)} (${digits(seconds)} s)`);
      });
    }
  }
  for (const { cluster } of sides.values()) await step(cluster, "clean-up", () => what.clean?.(cluster));

  const rounds = Object.fromEntries(all.map((side) => [side.cluster.name, side.rounds]));
  const result = { id: what.id, title: what.title, seconds: (performance.now() - began) / 1000, rounds, profiles };
  try {
    return { ...result, failures, rows: rowsOf(what, rounds) };
  } catch (error) {
    return { ...result, failures: [...failures, String(error)], rows: [] };
  }
}

function summaryOf({ figures }: Case, measured: Measured): string {
  const share = (name: string): string[] => {
    const value = measured[`${name}Share`];
    return value === undefined ? [] : [`${name} ${Math.round(100 * value)} %`];
  };
  const values = figures.map(({ key, unit }) => `${digits(measured[key] ?? Number.NaN)} ${unit}`);
  return [...values, ...share("client"), ...share("compiler")].join(", ");
}

async function within(seconds: number, task: Promise<unknown> | undefined): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise((_, reject) => {
    timer = setTimeout(() => reject(new Error(`not finished within ${seconds} s`)), seconds * 1000);
  });
  await Promise.race([task, late]).finally(() => clearTimeout(timer));
}
