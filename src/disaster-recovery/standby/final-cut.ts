import { partitionName } from "../../admin/partitions.ts";
import { locate } from "../backup/cluster-reads.ts";
import { problemsOf, requireManifest, type TopicCopy } from "../backup/format/manifest.ts";
import { LOCK } from "../backup/save/store.ts";
import { selectorOf } from "../backup/selection.ts";
import type { Host } from "../../host/host.ts";
import { sleep } from "../../host/wait.ts";
import { ignoreCodes } from "../../lib/error.ts";
import { someOf } from "../../lib/text/wording.ts";
import { changedTopics, currentCopies, cutOf } from "./cuts.ts";
import { awaitLock, readCuts, type CutManifest } from "./journal.ts";
import { standbyError, type Source } from "./site.ts";
import { backUpSource, type RunOptions, type SourceRun } from "./source-run.ts";

/** The last cut of a planned move, which has everything that the source has. */

/** For this long, no partition may grow and no group may move. It is also the time for a leader to apply a limit that it has confirmed. */
const STILL_MS = 2000;
/** A follower's run can wait for several timeouts. */
const RUN_TIMEOUTS = 3;

/**
 * Calls `close` once the source stands still, and then compares again. Throws ERR_STANDBY if it does not stand still within
 * the timeout. Needs APPLY_LOCK, at which a follower waits.
 */
export async function takeFinalCut(
  host: Host,
  source: Source,
  clusterId: string,
  options: RunOptions,
  close: (copies: readonly TopicCopy[]) => Promise<void>,
): Promise<CutManifest> {
  const { directory, timeoutMs } = options;
  const { newest: previous } = await readCuts(host.disk, directory);
  const run = async (): Promise<SourceRun> => {
    const lock = await awaitLock(host, `${directory}/${LOCK}`, RUN_TIMEOUTS * timeoutMs);
    if (lock === undefined)
      throw sourceRefusal("the follower is still reading it. Wait until odradek standby status shows little lag");
    await lock.release();
    return backUpSource(source, clusterId, options);
  };
  const takeCut = async (): Promise<CutManifest> => {
    // The follower may begin one more run, and get the directory first.
    const result = (await run().catch(ignoreCodes("ERR_BACKUP"))) ?? (await run());
    return cutOf(await requireManifest(host.disk, directory), result, previous);
  };
  let earlier = await takeCut();
  const closed = new Set<string>();
  for (const untilMs = host.clock.monotonicMs() + timeoutMs; ;) {
    await sleep(host.timers, STILL_MS);
    const cut = await takeCut();
    const obstacle = await obstacleTo(source, earlier, cut);
    earlier = cut;
    if (obstacle !== undefined) {
      if (host.clock.monotonicMs() >= untilMs) throw sourceRefusal(obstacle);
      continue;
    }
    const open = currentCopies(cut).filter(({ name }) => !closed.has(name));
    // No transaction is open, so none is split, even on brokers that cannot pause them.
    if (open.length === 0) return { ...cut, transactions: { whole: true } };
    await close(open);
    for (const { name } of open) closed.add(name);
  }
}

async function obstacleTo(source: Source, earlier: CutManifest, cut: CutManifest): Promise<string | undefined> {
  const [problem] = problemsOf(cut);
  if (problem !== undefined) return `it does not deliver everything. ${problem.replace(/\.$/, "")}`;
  const changed = changedTopics(earlier, cut);
  if (changed.length > 0) return `applications still use ${someOf(changed)}. Stop them, and run this command again`;
  const longer = await partitionsBeyond(source, cut);
  if (longer.length === 0) return undefined;
  return `there are open transactions or new records in ${someOf(longer)}. Stop the producers, and wait for their transactions to end`;
}

/** The source's partitions that do not end where the cut does. */
export async function partitionsBeyond(source: Source, cut: CutManifest): Promise<string[]> {
  const copies = new Map(currentCopies(cut).map((copy) => [copy.name, copy]));
  const isSelected = selectorOf(cut.selection);
  const topics = await source.admin.cluster.topics({ internal: false });
  const partitions = topics
    .filter(({ name }) => isSelected(name))
    .flatMap(({ name: topic, partitions: all }) =>
      all.map(({ index: partition }) => ({
        topic,
        partition,
        end: copies.get(topic)?.partitions[partition]?.next ?? 0,
      })),
    );
  const located = await locate(source, partitions);
  return located.filter(({ target, bounds }) => bounds.end !== target.end).map(({ target }) => partitionName(target));
}

export function sourceRefusal(reason: string): Error {
  return standbyError(
    `the standby has not taken over. The source responds, but ${reason}. To give up what the standby lacks, add --without-source`,
  );
}
