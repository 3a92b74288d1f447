/** Multiplies the size of a run. Use `--scale 0.1` to check the harness, never to measure. */
let factor = 1;

export function setScale(scale: number): void {
  factor = scale;
}

/** At least 1. */
export function scaled(amount: number): number {
  return Math.max(1, Math.round(amount * factor));
}
