import { endPositionOf } from "../../backup/copies.ts";
import type { Manifest, TopicCopy } from "../../backup/format/manifest.ts";
import { asTopicConfigs, mayDeleteMore } from "../../rules/defaults.ts";
import { effectiveConfigs, hasOwnConfigs } from "../../backup/topic-configs.ts";
import { copyRestoreId, hasRestoreMark, markInProducerId } from "../../../kafka/marks/marks.ts";
import { isRetentionSuspended } from "../../../kafka/marks/suspended-retention.ts";
import type { SelectedTopic, Selection } from "../select/selection.ts";
import { stepsOf, type Planning } from "./steps.ts";
import type { TargetSurvey, UsedPartition } from "./survey.ts";

/** The rules for a repeated restore, which keeps another cluster up to date. */

/** Whether an earlier restore of this backup has written to the cluster, and this one brings it up to date. */
export function isRepeatedRestore({ way, manifest, options }: Selection, survey: TargetSurvey): boolean {
  const selectsOther = [options.untilMs, options.copy, options.newName].some((option) => option !== undefined);
  if (way !== "restore" || survey.isSource || selectsOther) return false;
  return manifest.topics.some((copy) =>
    (survey.topics.get(copy.name)?.used ?? []).some((used) => endsWithCopy(used, manifest, copy)),
  );
}

function endsWithCopy({ partition, writer }: UsedPartition, manifest: Manifest, copy: TopicCopy): boolean {
  const stored = copy.partitions[partition];
  if (stored === undefined || typeof writer !== "number") return false;
  return markInProducerId(writer, copyRestoreId(manifest, copy), endPositionOf(stored)) !== undefined;
}

/** Whether the cluster has the topic as it was before the source recreated it, and no application has written to it since. */
export function holdsEarlierCopy({ manifest }: Selection, survey: TargetSurvey, { copy }: SelectedTopic): boolean {
  const withRecords = (survey.topics.get(copy.name)?.used ?? []).filter(({ start, end }) => start < end);
  return manifest.topics
    .filter(({ name, number }) => name === copy.name && number < copy.number)
    .some((earlier) => withRecords.every((used) => endsWithCopy(used, manifest, earlier)));
}

export function recreatedLine({ name }: SelectedTopic, conflict: string): string {
  return (
    `Topic ${name} was not restored, because the source has recreated or truncated it, and here ${conflict}. ` +
    "So this cluster lacks what transactions and groups have written to it since. If you need none of its records here, " +
    "delete the topic in this cluster, and restore again."
  );
}

/** A restore changes no config of an existing topic, so a retention that the source has raised stays low. */
export function retentionWarnings({ options, survey, plan }: Planning, { name, copy }: SelectedTopic): string[] {
  const found = survey.topics.get(name);
  if (found === undefined || hasRestoreMark(found.overrides)) return [];
  if (!hasOwnConfigs(copy) || isRetentionSuspended(copy.configs) || isRetentionSuspended(found.overrides)) return [];
  const newDefaults = asTopicConfigs(stepsOf(plan, "add-defaults")[0]?.configs ?? {});
  const effective = { ...found.effective, ...newDefaults, ...found.overrides };
  const hasLimits = options.keepRecords !== true && effective["cleanup.policy"]?.includes("delete") === true;
  return ["cleanup.policy", ...(hasLimits ? ["retention.ms", "retention.bytes"] : [])].flatMap((key) => {
    const [here, atSource] = [effective[key], effectiveConfigs(copy)[key]];
    if (here === undefined || atSource === undefined || !mayDeleteMore(key, here, atSource)) return [];
    return `Topic ${name} deletes records here that the source keeps: its ${key} is ${here}, and the source's is ${atSource}.`;
  });
}
