import { instabilityOf, recentRebalances } from "../../kafka/protocol/group-activity/rules.ts";
import { isUndecided, ofStuckMembers, stallOf } from "../../kafka/protocol/group-activity/stalls.ts";
import type { PartitionProgress, PastStall } from "../../kafka/protocol/group-activity/types.ts";
import { must } from "../../lib/assert.ts";
import { maxOf } from "../../lib/collections/lists.ts";
import { operand } from "../../lib/text/shell-word.ts";
import { counted, durationText, lineIf, someOf } from "../../lib/text/wording.ts";
import type { RecordPlace } from "../records-at.ts";
import type { ApplicationFinding } from "./finding.ts";
import type { GroupFacts } from "./group-survey.ts";
import { CAUSE_TEXTS, clientText, cureOf } from "./rebalance-causes.ts";

const OFFSETS_SHOWN_MAX = 50;

export function groupFindings(facts: GroupFacts): ApplicationFinding[] {
  return [...rebalancingFindings(facts), ...stuckFindings(facts)];
}

/** The ids of the groups that have no finding of a stuck member, although they may have such a member. */
export function undecidedGroups(groups: readonly GroupFacts[]): string[] {
  const isOpen = ({ stalls, events, isNewlyLoaded, pastStalls }: GroupFacts): boolean =>
    pastStalls.length === 0 &&
    stalls.every((progress) => stallOf(progress, events) === undefined) &&
    (isNewlyLoaded || stalls.some((progress) => isUndecided(progress, events)));
  return groups.filter(isOpen).map(({ group }) => group);
}

export function undecidedLines(groups: readonly GroupFacts[]): string[] {
  const ids = undecidedGroups(groups);
  const which = ids.length === 1 ? `group ${someOf(ids)} is` : `groups ${someOf(ids)} are`;
  return lineIf(
    ids.length > 0,
    `We cannot tell yet whether ${which} stuck. A coordinator first needs to see a group's usual commits, and it ` +
      "starts again when it restarts or moves.",
  );
}

/** Why the facts have no history, or undefined if they have one. */
export function missingHistoryText({ group, history }: GroupFacts): string | undefined {
  if (history === "kept") return undefined;
  const reason =
    history === "unsupported" ? "keeps no history, as Apache Kafka's brokers do not" : "did not report its history";
  return `The coordinator of group ${group} ${reason}, so its rebalances and how long its offsets have stood still are unknown.`;
}

function rebalancingFindings({ group, events }: GroupFacts): ApplicationFinding[] {
  const instability = instabilityOf(events);
  if (instability === undefined) return [];
  const byCause = [...Map.groupBy(instability.events, ({ cause }) => cause).values()];
  const commonest = byCause.reduce((most, same) => (same.length > most.length ? same : most));
  const last = must(commonest.at(-1), "an event of an unstable group");
  const { count, withinMs } = recentRebalances(events);
  const reason = last.reason === "" ? "" : `, saying "${last.reason}"`;
  return [
    {
      severity: "warning",
      code: "group-rebalancing",
      group,
      message:
        `Group ${group} has rebalanced ${counted(count, "time")} in the last ${durationText(withinMs)}. ` +
        `A member ${CAUSE_TEXTS[last.cause]} at least ${counted(commonest.length, "time")}, most recently ` +
        `${clientText(last)}, ${durationText(last.ageMs)} ago${reason}.`,
      fix: cureOf(last),
      commands: [`odradek groups describe --activity ${operand(group)}`],
    },
  ];
}

function stuckFindings(facts: GroupFacts): ApplicationFinding[] {
  const byMember = <T extends PartitionProgress>(stalls: readonly T[]): T[][] => [
    ...Map.groupBy(stalls, ({ memberId }) => memberId).values(),
  ];
  const members = [...byMember(ofStuckMembers(facts.stalls, facts.events)), ...byMember(facts.pastStalls)];
  return members.flatMap((partitions) => stuckFinding(facts, partitions) ?? []);
}

/** Takes the partitions of one member. */
function stuckFinding(
  { group, events, surveyedAtMs }: GroupFacts,
  partitions: readonly (PartitionProgress & Partial<PastStall>)[],
): ApplicationFinding | undefined {
  const waitedMsOf = ({ waiting }: PartitionProgress): number => waiting?.waitedMs ?? 0;
  const [longest] = partitions.toSorted((a, b) => waitedMsOf(b) - waitedMsOf(a));
  if (longest?.waiting === undefined) return undefined;
  const { topic, partition, waiting, seenAgoMs } = longest;
  const committed = partitions
    .toSorted((a, b) => a.unmovedMs - b.unmovedMs || a.partition - b.partition)
    .slice(0, OFFSETS_SHOWN_MAX)
    .map((one) => ({ topic: one.topic, partition: one.partition, offset: one.offset }));
  const names = someOf(
    partitions.filter((one) => one.waiting !== undefined).map((one) => `${one.topic}-${one.partition}`),
  );
  const since = new Date(surveyedAtMs - (seenAgoMs ?? 0) - longest.memberUnmovedMs)
    .toISOString()
    .replace(/\.\d+Z$/, "Z");
  const standstill = `advanced in any partition for ${durationText(longest.memberUnmovedMs)}, since ${since}.`;
  const message =
    seenAgoMs === undefined
      ? [
          `Group ${group} is stuck: ${clientText(longest)} has not ${standstill} Records wait in ${names}, the oldest ` +
            `for at least ${durationText(waiting.waitedMs)}.`,
          ...behaviourLines(longest, partitions, events),
        ]
      : [
          `Group ${group} was stuck ${durationText(seenAgoMs)} ago, and has not moved on in ${names}.`,
          `By then, ${clientText(longest)} had not ${standstill}`,
        ];
  const fix = [
    "Look in that client's log for a call that hangs, a record that it retries or crashes on, or a batch that takes " +
      "unusually long. The brokers cannot tell which record it is working on. Most clients commit after processing, " +
      "so the record is at a committed offset or later in that batch. librdkafka by default commits before " +
      "processing, so the record is just before a committed offset, and a restart skips it.",
    "Java's consumers by default also get aborted records, which these commands print with --isolation read_uncommitted.",
    ...lineIf(
      partitions.every(({ lag }) => lag <= 1),
      "A client that has processed a record must commit the record's offset plus one.",
    ),
    partitions.length > committed.length
      ? `Check the records just before and at the ${committed.length} of ${partitions.length} offsets that moved last:`
      : "Check the records just before and at each committed offset:",
  ];
  return {
    severity: "warning",
    code: "partition-stuck",
    group,
    topic,
    partition,
    offset: waiting.offset,
    committed,
    ...(seenAgoMs !== undefined && { isPast: true }),
    message: message.join(" "),
    fix: fix.join(" "),
    commands: committed.map((at) =>
      at.offset === 0 ? printRecordCommand(at, 1) : printRecordCommand({ ...at, offset: at.offset - 1 }, 2),
    ),
  };
}

function behaviourLines(
  { goneMs, isRepeated }: PartitionProgress,
  partitions: readonly PartitionProgress[],
  events: GroupFacts["events"],
): string[] {
  const attempts = maxOf(
    partitions.map((progress) => stallOf(progress, events)?.attempts ?? 0),
    0,
  );
  const why = attempts > 1 ? "" : ", perhaps because it had stopped polling";
  return [
    ...lineIf(goneMs === undefined && isRepeated, "The client has committed the same offset again."),
    ...lineIf(goneMs !== undefined, `The client left ${durationText(goneMs ?? 0)} ago${why}.`),
    ...lineIf(attempts > 1, `It has restarted ${counted(attempts, "time")} without getting further.`),
  ];
}

export function printRecordCommand({ topic, partition, offset }: RecordPlace, count: number): string {
  const options = `--partition ${partition} --offset ${offset} --max ${count} --to-end --json`;
  return topic.startsWith("-")
    ? `odradek consume ${options} ${operand(topic)}`
    : `odradek consume ${operand(topic)} ${options}`;
}
