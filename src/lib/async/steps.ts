/**
 * Work that can be interrupted between its steps. Each step yields what it cost, where 1 is about the cost of handling
 * one item of a request.
 */
export type Steps<T> = Generator<number, T, void>;

/** Runs all steps at once. */
export function runSteps<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
