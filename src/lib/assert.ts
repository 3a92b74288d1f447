/** A broken invariant. Never caught: it reaches `Host.fail` and stops the node before it can write bad data. */
export class AssertionFailure extends Error {
  override readonly name = "AssertionFailure";
}

/** An interpolated message is built even if the check passes. On hot paths, write `if (broken) assert(false, …)`. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionFailure(message);
}

/** Exhaustiveness check for a switch over a discriminated union. */
export function assertNever(value: never): never {
  throw new AssertionFailure(`unexpected ${JSON.stringify(value)}`);
}

/** Asserts that the value is neither null nor undefined, and returns it. */
export function must<T>(value: T | undefined | null, what: string): T {
  if (value === undefined || value === null) throw new AssertionFailure(`missing ${what}`);
  return value;
}
