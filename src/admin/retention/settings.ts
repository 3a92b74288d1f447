import { resumeRetention } from "../../kafka/marks/suspended-retention.ts";
import { minOf } from "../../lib/collections/lists.ts";

export type Configs = Readonly<Record<string, string>>;

/** What decides which records a topic deletes. */
export interface Settings {
  readonly cleanupPolicy: readonly string[];
  /** Both are -1 if there is no limit, or if the cleanup policy does not apply it. */
  readonly retentionMs: number;
  readonly retentionBytes: number;
  readonly minCompactionLagMs: number;
}

const NO_LIMIT = -1;

/** The settings that a suspended topic will have. */
export function resumedSettings(suspended: Configs, brokers: readonly Configs[]): Settings {
  return settingsOf(resumeRetention(suspended), brokers);
}

/** Where the defaults of the brokers differ, the strictest counts. */
export function settingsOf(own: Configs, brokers: readonly Configs[]): Settings {
  const policies = own["cleanup.policy"] ?? brokers.map((broker) => broker["log.cleanup.policy"]).join();
  const deletes = policies.includes("delete");
  const strictest = (key: string, defaultOf: (broker: Configs) => number): number => {
    const values = own[key] === undefined ? brokers.map(defaultOf) : [Number(own[key])];
    const limits = values.filter((value) => value >= 0);
    return limits.length === 0 ? NO_LIMIT : minOf(limits);
  };
  return {
    cleanupPolicy: ["compact", "delete"].filter((policy) => policies.includes(policy)),
    retentionMs: deletes ? strictest("retention.ms", defaultRetentionMs) : NO_LIMIT,
    retentionBytes: deletes
      ? strictest("retention.bytes", (broker) => Number(broker["log.retention.bytes"]))
      : NO_LIMIT,
    minCompactionLagMs: strictest("min.compaction.lag.ms", (broker) =>
      Number(broker["log.cleaner.min.compaction.lag.ms"]),
    ),
  };
}

function defaultRetentionMs(broker: Configs): number {
  const { "log.retention.ms": ms, "log.retention.minutes": minutes, "log.retention.hours": hours } = broker;
  if (ms !== undefined) return Number(ms);
  return minutes === undefined ? Number(hours) * 3_600_000 : Number(minutes) * 60_000;
}
