import { assert } from "../../../lib/assert.ts";
import { pushAll, sumOf } from "../../../lib/collections/lists.ts";
import { hasCompaction } from "../../backup/topic-configs.ts";
import { POLICIES } from "../../rules/policies.ts";
import type { Selection } from "../select/selection.ts";
import { planAccess } from "./access.ts";
import { actionsOf, type Planning, type RestorePlan } from "./actions.ts";
import { planLiveConfigs } from "./configs.ts";
import { planCopy, withWriter } from "./copy.ts";
import { planDefaults } from "./defaults.ts";
import { planGroups } from "./groups.ts";
import { planRefills } from "./refill.ts";
import { refusalsOf } from "./refusals.ts";
import { matchEarlierRuns, planRenumbering } from "./renumber.ts";
import { planReplacements } from "./replace.ts";
import { describeApplications, findApplications } from "./streams.ts";
import type { TargetSurvey } from "./survey.ts";

/** Decides, without I/O, what a restore of any kind does. The scenarios in testdata specify it. */
export function planRestore(selection: Selection, survey: TargetSurvey): RestorePlan {
  const topics = selection.topics.map((topic) => matchEarlierRuns(survey, withWriter(survey, topic)));
  const all = [...topics, ...survey.live, ...survey.replacements.map(({ topic }) => topic)];
  const selected = { topics: all.length, partitions: sumOf(all, ({ partitions }) => partitions.length) };
  const counts = { ...selected, records: 0, bytes: 0, groups: 0, users: 0, quotas: 0, acls: 0 };
  const plan: RestorePlan = {
    refusals: refusalsOf({ ...selection, topics }, survey),
    defaults: {},
    topics: [],
    groups: { moves: [], zookeeperMoves: [], offers: [], zookeeperOffers: [] },
    access: { groupConfigs: [], users: [], quotas: [], acls: [] },
    notices: [],
    problems: [],
    forecast: { notices: [], problems: [], counts },
    advice: [],
  };
  if (plan.refusals.length > 0) return plan;

  const planning = planDefaults({ ...selection, topics, survey, plan });
  if (POLICIES[selection.way].writesRecords) planRecords(planning);
  else planLiveConfigs(planning);
  planAccess(planning);
  assertOverwritesNothing(survey, plan);
  return plan;
}

/** One run may replace some of its topics, refill others, and restore the rest whole. */
function planRecords(planning: Planning): void {
  const { plan, topics } = planning;
  const applications = findApplications(planning);
  planReplacements(planning, applications);
  const offsets = topics.flatMap((topic) =>
    topic.way === "keep-offsets" ? planCopy(planning, topic) : planRenumbering(planning, topic),
  );
  planGroups(planning, offsets);
  planRefills(planning);
  pushAll(plan.notices, describeApplications(applications, plan));
}

export function assertOverwritesNothing({ topics, hasOtherTopics }: TargetSurvey, plan: RestorePlan): void {
  assert(!hasOtherTopics || Object.keys(plan.defaults).length === 0, "a restore changes no other topic's defaults");
  assert(new Set(plan.topics.map(({ topic }) => topic.name)).size === plan.topics.length, "a topic has one action");
  for (const action of actionsOf(plan, "copy", "renumber", "refill")) {
    const found = topics.get(action.topic.name);
    assert(action.setUp.kind !== "create" || found === undefined, "only a missing topic is created");
    if (action.kind === "copy")
      assert(found?.holdsSelection === true || (found?.used.length ?? 0) === 0, "only restored records are continued");
    for (const { target, from } of action.kind === "renumber" ? action.fills : []) {
      const used = found?.used.find(({ partition }) => partition === target.partition);
      assert(from === (used?.end ?? 0), "a partition is filled from its end");
      assert(used?.writer !== "other", "a partition is filled only behind restored records");
    }
    for (const { mayReorder, overlap } of action.kind === "refill" ? action.refills : []) {
      assert(mayReorder || overlap.newerRecords === 0, "old records follow newer ones only with --append");
      // Under compaction, an old value that follows a newer one replaces it.
      assert(!mayReorder || !hasCompaction(found?.effective), "a compacted topic keeps its order");
    }
  }
}
