import {
  isOffline,
  isUnderReplicated,
  neededBrokers,
  outOfSync,
  partitionsWhere,
} from "../../admin/health/predicates.ts";
import { memberText } from "../../admin/health/wording.ts";
import { counted, someOf } from "../../lib/wording.ts";
import type { MemberSpec } from "../cluster-file/spec.ts";
import { commonView, isServing, type BrokerView, type ClusterView } from "../survey/facts.ts";
import type { Gate, Update } from "./steps.ts";

/** Why the gate is closed, or undefined if it is open. Every broker is asked, because one may have stale metadata. */
export function obstacle(cluster: ClusterView, { members, brokers, excused, vacant }: Gate): string | undefined {
  for (const member of members) if (!isServing(cluster, member)) return memberObstacle(cluster, member);
  const views: BrokerView[] = [];
  for (const { id, address } of brokers) {
    const view = cluster.brokers.get(address);
    if (view === undefined) return `broker ${id} does not respond`;
    views.push(view);
  }
  for (const { controllerId, brokers: live, topics } of views) {
    const isLive = (id: number | undefined): boolean => live.some((broker) => broker.id === id);
    const missing = brokers.find(({ id }) => !isLive(id));
    if (missing !== undefined) return `broker ${missing.id} has not joined the cluster`;
    if (!isLive(controllerId) || controllerId !== views[0]?.controllerId) return "the cluster has no controller";
    if (isLive(vacant)) return `the former broker ${vacant} is still registered`;
    const isAwaited = (id: number): boolean => !excused.includes(id);
    const behind = partitionsWhere(topics, (partition) =>
      isOffline(partition)
        ? partition.isr.length === 0 || neededBrokers(partition).some(isAwaited)
        : isUnderReplicated(partition) && neededBrokers(partition).some(isAwaited),
    );
    if (behind.length > 0)
      return `${counted(behind.length, "partition")} under-replicated or without a leader: ${someOf(behind)}`;
    const moving = partitionsWhere(
      topics,
      (partition) => !isOffline(partition) && outOfSync(partition).some(isAwaited),
    );
    if (moving.length > 0) return `${counted(moving.length, "partition")} being moved: ${someOf(moving)}`;
  }
  return undefined;
}

function memberObstacle(cluster: ClusterView, { id, address }: MemberSpec): string {
  const state = cluster.members.get(address);
  return `ZooKeeper member ${id}: ${state === undefined ? "no response" : memberText(state)}`;
}

/** Why a node is not back after its update, or undefined if it is. Its replicas may still be catching up. */
export function absence(cluster: ClusterView, { place, start, joins }: Update): string | undefined {
  const isWaiting = joins && cluster.members.get(place.address)?.kind === "waiting";
  if (start.includes("zookeeper") && !isServing(cluster, place) && !isWaiting) return memberObstacle(cluster, place);
  if (!start.includes("kafka")) return undefined;
  const view = cluster.brokers.get(place.address);
  if (view === undefined) return `broker ${place.id} does not respond`;
  return view.brokers.some(({ id }) => id === place.id) ? undefined : `broker ${place.id} has not joined the cluster`;
}

/** The controller goes last and ZooKeeper's leader before it, so that each role moves only once. */
export function inRollOrder(cluster: ClusterView, updates: readonly Update[]): Update[] {
  const controllerId = commonView(cluster)?.controllerId;
  const rank = ({ place, stop }: Update): number => {
    const member = cluster.members.get(place.address);
    if (stop.includes("kafka") && place.id === controllerId) return 2;
    return stop.includes("zookeeper") && member?.kind === "serving" && member.mode === "leader" ? 1 : 0;
  };
  return updates.toSorted((a, b) => rank(a) - rank(b));
}
