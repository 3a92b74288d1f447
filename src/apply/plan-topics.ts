import type { ProtectionSupport } from "../admin/protection.ts";
import { merge } from "../disaster-recovery/rules/merge.ts";
import { POLICIES } from "../disaster-recovery/rules/policies.ts";
import { errorCode } from "../lib/error.ts";
import { counted, someOf } from "../lib/text/wording.ts";
import { isStreamsTopic } from "../disaster-recovery/rules/streams-topics.ts";
import { isOwned, type Declared, type DeclaredTopic } from "./declared.ts";
import { changesBetween, type Plan, type Step } from "./steps.ts";
import type { PresentTopic } from "./survey.ts";
import { chosenConfigs, markOf } from "./topic-configs.ts";

export interface TopicRules {
  readonly prune: boolean;
  readonly protection: Exclude<ProtectionSupport, "unknown">;
}

export function planTopics(plan: Plan, declared: Declared, present: readonly PresentTopic[], rules: TopicRules): void {
  const unlisted = new Map(present.map((topic) => [topic.name, topic]));
  const unprotected: string[] = [];
  for (const topic of declared.topics) {
    const { name, place } = topic;
    const existing = unlisted.get(name);
    unlisted.delete(name);
    const isWanted = topic.isProtected ?? existing?.isProtected ?? !isStreamsTopic(name);
    if (isWanted && rules.protection !== "enforced") unprotected.push(name);
    const isProtected = rules.protection === "unsupported" ? existing?.isProtected === true : isWanted;
    if (existing === undefined) plan.steps.push({ kind: "create-topic", topic: { ...topic, isProtected }, place });
    else planChange(plan, { ...topic, isProtected }, existing, rules.prune && isOwned(declared, name));
  }
  if (unprotected.length > 0)
    plan.notes.push(`these brokers do not enforce protection, so clients can still delete ${someOf(unprotected)}`);
  checkCollisions(plan, declared.topics);
  for (const topic of unlisted.values())
    if (rules.prune && isOwned(declared, topic.name)) planDeletion(plan, topic, rules);
}

function planChange(plan: Plan, topic: DeclaredTopic, existing: PresentTopic, prunes: boolean): void {
  const { name, place, partitions = existing.partitions, replicationFactor = existing.replicationFactor } = topic;
  const refuse = (problem: string, code?: string): void =>
    void plan.obstacles.push({ text: `${place}: ${problem}`, code });
  if (existing.problem !== undefined) return refuse(existing.problem.message, errorCode(existing.problem));
  if (existing.isOwn) return refuse(`a schema registry keeps its state in topic ${name}: remove it from the file`);
  const present = chosenConfigs(existing.own);
  const { topicConfigs } = POLICIES[prunes ? "apply-prune" : "apply"];
  const changes = changesBetween(present, merge(topicConfigs, { present, copied: topic.configs }).values);
  const steps: Step[] = [];
  if (existing.isProtected && topic.isProtected === false) steps.push({ kind: "unprotect-topic", name, place });
  if (changes.length > 0) steps.push({ kind: "configure-topic", name, changes, place });
  if (partitions > existing.partitions)
    steps.push({ kind: "add-partitions", name, from: existing.partitions, to: partitions, place });
  if (!existing.isProtected && topic.isProtected === true) steps.push({ kind: "protect-topic", name, place });

  const mark = markOf(existing.own);
  if (mark !== undefined) {
    const isResized = partitions !== existing.partitions || replicationFactor !== existing.replicationFactor;
    if (steps.length > 0 || isResized) plan.skipped.push(`${place}: topic ${name} differs, but is left alone: ${mark}`);
    return;
  }
  if (partitions < existing.partitions)
    refuse(
      `topic ${name} has ${counted(existing.partitions, "partition")}, and Kafka cannot remove one: ` +
        `write partitions: ${existing.partitions}, or move to a new topic`,
    );
  if (replicationFactor !== existing.replicationFactor)
    refuse(
      `topic ${name} has ${counted(existing.replicationFactor, "replica")}, and apply moves no data: first rebalance it ` +
        `with odradek topics alter ${name} --replication-factor ${replicationFactor}`,
    );
  for (const step of steps) plan.steps.push(step);
}

function planDeletion(plan: Plan, topic: PresentTopic, { protection }: TopicRules): void {
  const { name, own, isOwn, mayBeOwn, isProtected, problem } = topic;
  if (isOwn || isStreamsTopic(name)) return;
  const reason = markOf(own) ?? (mayBeOwn ? "it is unreadable for now, and may be a schema registry's" : undefined);
  if (problem !== undefined) plan.obstacles.push({ text: problem.message, code: errorCode(problem) });
  else if (reason !== undefined) plan.skipped.push(`topic ${name} is not in the file, but is left alone: ${reason}`);
  else if (isProtected && protection !== "ignored")
    plan.obstacles.push({
      text: `topic ${name} is not in the file, but is protected: to delete it, first apply it with protected: false`,
    });
  else plan.steps.push({ kind: "delete-topic", name });
}

/** The brokers validate each new topic alone, so they would refuse the second only after creating the first. */
function checkCollisions(plan: Plan, topics: readonly DeclaredTopic[]): void {
  const seen = new Map<string, string>();
  for (const { name, place } of topics) {
    const other = seen.get(name.replaceAll(".", "_"));
    if (other !== undefined)
      plan.obstacles.push({ text: `${place}: Kafka cannot have both ${other} and ${name}: rename one of them` });
    seen.set(name.replaceAll(".", "_"), name);
  }
}
