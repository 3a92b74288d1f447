import { parseRecentLosses, type PartitionLoss, type RecentLosses } from "../../kafka/loss/recent-losses.ts";
import type { LossCause } from "../../kafka/loss/loss.ts";
import {
  AWAITED_REPLICAS_CONFIG,
  LOST_LOGS_CONFIG,
  RECENT_LOSSES_CONFIG,
  type AwaitedReplicas,
} from "../../kafka/protocol/extensions.ts";
import { counted, lineIf, timeText } from "../../lib/text/wording.ts";
import { usersFirstBy } from "../own-topics.ts";
import { partitionName } from "../partitions.ts";

/** What the brokers report of losses: those of the last days, and the partitions that wait because of one. */

const LOSSES_SHOWN_MAX = 10;

export interface BrokerLosses {
  /** Names some of the partitions that wait for consent, because no in-sync replica has their logs any more. */
  readonly lostPartitions?: string | undefined;
  readonly awaitedReplicas?: AwaitedReplicas | undefined;
  /** Of the partitions that it leads. */
  readonly recentLosses?: RecentLosses | undefined;
}

export interface AwaitedConsent {
  readonly broker: number;
  /** As text, which may end in "and 3 more". */
  readonly partitions: string;
  readonly command: string;
}

export interface ReplicaWait extends AwaitedReplicas {
  readonly broker: number;
  readonly command: string;
}

/** Each field is missing if there is nothing to report. */
export interface ClusterLosses {
  readonly awaitingConsent?: readonly AwaitedConsent[];
  readonly awaitingReplicas?: readonly ReplicaWait[];
  readonly recentLosses?: RecentLosses;
}

const CAUSE_TEXTS: Readonly<Record<LossCause, string>> = {
  restore: "a restore",
  "take-over": "a take-over",
  recover: "odradek recover",
  repair: "a repair",
  "missing-log": "the loss of its in-sync logs",
  "power-cut": "a power cut",
  "unclean-election": "an unclean election",
  "deleted-state": "the deletion of its state in ZooKeeper",
};

export function lossesInConfigs(
  configs: readonly { readonly name: string; readonly value: string | null }[],
): BrokerLosses {
  const valueOf = (key: string): string | undefined => configs.find(({ name }) => name === key)?.value ?? undefined;
  const recent = valueOf(RECENT_LOSSES_CONFIG);
  const awaited = valueOf(AWAITED_REPLICAS_CONFIG);
  return {
    lostPartitions: valueOf(LOST_LOGS_CONFIG),
    awaitedReplicas: awaited === undefined ? undefined : (JSON.parse(awaited) as AwaitedReplicas),
    recentLosses: recent === undefined ? undefined : parseRecentLosses(recent),
  };
}

export function clusterLosses(brokers: readonly (BrokerLosses & { readonly id: number })[]): ClusterLosses {
  const awaitingConsent = brokers.flatMap(({ id, lostPartitions: partitions }) =>
    partitions === undefined ? [] : { broker: id, partitions, command: recoverCommand(partitions) },
  );
  const awaitingReplicas = brokers.flatMap(({ id, awaitedReplicas: awaited }) =>
    awaited === undefined
      ? []
      : { broker: id, ...awaited, command: `odradek recover --lost ${awaited.brokers.join()}` },
  );
  const reports = brokers.flatMap(({ recentLosses }) => recentLosses ?? []);
  const all = reports.flatMap(({ losses }) => losses);
  // A partition that changes its leader meanwhile is reported twice.
  const distinct = [...new Map(all.map((loss) => [partitionName(loss), loss])).values()];
  const losses = distinct.toSorted((a, b) => b.timeMs - a.timeMs);
  const count = reports.reduce((sum, report) => sum + report.count, losses.length - all.length);
  return {
    ...(awaitingConsent.length > 0 && { awaitingConsent }),
    ...(awaitingReplicas.length > 0 && { awaitingReplicas }),
    ...(count > 0 && { recentLosses: { count, losses } }),
  };
}

/** Without --topic if the text does not name all partitions. */
function recoverCommand(partitions: string): string {
  if (/ and \d+ more$/.test(partitions)) return "odradek recover";
  const topics = new Set(partitions.split(", ").map((name) => name.replace(/-\d+$/, "")));
  return `odradek recover ${Array.from(topics, (topic) => `--topic ${topic}`).join(" ")}`;
}

export function awaitedConsentText({ broker, partitions }: AwaitedConsent): string {
  return (
    `Broker ${broker} has lost the only replica that was in sync for these partitions, ` +
    `and keeps them offline until that loss is accepted: ${partitions}.`
  );
}

export function replicaWaitText({ broker, partitions, brokers }: ReplicaWait): string {
  return (
    `Broker ${broker} may lack records of these partitions, and keeps them offline until it has compared its logs ` +
    `with ${brokers.length === 1 ? "broker" : "brokers"} ${brokers.join(", ")}: ${partitions}.`
  );
}

export const REPLICA_WAIT_ADVICE =
  "Start those brokers. After a power cut, the wait ends by itself once most replicas have been back for " +
  "odradek.recovery.wait.ms, which is three minutes by default.";

/** A sentence for each of the newest losses, and one for the rest. */
export function recentLossTexts({ count, losses }: RecentLosses = { count: 0, losses: [] }): string[] {
  const shown = usersFirstBy(losses, ({ topic }) => topic).slice(0, LOSSES_SHOWN_MAX);
  const more = count - shown.length;
  return [
    ...shown.map(lossText),
    ...lineIf(more > 0, `${counted(more, "other partition")} may have lost records too: see odradek status --json.`),
  ];
}

function lossText(loss: PartitionLoss): string {
  const { cause, timeMs, margin, from, to, holes } = loss;
  const isEndSound = margin === 0 && from === to && holes.length > 0;
  const end = margin === 0 && from < to ? `${from} to ${to - 1}` : `any from ${from} on`;
  const ranges = [...holes.map((hole) => `${hole.from} to ${hole.to - 1}`), ...lineIf(!isEndSound, end)];
  return (
    `${partitionName(loss)} went on at offset ${to} after ${CAUSE_TEXTS[cause]} at ${timeText(timeMs)}. ` +
    `Lost offsets: ${ranges.join(", ")}.`
  );
}

export function lossLines({ awaitingConsent = [], awaitingReplicas = [], recentLosses }: ClusterLosses): string[] {
  return [
    ...awaitingConsent.flatMap((awaited) => [
      awaitedConsentText(awaited),
      `  If no disk is left to mount, run "${awaited.command}".`,
    ]),
    ...awaitingReplicas.flatMap((wait) => [
      replicaWaitText(wait),
      `  ${REPLICA_WAIT_ADVICE}`,
      `  To go on at once, without the records that only they have, run "${wait.command}".`,
    ]),
    ...recentLossTexts(recentLosses),
  ];
}
