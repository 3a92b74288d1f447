/** Multiplies the size of a run. Published figures use 1. */
let factor = 1;

export function setScale(scale: number): void {
  factor = scale;
}

export function scaledSeconds(seconds: number): number {
  return Math.max(0.1, seconds * factor);
}

/** At least 1. */
export function scaled(amount: number): number {
  return Math.max(1, Math.round(amount * factor));
}
