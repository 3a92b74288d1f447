import type { Timers } from "../../../host/clock.ts";
import { Sleeper } from "../../../host/wait.ts";
import type { MetadataCache } from "./metadata-cache.ts";

/** Resolves with true once `done` holds, which is checked after each update, and with false after `timeoutMs`. */
export async function waitForMetadata(
  metadata: Pick<MetadataCache, "watch">,
  timers: Timers,
  timeoutMs: number,
  done: () => boolean,
): Promise<boolean> {
  let isDone = done();
  if (isDone) return true;
  const sleeper = new Sleeper(timers);
  const stopWatching = metadata.watch(() => {
    isDone = done();
    if (isDone) sleeper.wake();
    return isDone;
  });
  await sleeper.sleep(timeoutMs);
  stopWatching();
  return isDone;
}
