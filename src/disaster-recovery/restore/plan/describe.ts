import { partitionName } from "../../../admin/partitions.ts";
import type { ConfigChange } from "../../../kafka/client/admin/cluster-admin.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { isRetentionSuspended } from "../../../kafka/marks/suspended-retention.ts";
import { counted, lineIf, someOf } from "../../../lib/text/wording.ts";
import { quotaEntityText } from "../../backup/access-keys.ts";
import { configsText } from "../../rules/defaults.ts";
import type { Selection } from "../select/selection.ts";
import type { TargetPartition } from "../select/target-partition.ts";
import {
  actionsOf,
  writesRecords,
  type AccessChanges,
  type GroupChanges,
  type RestorePlan,
  type TopicAction,
} from "./actions.ts";
import { describeReplacement } from "./describe-replacement.ts";
import { describeGaps } from "./old-ends.ts";
import { groupsOf } from "./zookeeper-groups.ts";

/** A plan in the user's words. A dry run and a real one print the same lines. */
export function describePlan(selection: Selection, plan: RestorePlan): string[] {
  const replacements = actionsOf(plan, "replace").flatMap(describeReplacement);
  const begun = selection.way === "keep-offsets" ? actionsOf(plan, "renumber").filter(writesRecords) : [];
  const names = someOf(begun.map(({ topic }) => topic.name));
  const changes = [
    ...lineIf(begun.length > 0, `Give the records of ${names} new offsets, because an earlier run began that way.`),
    ...lineIf(Object.keys(plan.defaults).length > 0, `Set the cluster's defaults: ${configsText(plan.defaults)}.`),
    ...describeTopics(plan),
    ...describeGroups(plan.groups),
    ...describeAccess(plan.access),
  ];
  if (changes.length === 0) return replacements.length > 0 ? replacements : ["Plan: there is nothing to add."];
  const copied = actionsOf(plan, "copy").map(({ topic }) => topic);
  return [...replacements, "Plan:", ...changes.map((change) => `  - ${change}`), ...describeGaps(copied)];
}

function line(action: string, noun: string, names: readonly string[]): string[] {
  return lineIf(names.length > 0, `${action} ${counted(names.length, noun)}: ${someOf(names)}.`);
}

function describeTopics(plan: RestorePlan): string[] {
  const namesOf = (actions: readonly TopicAction[]): string[] => actions.map(({ topic }) => topic.name);
  const writes = actionsOf(plan, "copy", "renumber", "refill");
  const altered = writes.flatMap((action) => (action.setUp.kind === "alter" ? { ...action, setUp: action.setUp } : []));
  const open = actionsOf(plan, "renumber", "refill");
  const temporary = new Set(namesOf(open.filter(({ finish }) => finish !== undefined)));
  const lasting = [...altered.map(({ topic, setUp }) => ({ topic, ...setUp })), ...actionsOf(plan, "set-configs")];
  const partitionsOf = (parts: readonly { target: TargetPartition }[]): string[] =>
    parts.map(({ target }) => partitionName(target));
  return [
    ...line("Create", "topic", namesOf(writes.filter(({ setUp }) => setUp.kind === "create"))),
    ...line("Add partitions to", "topic", namesOf(altered.filter(({ setUp }) => setUp.partitions !== undefined))),
    ...lasting.flatMap(({ topic, changes }) => (temporary.has(topic.name) ? [] : describeChanges(topic.name, changes))),
    ...line("Write the records at their original offsets to", "topic", namesOf(actionsOf(plan, "copy"))),
    ...line(
      "Write records at new offsets to",
      "partition",
      partitionsOf(actionsOf(plan, "renumber").flatMap(({ fills }) => fills)),
    ),
    ...line(
      "Append the lost records to",
      "partition",
      partitionsOf(actionsOf(plan, "refill").flatMap(({ refills }) => refills)),
    ),
    ...line("Until then, set temporary configs on", "topic", [...temporary]),
  ];
}

function describeChanges(topic: string, changes: readonly ConfigChange[]): string[] {
  const texts = changes
    .filter(({ name }) => name !== STANDBY_CONFIG)
    .map((change) => `${change.name} to ${change.kind === "delete" ? "the default" : change.value}`);
  return lineIf(texts.length > 0, `Change the configs of topic ${topic}: ${texts.join(", ")}.`);
}

function describeGroups({ moves, offers, zookeeperMoves, zookeeperOffers }: GroupChanges): string[] {
  const inZooKeeper = [...zookeeperMoves, ...zookeeperOffers];
  return [
    ...line(
      "Set the offsets of",
      "group",
      moves.map(({ group }) => group.group),
    ),
    ...line(
      "Where needed, set the offsets of",
      "group",
      offers.map(({ group }) => group.group),
    ),
    ...lineIf(inZooKeeper.length > 0, `Set the offsets in ZooKeeper of: ${groupsOf(inZooKeeper)}.`),
  ];
}

/** Names every principal, however many there are. */
function describeAccess({ groupConfigs, users, quotas, acls }: AccessChanges): string[] {
  return [
    ...line(
      "Add configs to",
      "group",
      groupConfigs.map(({ group }) => group),
    ),
    ...lineIf(users.length > 0, `Add ${counted(users.length, "user")}: ${users.map(({ name }) => name).join(", ")}.`),
    ...line(
      "Add",
      "quota",
      quotas.map(({ entity }) => quotaEntityText(entity)),
    ),
    ...Array.from(
      Map.groupBy(acls, ({ principal }) => principal),
      ([principal, own]) => {
        const resources = new Set(own.map(({ resourceType, name }) => `${resourceType.toLowerCase()} ${name}`));
        return `Add ${counted(own.length, "ACL")} for ${principal}, on ${someOf([...resources])}.`;
      },
    ),
  ];
}

/** What is left to the operator afterwards. */
export function adviceOf({ topics, advice }: RestorePlan): string[] {
  const suspended = topics.filter(({ configs }) => isRetentionSuspended(configs)).map(({ topic }) => topic.name);
  const text =
    `Retention and compaction are suspended for ${counted(suspended.length, "topic")} (${someOf(suspended.toSorted())}). ` +
    "To see what they would delete and turn them on, run odradek retention confirm";
  return [...lineIf(suspended.length > 0, text), ...advice];
}
