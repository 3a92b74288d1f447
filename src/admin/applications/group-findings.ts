import { instabilityOf, recentRebalances } from "../../kafka/protocol/group-activity/rules.ts";
import { isUndecided, stallOf, type Stall, UNKNOWN_HABIT_MS } from "../../kafka/protocol/group-activity/stalls.ts";
import type { PartitionProgress } from "../../kafka/protocol/group-activity/types.ts";
import { must } from "../../lib/assert.ts";
import { grouped } from "../../lib/collections/lists.ts";
import { operand } from "../../lib/text/shell-word.ts";
import { counted, durationText, someOf } from "../../lib/text/wording.ts";
import type { RecordPlace } from "../records-at.ts";
import type { ApplicationFinding } from "./finding.ts";
import type { GroupFacts } from "./group-survey.ts";
import { CAUSE_TEXTS, clientText, cureOf } from "./rebalance-causes.ts";

/** A blocked member stops all of its partitions. */
const STUCK_SHOWN_MAX = 5;

export function groupFindings(facts: GroupFacts): ApplicationFinding[] {
  return [...rebalancingFindings(facts), ...stuckFindings(facts)];
}

/** This is no finding, because the group may commit rarely. It follows each move of a stuck group's coordinator. */
export function undecidedText({ group, stalls, events }: GroupFacts): string | undefined {
  const undecided = stalls.filter((progress) => isUndecided(progress) && stallOf(progress, events) === undefined);
  const [longest] = undecided.toSorted((a, b) => b.unmovedMs - a.unmovedMs);
  if (longest === undefined) return undefined;
  const names = someOf(undecided.map(({ topic, partition }) => `${topic}-${partition}`));
  return (
    `Group ${group} has not moved in ${names} for ${durationText(longest.unmovedMs)}, although records wait. Its ` +
    `coordinator has not seen enough commits to tell whether it is stuck, and waits ${durationText(UNKNOWN_HABIT_MS)}.`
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
  const byCause = [...grouped(instability.events, ({ cause }) => cause).values()];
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
  const stuck = facts.stalls
    .flatMap((progress) => {
      const stall = stallOf(progress, facts.events);
      return stall === undefined ? [] : [{ progress, stall }];
    })
    .toSorted((a, b) => b.stall.stalledMs - a.stall.stalledMs);
  const more = stuck.length - STUCK_SHOWN_MAX;
  return stuck.slice(0, STUCK_SHOWN_MAX).map(({ progress, stall }, index) => {
    const finding = stuckFinding(facts, progress, stall);
    if (more <= 0 || index < STUCK_SHOWN_MAX - 1) return finding;
    return { ...finding, message: `${finding.message} The group is stuck on ${counted(more, "more partition")}.` };
  });
}

function stuckFinding(
  { group, surveyedAtMs }: GroupFacts,
  progress: PartitionProgress,
  { attempts }: Stall,
): ApplicationFinding {
  const { topic, partition, unmovedMs, goneMs, isRepeated, lag } = progress;
  const { offset, waitedMs } = must(progress.waiting, "the record of a stuck partition");
  const since = new Date(surveyedAtMs - unmovedMs).toISOString().replace(/\.\d+Z$/, "Z");
  const repeats = isRepeated ? ", which has committed the same offset again" : "";
  const restarts = attempts > 1 ? ` It has restarted ${counted(attempts, "time")} without getting further.` : "";
  const why = attempts > 1 ? "" : ", perhaps because it had stopped polling";
  const offByOne = lag === 1 ? " If it has processed that record, it must commit the record's offset plus one." : "";
  const owner =
    goneMs === undefined
      ? `The partition belongs to ${clientText(progress)}${repeats}.`
      : `The partition belonged to ${clientText(progress)}, which left ${durationText(goneMs)} ago${why}.`;
  return {
    severity: "warning",
    code: "partition-stuck",
    group,
    topic,
    partition,
    offset,
    message:
      `Group ${group} is stuck at offset ${offset} of ${topic}-${partition}. Its committed offset has not moved for ` +
      `${durationText(unmovedMs)}, since ${since}, and the oldest unread record has waited at least ` +
      `${durationText(waitedMs)}. ${owner}${restarts}`,
    fix:
      "Look in that client's log for a call that hangs, or a record that it retries or crashes on. The record is at this offset or " +
      `soon after it, or just before it if the client commits a record before processing it, as librdkafka does.${offByOne}`,
    commands: [printRecordCommand({ topic, partition, offset })],
  };
}

export function printRecordCommand({ topic, partition, offset }: RecordPlace, count = 1): string {
  const options = `--partition ${partition} --offset ${offset} --max ${count} --json`;
  return topic.startsWith("-")
    ? `odradek consume ${options} ${operand(topic)}`
    : `odradek consume ${operand(topic)} ${options}`;
}
