import { sumOf } from "../../../lib/collections/lists.ts";
import { lineIf, sizeText, someOf } from "../../../lib/text/wording.ts";
import { POLICIES } from "../../rules/policies.ts";
import type { SelectedTopic, Selection } from "../select/selection.ts";
import type { Refusal } from "./actions.ts";
import { conflictOf } from "./renumber.ts";
import { replicasAfter } from "./replace.ts";
import { lacksRecordsUntil } from "./replacement.ts";
import type { FoundReplacement, TargetSurvey } from "./survey.ts";

/** Why a restore cannot run. One run names every reason. */
export function refusalsOf(selection: Selection, survey: TargetSurvey): Refusal[] {
  if (!POLICIES[selection.way].writesRecords) return [];
  return [
    ...conflicts(selection, survey),
    ...missingBrokers(selection, survey),
    ...replacementObstacles(survey),
    ...renumberings(selection, survey),
  ];
}

function renumberings({ topics, options }: Selection, survey: TargetSurvey): Refusal[] {
  if (options.keepOffsets !== true) return [];
  const isBegun = (topic: SelectedTopic): boolean =>
    topic.way === "renumber" && conflictOf(survey, topic) === undefined;
  const begun = topics.filter(isBegun).map(({ name }) => `an earlier run has begun to renumber ${name}`);
  const refilled = survey.live.filter(({ partitions }) => partitions.some(({ loss }) => loss?.scan !== undefined));
  return [...begun, ...refilled.map(({ name }) => `${name} needs a refill`)]
    .slice(0, 1)
    .map((cause) => ({ reason: renumberingRefusal(cause), details: [] }));
}

export function renumberingRefusal(reason: string): string {
  return `the records would get new offsets: ${reason}. To accept that, leave out --keep-offsets`;
}

function conflicts({ topics, options }: Selection, survey: TargetSurvey): Refusal[] {
  const lines = topics.flatMap((topic) => conflictOf(survey, topic) ?? []).toSorted();
  const advice =
    options.topics === undefined
      ? "Name the topics that you want with --topic, which also refills or replaces one, or give one another name with --topic and --as. " +
        "For configs, users and ACLs, use --metadata-only"
      : "Restore each under an unused name with --as, or delete it first if you need none of its records";
  return lines.length === 0 ? [] : [{ reason: `these topics are in the way. ${advice}:`, details: lines }];
}

function missingBrokers({ topics }: Selection, survey: TargetSurvey): Refusal[] {
  const { downBrokers, replicasMax } = survey;
  const short = topics.filter(({ name, copy }) => !survey.topics.has(name) && copy.replicationFactor > replicasMax);
  if (downBrokers.length === 0 || short.length === 0) return [];
  const reason =
    `broker ${someOf(downBrokers)} is down, and the others are too few for the replicas of ${someOf(short.map(({ name }) => name))}. ` +
    "Start it. To go on without it, first create each topic with " +
    `odradek topics create TOPIC --partitions 1 --replication-factor ${replicasMax}`;
  return [{ reason, details: [] }];
}

function replacementObstacles({ replacements, replacing, downBrokers, replicasMax }: TargetSurvey): Refusal[] {
  const toDelete = replacements.filter(({ stage }) => stage === "present");
  if (replacing === undefined) return [];
  const lacksBrokers = toDelete.some((found) => replicasAfter(found, Infinity) > replicasMax);
  const down = downBrokers.filter((id) => lacksBrokers || toDelete.some(({ brokers }) => brokers.includes(id)));
  const active = [...new Set(toDelete.flatMap(({ activeGroups }) => activeGroups))].toSorted();
  const toSave = sumOf(toDelete, ({ present }) => sumOf(present.partitions, ({ bytes = 0 }) => bytes));
  const toStage = sumOf(toDelete, (found) => (found.replacement.kind === "recreated" ? newerBytesOf(found) : 0));
  const growth = sumOf(toDelete, (found) => {
    const freed = found.present.replicationFactor * sumOf(found.present.partitions, ({ bytes = 0 }) => bytes);
    const restored = sumOf(found.topic.partitions, ({ bytes }) => bytes) + newerBytesOf(found);
    return replicasAfter(found, replicasMax) * restored - freed;
  });
  const { canDelete, savingBytes, brokersBytes } = replacing;
  const lines = [
    ...lineIf(down.length > 0, `Broker ${someOf(down)} is down. Start it, so that the topic gets all its replicas.`),
    ...lineIf(!canDelete, "The brokers have delete.topic.enable=false. Restore under another name with --as."),
    ...lineIf(
      active.length > 0,
      `These groups have members, which would skip restored records: ${someOf(active)}. Stop them.`,
    ),
    ...lineIf(
      toSave + toStage > savingBytes,
      `Saving needs ${sizeText(toSave + toStage)} in ${toDelete[0]?.replacement.saved}, whose disk has ${sizeText(savingBytes)} free. ` +
        "Free some space, or name another directory with --save-to.",
    ),
    ...lineIf(
      growth > brokersBytes,
      `The brokers need ${sizeText(growth)} more, and their disks have ${sizeText(brokersBytes)} free. Free some space, or add a disk.`,
    ),
  ];
  const names = someOf(toDelete.map(({ topic }) => topic.name));
  return lines.length === 0 ? [] : [{ reason: `${names} cannot be replaced now:`, details: lines }];
}

/** About how much of the present topic follows the backup's records. */
function newerBytesOf({ replacement, present, topic: { copy } }: FoundReplacement): number {
  if (replacement.kind === "rewound" && !lacksRecordsUntil(replacement, copy)) return 0;
  return sumOf([...present.partitions.entries()], ([index, { sourceStart = 0, next, bytes = 0 }]) => {
    const copiedEnd = replacement.kind === "recreated" ? 0 : (copy.partitions[index]?.next ?? 0);
    const newer = next - Math.max(sourceStart, copiedEnd);
    return newer <= 0 ? 0 : Math.round((bytes * newer) / (next - sourceStart));
  });
}
