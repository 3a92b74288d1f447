import type { Host } from "../../host/host.ts";
import { errorCode } from "../../lib/error.ts";

/** A cause that returns after this long is a new outage. */
const FORGET_AFTER_MS = 60_000;

/** A client's `onWait` that prints each cause once, however many partitions or groups it holds up. */
export function waitReporter(
  { clock }: Host,
  err: (line: string) => void,
): (cause: Error, retryTimeoutMs: number) => void {
  const seenMs = new Map<string | undefined, number>();
  return (cause, retryTimeoutMs) => {
    const [code, nowMs] = [errorCode(cause), clock.monotonicMs()];
    const isNew = nowMs - (seenMs.get(code) ?? -Infinity) >= FORGET_AFTER_MS;
    seenMs.set(code, nowMs);
    const limit = retryTimeoutMs === Infinity ? "" : ` for up to ${retryTimeoutMs / 1000} s`;
    if (isNew) err(`retrying${limit}: ${cause.message}`);
  };
}
