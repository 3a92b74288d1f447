import { partitionName } from "../../../admin/partitions.ts";
import { OperationalError } from "../../../lib/error.ts";
import { joined } from "../../../lib/text/printable.ts";
import { counted, lineIf, someOf } from "../../../lib/text/wording.ts";
import { configsText } from "../../rules/defaults.ts";
import type { RestoreOptions } from "../select/selection.ts";
import { stepsOf, type PlanStep, type RestorePlan, type StepOf } from "./actions.ts";
import type { LiveTopic } from "./survey.ts";
import { groupsOf } from "./zookeeper-groups.ts";

/** A plan in the user's words. */

/** What a restore says first. `whole` are the topics that it does not refill. Undefined stands for all of the backup's. */
export function describeKinds(
  whole: readonly string[] | undefined,
  live: readonly LiveTopic[],
  existing: readonly string[],
): string[] {
  if (whole === undefined) return ["This restore creates the backup's topics. It refills and replaces none."];
  const line = (verb: string, names: readonly string[], rest = ""): string[] =>
    lineIf(
      names.length > 0,
      `This restore ${verb} ${names.length === 1 ? "topic" : "topics"} ${someOf(names)}${rest}.`,
    );
  const isThere = new Set(existing);
  return [
    line(
      "creates",
      whole.filter((name) => !isThere.has(name)),
    ),
    line(
      "fills the existing",
      whole.filter((name) => isThere.has(name)),
    ),
    line(
      "refills",
      live.map(({ name }) => name),
      ": it appends the records that partitions have lost",
    ),
  ].flat();
}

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

/** Throws ERR_RESTORE, naming every topic that is in the way. */
export function requireNoRefusal({ refusals }: RestorePlan, { topics }: RestoreOptions): void {
  if (refusals.length === 0) return;
  const advice =
    topics === undefined
      ? "Name the topics that you want with --topic, which also refills or replaces one, or give one another name with --topic and --as. " +
        "For configs, users and ACLs, use --metadata-only"
      : "Restore each under an unused name with --as, or delete it first if you need none of its records";
  const summary = `nothing was restored, because these topics are in the way. ${advice}:`;
  throw new OperationalError("ERR_RESTORE", joined([summary, ...refusals], "\n  "));
}
