import { brokersAmong, hostOfBroker } from "../cluster-file/brokers.ts";
import type { ClusterSpec, MemberSpec } from "../cluster-file/spec.ts";
import { ALL_SERVICES } from "../layout.ts";
import { brokerKey, commonView, skippedIds, type SiteFacts } from "../survey/facts.ts";
import { furtherIdsOn } from "./shared-hosts.ts";
import type { Gate, Step } from "./steps.ts";

/** The same steps, which neither touch the skipped nodes nor wait for them. */
export function withoutSkipped(steps: readonly Step[], spec: ClusterSpec, survey: SiteFacts): Step[] {
  const ids = skippedIds(survey);
  if (ids.length === 0) return [...steps];
  const isKept = ({ id }: MemberSpec): boolean => !ids.includes(hostOfBroker(id));
  const relaxed = (gate: Gate): Gate => ({
    ...gate,
    members: gate.members.filter(isKept),
    controllers: gate.controllers?.filter(isKept) ?? [],
    brokers: gate.brokers.filter(isKept),
    excused: [...gate.excused, ...ids, ...furtherIdsOn(ids, spec, survey)],
  });
  const kept = steps.flatMap((step): Step | [] => {
    if (step.kind === "record") return { ...step, skipped: ids };
    if (step.kind === "check") return { ...step, gate: relaxed(step.gate) };
    if (step.kind === "stage") return step.places.some(isKept) ? { ...step, places: step.places.filter(isKept) } : [];
    if (!("updates" in step)) return step;
    const updates = step.updates
      .filter(({ place }) => isKept(place))
      .map((update) => ({ ...update, gate: update.gate && relaxed(update.gate) }));
    return updates.length === 0 ? [] : { ...step, updates };
  });
  if (kept.every(({ kind }) => ["record", "check", "begin"].includes(kind))) return [];
  // A broker that has only just died could be left as the last in-sync replica of one that restarts.
  const { cluster, servers } = survey;
  const brokers = servers
    .flatMap(({ place }) => brokersAmong(place, ALL_SERVICES))
    .filter((broker) => cluster.brokers.has(brokerKey(broker)));
  const silent = (commonView(cluster)?.brokers ?? [])
    .map(({ id }) => hostOfBroker(id))
    .filter((id) => ids.includes(id) && !brokers.some((broker) => hostOfBroker(broker.id) === id));
  const waits = [...new Set(silent)].map((id): Step => ({
    kind: "check",
    gate: { ...relaxed({ members: [], brokers, excused: [] }), vacant: id },
  }));
  const first = kept.findIndex(({ kind }) => kind === "roll");
  return first < 0 ? kept : [...kept.slice(0, first), ...waits, ...kept.slice(first)];
}
