/** A moment in the life of the machine's kernel, and so of its page cache. */
export interface Boot {
  /** Only Linux has one. */
  readonly id: string | undefined;
  readonly uptimeMs: number;
  readonly wallMs: number;
}

/** Whether the machine has booted between the two moments, or is another one. */
export function hasRebooted(earlier: Boot, now: Boot): boolean {
  if (earlier.id !== undefined || now.id !== undefined) return earlier.id !== now.id;
  return now.uptimeMs < earlier.uptimeMs || now.wallMs - now.uptimeMs > earlier.wallMs;
}
