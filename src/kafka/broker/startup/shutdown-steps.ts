import { toError } from "../../../lib/error.ts";

type Step = () => void | Promise<void>;

/** Undoes a startup, whether it completed or failed halfway. */
export class ShutdownSteps {
  readonly #steps: Step[] = [];

  add(step: Step): void {
    this.#steps.push(step);
  }

  /** Runs `first`, then the added steps in reverse, and returns their errors. A failed step does not stop the rest. */
  async run(...first: Step[]): Promise<Error[]> {
    const failures: Error[] = [];
    for (const step of [...first, ...this.#steps.toReversed()]) {
      try {
        await step();
      } catch (error) {
        failures.push(toError(error));
      }
    }
    return failures;
  }
}
