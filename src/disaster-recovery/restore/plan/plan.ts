import { POLICIES } from "../../rules/policies.ts";
import { hasCompaction, type Configs } from "../../backup/topic-configs.ts";
import { assert } from "../../../lib/assert.ts";
import { sumOf } from "../../../lib/collections/lists.ts";
import { isRetentionSuspended } from "../../../kafka/marks/suspended-retention.ts";
import type { Selection } from "../select/selection.ts";
import { planAccess } from "./access.ts";
import { planLiveConfigs } from "./configs.ts";
import { planDefaults } from "./defaults.ts";
import { withItsWay } from "./copy.ts";
import { planRefills } from "./refill.ts";
import { NOTHING_ADDED, type Planning, type PlanStep, type RestorePlan } from "./actions.ts";
import type { TargetSurvey } from "./survey.ts";
import { conflictOf, matchEarlierRuns, planFills } from "./renumber.ts";

/** Decides, without I/O, what a restore of any kind does. The scenarios in testdata specify it. */
export function planRestore(selection: Selection, survey: TargetSurvey): RestorePlan {
  const { way } = selection;
  const topics = selection.topics.map((topic) => matchEarlierRuns(survey, withItsWay(survey, topic)));
  const conflicts = POLICIES[way].writesRecords ? topics.flatMap((topic) => conflictOf(survey, topic) ?? []) : [];
  const all = [...topics, ...survey.live];
  const counts = {
    topics: all.length,
    partitions: sumOf(all, ({ partitions }) => partitions.length),
    ...NOTHING_ADDED,
  };
  const forecast = { notices: [], problems: [], counts };
  const refusals = conflicts.toSorted();
  const plan: RestorePlan = {
    steps: [],
    refusals,
    notices: [],
    problems: [],
    suspended: new Set(),
    advice: [],
    forecast,
  };
  if (refusals.length > 0) return plan;

  const planning = planDefaults({ ...selection, topics, survey, plan });
  for (const [name, own] of planTopics(planning)) if (isRetentionSuspended(own)) plan.suspended.add(name);
  planAccess(planning);
  for (const step of plan.steps) assertOverwritesNothing(survey, step);
  return plan;
}

/** Returns the configs that each topic has in the end. */
function planTopics(planning: Planning): Map<string, Configs> {
  switch (planning.way) {
    case "metadata-only":
      return planLiveConfigs(planning);
    // One run may refill some of its topics, and restore the others whole.
    case "keep-offsets":
    case "restore":
    case "refill":
      return new Map([...planFills(planning), ...planRefills(planning)]);
  }
}

export function assertOverwritesNothing({ topics, hasOtherTopics }: TargetSurvey, step: PlanStep): void {
  if (step.kind === "add-defaults") assert(!hasOtherTopics, "a restore changes no other topic's defaults");
  if (step.kind === "create-topic") assert(!topics.has(step.topic), "only a missing topic is created");
  if (step.kind === "copy-topic") {
    const found = topics.get(step.topic.name);
    assert(found?.holdsSelection === true || (found?.used.length ?? 0) === 0, "only restored records are continued");
  }
  if (step.kind === "fill") {
    const used = topics.get(step.target.topic)?.used.find(({ partition }) => partition === step.target.partition);
    assert(step.from === (used?.end ?? 0), "a partition is filled from its end");
    assert(used?.writer !== "other", "a partition is filled only behind restored records");
  }
  // Under compaction, an old value that follows a newer one replaces it.
  if (step.kind === "refill") {
    assert(step.mayReorder || step.overlap.newerRecords === 0, "old records follow newer ones only with --append");
    assert(
      !step.mayReorder || !hasCompaction(topics.get(step.target.topic)?.effective),
      "a compacted topic keeps its order",
    );
  }
}
