import process from "node:process";

/** Whether the exhaustive tests run at their full size, as in .ci/full. */
export const IS_FULL = process.env["ODRADEK_TEST_FULL"] === "1";

/** A count, a size or a step: `short` in .ci/run and .ci/release, and `full` in .ci/full and .ci/soak. */
export function shortOrFull<T>(short: T, full: T): T {
  return IS_FULL ? full : short;
}

/** All the cases in a full run, and otherwise every nth. */
export function everyNth<T>(n: number, cases: readonly T[]): readonly T[] {
  return cases.filter((_, index) => IS_FULL || index % n === 0);
}
