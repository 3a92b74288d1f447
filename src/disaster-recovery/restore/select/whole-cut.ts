import { requireTopics } from "../../backup/check.ts";
import { problemsOf, requireManifest, withProblems, type Manifest } from "../../backup/format/manifest.ts";
import { atWholeCut, lastWholeCut } from "../../backup/format/whole-cut.ts";
import {
  hasNothingToSplit,
  recordsAfter,
  summarizeWholeCut,
  transactionsOf,
  wholeCutLine,
} from "../../backup/transactions.ts";
import type { BackupReader } from "../../backup/transfer.ts";
import { must } from "../../../lib/assert.ts";
import { OperationalError } from "../../../lib/error.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { backupRefusal } from "./refusal.ts";
import type { RestoreOptions } from "./selection.ts";

/** The backup as its last run left it, or for --whole-transactions without --until as of its last whole cut. */
export async function readSelectedManifest(reader: BackupReader, options: RestoreOptions): Promise<Manifest> {
  const { disk, clock } = reader.host;
  const manifest = await requireManifest(disk, options.directory);
  requireTopics(manifest, options);
  if (options.wholeTransactions !== true || options.untilMs !== undefined || hasNothingToSplit(manifest))
    return manifest;
  const whole = atWholeCut(manifest);
  if (whole === undefined)
    throw backupRefusal(
      `${options.directory} has no cut with whole transactions: ` +
        `${transactionsOf(manifest).reason ?? "the last run did not finish"}. ` +
        "Use --no-whole-transactions, and check the last transactions before you start the applications",
    );
  reader.notice(wholeCutLine(must(summarizeWholeCut(manifest, clock.wallMs()), "the whole cut")));
  const known = new Set(whole.topics.map(({ name }) => name));
  const unknown = options.topics?.filter((name) => !known.has(name)) ?? [];
  if (unknown.length > 0)
    throw new OperationalError(
      "UNKNOWN_TOPIC_OR_PARTITION",
      `--topic ${someOf(unknown)}: the topic is newer than the last whole cut. Use --no-whole-transactions`,
    );
  noticeLeftBehind(reader, manifest, options);
  const newer = manifest.topics.slice(whole.topics.length).filter(({ name }) => !known.has(name));
  if (newer.length > 0 && options.topics === undefined)
    reader.notice(`These topics are newer than that cut, and are left out: ${someOf(newer.map(({ name }) => name))}.`);
  if (manifest.completeMs === undefined) return whole;
  // A site that dies may lose ZooKeeper first. Configs and access are then those of an earlier run.
  for (const problem of problemsOf(whole)) reader.notice(`In the run of that cut: ${problem}`);
  return withProblems(whole, []);
}

function noticeLeftBehind(reader: BackupReader, manifest: Manifest, { topics }: RestoreOptions): void {
  const later = [...recordsAfter(must(lastWholeCut(manifest), "the whole cut"), manifest)]
    .filter(([name]) => topics?.includes(name) ?? true)
    .toSorted(([, a], [, b]) => b - a);
  if (later.length === 0) return;
  reader.notice(
    `This restore leaves behind ${someOf(later.map(([name, records]) => `${counted(records, "record")} of ${name}`))}. ` +
      `They are not known to be whole: ${transactionsOf(manifest).reason ?? "the last run did not finish"}. ` +
      "To restore them too, use --no-whole-transactions.",
  );
}
