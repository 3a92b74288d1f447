import { run } from "../test/support/harness/processes.ts";
import type { Case, Measured } from "./case.ts";
import type { Clusters } from "./clusters.ts";
import type { Contestant, ContestantName } from "./contestants/contestant.ts";
import { isWarm, meterOf, repeatFor } from "./meter.ts";
import type { Profile } from "./profile.ts";
import { digits } from "./report.ts";
import { rowsOf, type Result } from "./rows.ts";
import { roundSeconds } from "./scale.ts";
import { untilWarm } from "./warm-up.ts";

export interface RunOptions {
  /** Odradek first. */
  readonly sides: readonly ContestantName[];
  readonly rounds: number;
  /** How many more rounds may replace those in which a JVM was compiling. */
  readonly repeats: number;
  /** For the rounds of a timed case that are not counted. */
  readonly warmUpSecondsMax: number;
  readonly profile: boolean;
  readonly say: (line: string) => void;
}

/** A step is abandoned after this long, so that a server that hangs costs only its own case. */
const STEP_SECONDS_MAX = 180;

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
  const limit = what.stepSecondsMax ?? STEP_SECONDS_MAX;
  const step = async (cluster: Contestant, at: string, task: () => Promise<unknown>): Promise<void> => {
    try {
      await task();
    } catch (error) {
      fail(cluster.name, at, error);
      say(`Last output of ${cluster.name}:\n${cluster.recentOutput()}`);
      sides.delete(cluster.name);
      // The cluster's state could affect later cases.
      await clusters.discard(cluster).catch((another: unknown) => fail(cluster.name, "removal", another));
    }
  };
  const round = async (cluster: Contestant, at: string, onProfile?: (made: Profile) => void): Promise<Measured> => {
    const began = performance.now();
    // Otherwise this round could pay for the writeback of an earlier one, which may be another side's.
    await run("sync", [], { timeoutMs: limit * 1000 });
    const pass = (): Promise<Measured> =>
      what.run(cluster, meterOf(what, cluster, onProfile), (line) => say(`    ${line}`));
    const measured = await within(limit, what.timed === true ? repeatFor(roundSeconds(), pass) : pass());
    say(`  ${at}, ${cluster.name}: ${summaryOf(what, measured)} (${digits((performance.now() - began) / 1000)} s)`);
    return measured;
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
  for (const { cluster } of all) await step(cluster, "preparation", () => within(limit, what.prepare?.(cluster)));
  const isIn = ({ name }: Contestant): boolean => sides.has("odradek") && sides.has(name);

  for (const { cluster } of all.toReversed()) {
    if (!isIn(cluster)) continue;
    await step(cluster, "warm-up", async () => {
      const uncounted = (): Promise<Measured> => round(cluster, "warm-up");
      if (what.timed === true) await untilWarm(cluster, { min: 0, max: options.warmUpSecondsMax }, uncounted);
      for (let count = 0; count < (what.warmups ?? 0); count++) await uncounted();
    });
  }

  for (let number = 1; number <= options.rounds + options.repeats; number++) {
    // Rotate which side goes first.
    const first = (number - 1) % Math.max(1, all.length);
    for (const { cluster, rounds } of [...all.slice(first), ...all.slice(0, first)]) {
      if (!isIn(cluster) || rounds.filter(isWarm).length >= options.rounds) continue;
      const at = `round ${number}`;
      const onProfile =
        options.profile && number === 1 ? (made: Profile) => (profiles[cluster.name] = made) : undefined;
      await step(cluster, at, async () => rounds.push(await round(cluster, at, onProfile)));
    }
  }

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
    return value === undefined ? [] : [`${name} ${(100 * value).toFixed(1)} %`];
  };
  const values = figures.map(({ key, unit }) => `${digits(measured[key] ?? Number.NaN)} ${unit}`);
  const { blockedMs } = measured;
  const blocked = blockedMs === undefined ? [] : [`longest blocked write ${digits(blockedMs)} ms`];
  return [...values, ...["busy", "client", "compiler", "other", "backlog"].flatMap(share), ...blocked].join(", ");
}

async function within<T>(seconds: number, task: Promise<T> | T): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`not finished within ${seconds} s`)), seconds * 1000);
  });
  return Promise.race([task, late]).finally(() => clearTimeout(timer));
}
