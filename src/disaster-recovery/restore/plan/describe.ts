import { partitionName } from "../../../admin/partitions.ts";
import { OperationalError } from "../../../lib/error.ts";
import { joined } from "../../../lib/text/printable.ts";
import { counted, lineIf, someOf } from "../../../lib/text/wording.ts";
import { configsText } from "../../rules/defaults.ts";
import type { RestoreWay } from "../../rules/policies.ts";
import { stepsOf, type PlanStep, type RestorePlan, type StepOf } from "./steps.ts";
import { groupsOf } from "./zookeeper-groups.ts";

/** A plan in the user's words. */

export const WAY_TEXTS: Readonly<Record<RestoreWay, string>> = {
  restore: "This is an ordinary restore. It writes whole topics to the running cluster, and renumbers their records.",
  refill: "This is a refill. It appends the records that the partitions of existing topics have lost.",
  "metadata-only": "This is a restore of metadata. It brings back configs, users, ACLs and quotas, and no records.",
  "keep-offsets": "This is a restore of whole topics, at their original offsets.",
};

export function describePlan(plan: RestorePlan, keepsRecords: boolean): string[] {
  const line = <Kind extends PlanStep["kind"]>(
    kind: Kind,
    action: string,
    noun: string,
    name?: (step: StepOf<Kind>) => string,
  ): string[] => {
    const steps = stepsOf(plan, kind);
    const names = name === undefined ? "" : `: ${someOf(steps.map(name))}`;
    return lineIf(steps.length > 0, `  - ${action} ${counted(steps.length, noun)}${names}.`);
  };
  const inZooKeeper = [...stepsOf(plan, "move-zookeeper-offsets"), ...stepsOf(plan, "offer-zookeeper-offsets")];
  const lines = [
    describeDefaults(plan).map((text) => `  - ${text}`),
    line("create-topic", "Create", "topic", ({ topic }) => topic),
    line(
      "prepare-topic",
      keepsRecords ? "Remove the retention limits of" : "Prepare",
      "existing topic",
      ({ topic }) => topic,
    ),
    line("set-configs", "Change the configs of", "topic", ({ topic }) => topic),
    line("add-partitions", "Add partitions to", "topic", ({ topic }) => topic),
    line("move-group", "Set the offsets of", "group", ({ group }) => group.group),
    line("refill", "Append the lost records to", "partition", ({ target }) => partitionName(target)),
    line("fill", "Write records to", "partition", ({ target }) => partitionName(target)),
    line("copy-topic", "Write the records of", "topic", ({ topic }) => topic.name),
    line("offer-offsets", "Where needed, set the offsets of", "group", ({ group }) => group.group),
    inZooKeeper.map(({ offsets }) => `  - Set the offsets in ZooKeeper of: ${groupsOf(offsets)}.`),
    line("finish-topic", "Set the final configs of", "topic", ({ topic }) => topic.name),
    line("add-group-configs", "Add configs to", "group", ({ group }) => group),
    line("add-user", "Add", "user", ({ user }) => user.name),
    line("add-quota", "Add", "quota"),
    line("add-acl", "Add", "ACL"),
  ].flat();
  return lines.length === 0 ? ["Plan: there is nothing to add."] : ["Plan:", ...lines];
}

/** What is left to the operator afterwards. */
export function adviceOf({ suspended, advice }: RestorePlan): string[] {
  const line =
    `Retention and compaction are suspended for ${counted(suspended.size, "topic")} (${someOf([...suspended].toSorted())}). ` +
    "To see what they would delete and turn them on, run odradek retention confirm";
  return [...lineIf(suspended.size > 0, line), ...advice];
}

export function describeDefaults(plan: RestorePlan): string[] {
  return stepsOf(plan, "add-defaults").map(({ configs }) => `Set the cluster's defaults: ${configsText(configs)}.`);
}

/** Throws ERR_RESTORE, naming every topic that is in the way. `more` is further advice. */
export function requireNoRefusal({ refusals }: RestorePlan, mayRefill: boolean, more: readonly string[] = []): void {
  if (refusals.length === 0) return;
  const alternatives = mayRefill
    ? "To refill a topic's lost partitions, name it with --topic and leave out --until and --copy. For configs, users and " +
      "ACLs, use --metadata-only."
    : "To restore only other topics, name them with --topic.";
  const summary =
    `nothing was restored, because a restore never overwrites. ${alternatives} Restore each of these topics under an ` +
    "unused name with --topic and --as, or delete it first if you need none of its records:";
  throw new OperationalError("ERR_RESTORE", joined([summary, ...refusals, ...more], "\n  "));
}
