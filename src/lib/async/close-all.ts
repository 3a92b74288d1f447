export interface Closable {
  close(): Promise<void>;
}

/** Closes each in order, with a `pause` after it, even if an earlier one fails. Rejects with the first failure. */
export async function closeAll(
  open: Iterable<Closable | undefined>,
  pause?: () => Promise<void> | undefined,
): Promise<void> {
  const failures: unknown[] = [];
  for (const one of open) {
    try {
      await one?.close();
    } catch (error) {
      failures.push(error);
    }
    if (pause !== undefined) await pause();
  }
  if (failures.length > 0) throw failures[0];
}
