import { RECENT_LOSS_MS } from "../../kafka/loss/recent-losses.ts";
import { TRANSACTION_STATE_TOPIC } from "../../kafka/protocol/internal-topics.ts";
import { durationText } from "../../lib/text/wording.ts";
import { problem, warning, type Finding } from "../finding.ts";
import {
  awaitedConsentText,
  clusterLosses,
  recentLossTexts,
  REPLICA_WAIT_ADVICE,
  replicaWaitText,
} from "../health/recent-losses.ts";
import type { Facts } from "./facts.ts";

export function checkLostPartitions({ cluster }: Facts): Finding[] {
  const { awaitingConsent = [], awaitingReplicas = [], recentLosses } = clusterLosses(cluster?.brokers ?? []);
  return [
    ...awaitingConsent.map((awaited) =>
      problem(
        "only-replica-lost",
        awaitedConsentText(awaited),
        "If its disk is not mounted, stop the broker, mount the disk and start the broker. If the records are gone, stop the " +
          "partitions' producers and accept the loss. They then go on from what any other replica has, or start empty, behind a gap " +
          "in their offsets: refill them from a backup. This shows what would be lost, and asks:",
        awaited.command,
      ),
    ),
    ...awaitingReplicas.map((wait) =>
      problem(
        "replicas-awaited",
        replicaWaitText(wait),
        `${REPLICA_WAIT_ADVICE} This shows what would be lost without them, and asks whether to go on at once:`,
        wait.command,
      ),
    ),
    ...recentLossTexts(recentLosses).map((text) =>
      warning(
        "recent-loss",
        text,
        (text.startsWith(TRANSACTION_STATE_TOPIC)
          ? 'Restart any transactional application that has stopped, and search the brokers\' logs for "Aborted a transaction". '
          : "Unless you have left them out on purpose, restore the records from a backup, or have their producers send them again. ") +
          `This warning ends by itself ${durationText(RECENT_LOSS_MS)} after the loss.`,
      ),
    ),
  ];
}
