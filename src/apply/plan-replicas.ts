import { MIN_ISR } from "../kafka/config/replication-defaults.ts";
import type { Values } from "../disaster-recovery/rules/merge.ts";
import { counted, someOf } from "../lib/text/wording.ts";
import type { Plan } from "./steps.ts";

/** What a topic gets unless it says otherwise. Undefined if it is not set, or this login may not read it. */
export interface BrokerDefaults {
  readonly count: number;
  readonly replicationFactor: number | undefined;
  readonly minIsr: number | undefined;
  /** Odradek's brokers need no more in-sync replicas than a partition has replicas. */
  readonly capsMinIsr: boolean;
}

/** A topic as the plan leaves it. */
export interface PlannedTopic {
  readonly name: string;
  readonly place: string;
  readonly replicas: number | undefined;
  readonly configs: Values;
  /** Whether the plan sets its replicas or its min.insync.replicas. */
  readonly isChanged: boolean;
}

export function checkTolerance(plan: Plan, topics: readonly PlannedTopic[], brokers: BrokerDefaults): void {
  const fragile: string[] = [];
  for (const { name, place, configs, isChanged, replicas = brokers.replicationFactor } of topics) {
    if (replicas === undefined) continue;
    const own = configs[MIN_ISR];
    const inherited = brokers.capsMinIsr ? Math.min(brokers.minIsr ?? 1, replicas) : (brokers.minIsr ?? 1);
    const minIsr = own === undefined ? inherited : Number(own);
    // With one broker, nobody expects to survive its failure.
    if (minIsr === replicas && brokers.count > 1) fragile.push(name);
    if (minIsr <= replicas) continue;
    const text =
      `${place}: topic ${name} has ${counted(replicas, "replica")}, but ${own === undefined ? "the brokers'" : "its"} ` +
      `${MIN_ISR} is ${minIsr}, so no write with acks=all could get enough copies: raise replicationFactor, ` +
      `or write ${MIN_ISR}: ${Math.max(1, replicas - 1)} in its config`;
    if (isChanged) plan.obstacles.push({ text });
    else plan.notes.push(text);
  }
  if (fragile.length > 0)
    plan.notes.push(
      `these topics tolerate no failure, because a write with acks=all needs all their replicas: ${someOf(fragile)}`,
    );
}
