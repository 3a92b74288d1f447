import { MIN_ISR } from "../../../kafka/config/replication-defaults.ts";
import type { Finding } from "../../../admin/finding.ts";
import { rackFindings, rackNotes } from "../../../admin/health/rack-advice.ts";
import { rackLosses, type RackDefault, type RackLayout, type RackLoss } from "../../../admin/health/rack-loss.ts";
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../../kafka/protocol/internal-topics.ts";
import { maxOf, minOf } from "../../../lib/collections/lists.ts";
import { chosenRack } from "../../../lib/network/racks.ts";
import { lineIf, someOf } from "../../../lib/text/wording.ts";
import { brokersAmong, brokerServices } from "../cluster-file/brokers.ts";
import { hasSeveralRacks } from "../cluster-file/racks.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { commonView, type SiteFacts } from "../survey/facts.ts";
import { isEstablished } from "./ensemble.ts";
import { valuesOf, wantedMinIsr, widenings } from "./replicas.ts";

/** What the loss of each rack would do once the servers match the cluster file. */
export interface RackReport {
  readonly losses: readonly RackLoss[];
  /** Warnings about the racks whose loss would stop something. */
  readonly findings: readonly Finding[];
  /** What the findings leave out. */
  readonly lines: readonly string[];
}

/** Undefined for a cluster in fewer than two racks. */
export function rackReport(spec: ClusterSpec, survey: SiteFacts): RackReport | undefined {
  if (!hasSeveralRacks(spec.nodes)) return undefined;
  const { layout, moved } = plannedLayout(spec, survey);
  const losses = rackLosses(layout);
  if (losses.length === 0) return undefined;
  const harmless = losses.filter(isHarmless).map(({ rack }) => rack);
  const subject = harmless.length === 1 ? "rack" : "any one of the racks";
  const areTopicsUnknown = isEstablished(survey) && survey.cluster.brokers.size === 0;
  const unjudged = areTopicsUnknown ? "the existing topics" : someOf(moved);
  const lines = [
    ...lineIf(
      harmless.length > 0,
      `The cluster of ${spec.file} goes on after the loss of ${subject} ${someOf(harmless)}.`,
    ),
    ...lineIf(
      unjudged !== "",
      `The racks of ${unjudged} are not known yet. After the deploy, "odradek doctor" checks them.`,
    ),
    ...rackNotes(layout),
  ];
  return { losses, findings: rackFindings(layout), lines };
}

function isHarmless(loss: RackLoss): boolean {
  if (loss.stopsQuorum || loss.groups !== "survives" || loss.transactions !== "survives") return false;
  return loss.lostTopics.length + loss.unwritableTopics.length + loss.unsafeDefaults.length === 0;
}

/** `moved` are the topics that the layout lacks, because the plan gives them other replicas. */
function plannedLayout(spec: ClusterSpec, survey: SiteFacts): { layout: RackLayout; moved: string[] } {
  const voters = spec.nodes
    .filter(({ isMember, isController }) => isMember || isController)
    .map(({ id, rack }) => ({ id, rack: chosenRack(id, rack) }));
  const brokers = spec.nodes.flatMap((node) =>
    brokersAmong(node, brokerServices(node)).map(({ id }) => ({ id, rack: node.rack, machine: node.address })),
  );
  const ids = new Set(brokers.map(({ id }) => id));
  const topics = commonView(survey.cluster)?.topics ?? [];
  const drained = topics.filter(({ partitions }) =>
    partitions.some(({ replicas }) => replicas.some((id) => !ids.has(id))),
  );
  const moved = new Set([...drained.map(({ name }) => name), ...widenings(spec, survey).map(({ topic }) => topic)]);
  const brokerMinimum = wantedMinIsr(spec);
  const partitions = topics
    .filter(({ name }) => !moved.has(name))
    .flatMap((topic) =>
      topic.partitions.map(({ replicas, removing }) => ({
        topic: topic.name,
        replicas: replicas.filter((id) => !removing.includes(id)),
        minIsr: survey.topicMinIsr?.get(topic.name) ?? brokerMinimum(replicas.length - removing.length),
      })),
    );
  const settled = new Set(partitions.map(({ topic }) => topic));
  const defaults = DEFAULTS.filter(({ topic }) => topic === undefined || !settled.has(topic)).map(
    ({ key, minKey }): RackDefault => ({
      key,
      factor: minOf(valuesOf(spec, key)),
      minIsr: minKey === MIN_ISR ? brokerMinimum(minOf(valuesOf(spec, key))) : maxOf(valuesOf(spec, minKey)),
    }),
  );
  return { layout: { voters, isKraft: spec.kraft !== undefined, brokers, partitions, defaults }, moved: [...moved] };
}

const DEFAULTS = [
  { key: "default.replication.factor", minKey: MIN_ISR, topic: undefined },
  { key: "offsets.topic.replication.factor", minKey: MIN_ISR, topic: GROUP_METADATA_TOPIC },
  {
    key: "transaction.state.log.replication.factor",
    minKey: "transaction.state.log.min.isr",
    topic: TRANSACTION_STATE_TOPIC,
  },
];
