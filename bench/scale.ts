/** How long a round of a timed case lasts in a published run. */
export const ROUND_SECONDS = 10;

let factor = 1;
let unscaledRoundSeconds = ROUND_SECONDS;

/** Multiplies the size of a run. Published figures use 1. */
export function setScale(scale: number, seconds = ROUND_SECONDS): void {
  factor = scale;
  unscaledRoundSeconds = seconds;
}

export function scaledSeconds(seconds: number): number {
  return Math.max(0.1, seconds * factor);
}

export function roundSeconds(): number {
  return scaledSeconds(unscaledRoundSeconds);
}

/** At least 1. */
export function scaled(amount: number): number {
  return Math.max(1, Math.round(amount * factor));
}
