import type { Host } from "../../../host/host.ts";
import { sleep } from "../../../host/wait.ts";
import { requireManifest } from "../../backup/format/manifest.ts";
import { readCuts } from "../journal.ts";
import { standbyError, type Source } from "../site.ts";

interface Search {
  readonly host: Host;
  readonly directory: string;
  readonly reachSource: (() => Promise<Source | undefined>) | undefined;
}

/** With the default interval, a follower has stored its next run this long after the start of the last. */
const NEXT_RUN_MS = 6500;
const POLL_MS = 250;

/** A source that this process cannot reach in time is not lost if the follower has reached it meanwhile. */
export async function findSource({ host, directory, reachSource }: Search): Promise<Source | undefined> {
  if (reachSource === undefined) return undefined;
  const { startedMs: lastRunMs } = await requireManifest(host.disk, directory);
  const askedMs = host.clock.wallMs();
  const source = await reachSource();
  if (source !== undefined) return source;
  await sleep(host.timers, Math.min(NEXT_RUN_MS, Math.max(0, lastRunMs + NEXT_RUN_MS - host.clock.wallMs())));
  const { startedMs: runMs } = await requireManifest(host.disk, directory);
  if (runMs !== lastRunMs && runMs > askedMs)
    throw standbyError(
      "the source has not responded to this command, but the follower still reaches it. " +
        "Name it with --from or --from-bootstrap to lose nothing, or add --without-source",
    );
  return undefined;
}

/** Without the source's ZooKeeper, the last deletions can be trusted only by a follower that never lost its connection. */
export async function awaitFollowersCut({ host, directory }: Search): Promise<void> {
  const cutMs = async (): Promise<number> => (await readCuts(host.disk, directory)).newest?.startedMs ?? 0;
  const askedMs = host.clock.wallMs();
  const waitMs = Math.min(2 * NEXT_RUN_MS, (await cutMs()) + 2 * NEXT_RUN_MS - askedMs);
  const untilMs = host.clock.monotonicMs() + waitMs;
  while (host.clock.monotonicMs() < untilMs && (await cutMs()) < askedMs) await sleep(host.timers, POLL_MS);
}
