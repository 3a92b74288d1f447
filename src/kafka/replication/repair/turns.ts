import { within } from "../../../host/wait.ts";
import type { RepairContext } from "./context.ts";

/** Runs `task` once. If it becomes urgent while it waits behind throttled work, it moves to the other queue. */
export async function runInTurn<T>(
  context: Pick<RepairContext, "host" | "turns" | "retryMs">,
  isThrottled: () => boolean,
  task: () => Promise<T>,
): Promise<T> {
  const { host, turns } = context;
  if (!isThrottled()) return turns.urgent.run(task);
  let running: Promise<T> | undefined;
  const runOnce = (): Promise<T> => (running ??= task());
  const queued = turns.background.run(runOnce);
  for (;;) {
    if (running !== undefined) return queued;
    if (!isThrottled()) return turns.urgent.run(runOnce);
    await within(host.timers, context.retryMs(), queued);
  }
}
