import { DamagedFile, requireManifest, type MetadataVersion } from "../../backup/format/manifest.ts";
import { newestVersion, readVersion } from "../../backup/format/metadata.ts";
import type { StandbyRecord } from "../../../kafka/znodes/standby.ts";
import { must } from "../../../lib/assert.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { lineIf } from "../../../lib/text/wording.ts";
import { mayLackTombstones, omissionsOf } from "../cuts.ts";
import { missingRecordsProblem } from "../directory.ts";
import { finishCut, type CutManifest, type JournaledCuts } from "../journal.ts";
import { noteSchemaIds } from "../move/schema-ids.ts";
import { deferredGroups } from "../newest-offsets.ts";
import type { SourceAccess } from "../plan/access.ts";
import { LOSS_NOTICE, showsLoss } from "../plan/loss.ts";
import { deletedKeysLine } from "../plan/topics.ts";
import { mayHaveGoneBack } from "../rollback.ts";
import { standbyError } from "../site.ts";
import { applyAccess } from "./access.ts";
import { attempt, emptyOutcome, type Applying, type ApplyOptions, type Outcome } from "./context.ts";
import { reportExtraValues } from "./differences.ts";
import { applyGroups } from "./groups.ts";
import { fillTopics } from "./records.ts";
import { applyTopics, stopTopic } from "./topics.ts";
import { trimTopics } from "./trim.ts";

/** Makes the standby what the source was at the newest cut. It is safe to interrupt and to repeat. Needs APPLY_LOCK. */
export async function applyCut(options: ApplyOptions, cuts: JournaledCuts, record: StandbyRecord): Promise<Outcome> {
  const applying = await prepareApplying(options, cuts);
  const { outcome } = applying;
  const access = await readSourceAccess(applying);
  // First, so that no record is ever open to more users than at the source.
  if (applying.cut.selection === undefined) await applyAccess(applying, access, record.operators);
  else await attempt(outcome, "note the records' schema ids", () => noteSchemaIds(applying));
  await attempt(outcome, "apply the cut", async () => {
    const ready = await applyTopics(applying, access.removable);
    const diverged = await fillTopics(applying, ready);
    for (const name of diverged) await stopTopic(applying, name, "diverged");
    const copies = ready.filter((copy) => !diverged.has(copy.name) && !outcome.damaged.includes(copy));
    pushAll(outcome.problems, copies.filter(mayLackTombstones).map(deletedKeysLine));
    // A group must not get ahead of what it has written, in case the directory is lost too.
    if (outcome.failures.length === 0) await applyGroups(applying, copies);
    await trimTopics(applying, copies);
    reportExtraValues(outcome, copies);
  });
  if (outcome.failures.length === 0) await finishCut(options.host.disk, options.directory, cuts);
  return outcome;
}

export async function prepareApplying(
  options: ApplyOptions,
  { applied, newest, manifest: known }: JournaledCuts,
): Promise<Applying> {
  const cut = must(newest, "a cut to apply");
  const manifest = known ?? (await requireManifest(options.host.disk, options.directory));
  const problem = missingRecordsProblem(options.directory, manifest, cut);
  if (problem !== undefined) throw standbyError(problem);
  const isLossKnown = showsLoss(applied, cut);
  const hasLoss = isLossKnown || mayHaveGoneBack(applied, cut);
  const notices = [...lineIf(isLossKnown, LOSS_NOTICE), ...omissionsOf(cut)];
  return { ...options, cut, applied, hasLoss, manifest, outcome: { ...emptyOutcome(), notices } };
}

/** What only the versions before the applied cut had is already gone from the standby. */
async function readSourceAccess(applying: Applying): Promise<SourceAccess> {
  const { host, directory, manifest, cut, applied, hasLoss, outcome } = applying;
  const { versions } = manifest;
  // A run may correct the time of the newest version, so a cut's version is found by the one before it.
  const indexOf = (one: CutManifest | undefined): number => versions.indexOf(one?.versions.at(-2) ?? -1) + 1;
  const history: MetadataVersion[] = [];
  for (const sinceMs of versions.slice(indexOf(applied), indexOf(cut) + 1))
    try {
      history.push(await readVersion(host.disk, directory, manifest, sinceMs));
    } catch (error) {
      if (!(error instanceof DamagedFile)) throw error;
      outcome.problems.push(`The standby may keep outdated passwords, ACLs or quotas: ${error.message}.`);
    }
  const wanted = newestVersion(cut, history.at(-1)?.credentials ?? []);
  history.push(wanted);
  return { wanted, history, removable: hasLoss ? [wanted] : history };
}

function partialCutOf(cut: CutManifest): StandbyRecord["partialCut"] {
  return cut.completeMs === cut.startedMs ? undefined : { timeMs: cut.startedMs, deferredGroups: deferredGroups(cut) };
}

/** What the znode says once `applyCut` has ended. */
export function reportOf(
  cut: CutManifest,
  { failures, problems, notices, differences }: Outcome,
): Partial<StandbyRecord> {
  const lacking = problems.length > 0 ? "some topics or groups do not follow" : undefined;
  return {
    ...(failures.length === 0 && { cutMs: cut.completeMs, partialCut: partialCutOf(cut) }),
    doubt: cut.transactions?.reason ?? lacking,
    problems: [...problems, ...failures],
    notices,
    differences,
  };
}
