import { isComplete } from "../check.ts";
import { DamagedFile, type RecordFile, type TopicCopy } from "../format/manifest.ts";
import { encodeEntry, historyDirectory, PastRun, readEntries, type HistoryEntry } from "../format/history.ts";
import { presentCut } from "../format/whole-cut.ts";
import { hasNothingToSplit } from "../transactions.ts";
import type { Transfer } from "../transfer.ts";
import type { Store, Upkeep } from "./store.ts";

/** A run reads the last file, so that one ends once its changes outweigh this and its first entry. */
const CHANGES_MAX = 100_000;
const ENTRIES_MAX = 2000;
/** Only whole files are pruned. */
const FILE_MS_MAX = 7 * 86_400_000;
/** A follower has a run every second. */
const FOLLOWER_INTERVAL_MS = 60_000;

/** Adds what the last run has left to the history. It must come before this run changes the manifest, whose checkpoints store it. */
export async function rememberLastRun(transfer: Transfer, store: Store, { savesIdleRuns }: Upkeep): Promise<void> {
  const { manifest, root } = store;
  const { startedMs, history = [] } = manifest;
  const intervalOf = (ms: number): number => Math.floor(ms / FOLLOWER_INTERVAL_MS);
  const isTooSoon = savesIdleRuns === true && intervalOf(startedMs) === intervalOf(transfer.host.clock.wallMs());
  if (isTooSoon || manifest.topics.length === 0 || history.some(({ offset }) => offset === startedMs)) return;
  const entries = await readLastFile(transfer, root, history);
  const last = new PastRun(entries);
  const whole = (hasNothingToSplit(manifest) && isComplete(manifest)) || presentCut(manifest) !== undefined;
  const changes = last.changesTo(manifest.topics);
  if (changes.length === 0 && whole === last.whole) return;
  const current = mayContinue(entries, startedMs) ? history.at(-1) : undefined;
  const offsets = current === undefined ? new PastRun().changesTo(manifest.topics) : changes;
  const behind = manifest.topics.filter((topic) => isBehind(topic, startedMs)).map(({ number }) => number);
  const batch = encodeEntry({ startedMs, whole, behind, offsets });
  manifest.history = history;
  const copy = { files: history, last: { offset: startedMs - 1, bytes: 0 }, next: startedMs, complete: true };
  const writer = store.writerAt({ directory: historyDirectory(root), copy, current, generation: undefined });
  try {
    const { length: bytes } = batch;
    await writer.append({
      chunks: [batch],
      bytes,
      records: 1,
      last: { offset: startedMs, bytes },
      next: startedMs + 1,
    });
  } finally {
    await writer.close();
  }
}

function isBehind({ retiredMs, seenMs, partitions }: TopicCopy, runMs: number): boolean {
  return retiredMs === undefined && (seenMs !== runMs || partitions.some(({ complete }) => !complete));
}

/** A damaged file is given up, because it would keep every later run from being uploaded. */
async function readLastFile(transfer: Transfer, root: string, history: RecordFile[]): Promise<HistoryEntry[]> {
  const file = history.at(-1);
  try {
    return file === undefined ? [] : await readEntries(transfer.host, root, file);
  } catch (error) {
    if (!(error instanceof DamagedFile)) throw error;
    history.pop();
    transfer.notice(`${error.message}. The backup gives up the groups' earlier offsets in that file.`);
    return [];
  }
}

/** The times in a file ascend and are close together, so a run with a wrong clock gets a file of its own. */
function mayContinue([first, ...later]: readonly HistoryEntry[], startedMs: number): boolean {
  if (first === undefined || later.length >= ENTRIES_MAX) return false;
  const changes = later.reduce((sum, { offsets }) => sum + offsets.length, 0);
  if (changes >= Math.max(CHANGES_MAX, first.offsets.length)) return false;
  return startedMs > (later.at(-1) ?? first).startedMs && startedMs < first.startedMs + FILE_MS_MAX;
}
