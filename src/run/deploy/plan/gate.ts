import {
  isOffline,
  isUnderReplicated,
  neededBrokers,
  outOfSync,
  partitionsWhere,
} from "../../../admin/health/predicates.ts";
import { memberText } from "../../../admin/health/wording.ts";
import { isInternalTopic } from "../../../kafka/protocol/internal-topics.ts";
import { must } from "../../../lib/assert.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { brokersAmong, hostOfBroker, type Broker } from "../cluster-file/brokers.ts";
import { CONTROLLER, type MemberSpec } from "../cluster-file/spec.ts";
import { controllerId as controllerIdOf } from "../kraft/settings.ts";
import {
  brokerKey,
  commonView,
  isSameNode,
  isServing,
  quorumIn,
  type BrokerView,
  type ClusterView,
} from "../survey/facts.ts";
import { isAmong, mustServe, type MemberChange } from "./member-change.ts";
import type { Gate, Update } from "./steps.ts";

const FREES_SPACE = /^log\.retention\.|^odradek\.disk\.reserve\.bytes$/;

/** Why the gate is closed, or undefined if it is open. Every broker is asked, because one may have stale metadata. */
export function obstacle(cluster: ClusterView, gate: Gate): string | undefined {
  const { members, brokers, excused, vacant, change, coldStart, relieves } = gate;
  for (const member of members) if (isMissing(cluster, member, change)) return memberObstacle(cluster, member);
  const lagging = gate.controllers?.map((controller) => controllerObstacle(cluster, controller)).find(Boolean);
  if (lagging !== undefined) return lagging;
  const views: BrokerView[] = [];
  for (const broker of brokers) {
    const view = cluster.brokers.get(brokerKey(broker));
    if (view === undefined) return `broker ${broker.id} does not respond`;
    views.push(view);
  }
  const full = brokers.filter((broker) => isFull(cluster, broker)).map(({ id }) => id);
  const cause = full.length === 0 ? "" : `; the disk of broker ${someOf(full)} is full`;
  for (const { controllerId, brokers: live, topics } of views) {
    const isLive = (id: number | undefined): boolean => live.some((broker) => broker.id === id);
    const missing = brokers.find(({ id }) => !isLive(id));
    if (missing !== undefined) return `broker ${missing.id} has not joined the cluster`;
    if (!isLive(controllerId) || controllerId !== views[0]?.controllerId) return "the cluster has no controller";
    const former = live.find(({ id }) => hostOfBroker(id) === vacant && !brokers.some((broker) => broker.id === id));
    if (former !== undefined) return `the former broker ${former.id} is still registered`;
    if (coldStart !== undefined) {
      // A new controller announces itself before it announces the partitions.
      const count = partitionCount(topics);
      if ((coldStart.hasTopics && count === 0) || views.some((view) => partitionCount(view.topics) !== count))
        return "the brokers do not know all partitions yet";
      continue;
    }
    const isAwaited = (id: number): boolean => !excused.includes(id);
    // Commits still work, so the restart must not take a second replica from an internal topic.
    const mustFollow = (id: number, topic: string, isr: readonly number[]): boolean =>
      isAwaited(id) &&
      (relieves === undefined ||
        !full.includes(id) ||
        (isInternalTopic(topic) && isr.some((one) => hostOfBroker(one) === relieves)));
    const behind = partitionsWhere(topics, (partition, { name }) =>
      isOffline(partition)
        ? partition.isr.length === 0 || neededBrokers(partition).some(isAwaited)
        : isUnderReplicated(partition) && neededBrokers(partition).some((id) => mustFollow(id, name, partition.isr)),
    );
    if (behind.length > 0)
      return `${counted(behind.length, "partition")} under-replicated or without a leader: ${someOf(behind)}${cause}`;
    const moving = partitionsWhere(
      topics,
      (partition, { name }) =>
        !isOffline(partition) && outOfSync(partition).some((id) => mustFollow(id, name, partition.isr)),
    );
    if (moving.length > 0) return `${counted(moving.length, "partition")} being moved: ${someOf(moving)}${cause}`;
  }
  return undefined;
}

function partitionCount(topics: BrokerView["topics"]): number {
  return topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
}

function isMissing(cluster: ClusterView, member: MemberSpec, change: MemberChange | undefined): boolean {
  if (change === undefined || cluster.members.get(member.address)?.kind !== "waiting")
    return !isServing(cluster, member);
  return mustServe(cluster, change, member);
}

function memberObstacle(cluster: ClusterView, { id, address }: MemberSpec): string {
  const state = cluster.members.get(address);
  return `ZooKeeper member ${id}: ${state === undefined ? "no response" : memberText(state)}`;
}

function controllerObstacle(cluster: ClusterView, { id, address }: MemberSpec, needsVote = true): string | undefined {
  const nodeId = controllerIdOf(id);
  if (cluster.controllers?.has(address) !== true) return `controller ${nodeId} does not respond`;
  if (!needsVote) return undefined;
  const quorum = quorumIn(cluster);
  if (quorum === undefined) return "the controllers have no leader";
  return quorum.voters.some((voter) => voter.id === nodeId && voter.isInSync)
    ? undefined
    : `controller ${nodeId} has not caught up with the leader`;
}

/** Why a node is not back after its update, or undefined if it is. Its replicas may still be catching up. */
export function absence(cluster: ClusterView, { place, start, change, gate }: Update): string | undefined {
  if (start.includes("zookeeper") && isMissing(cluster, place, change)) return memberObstacle(cluster, place);
  // One that was down may be new, or wait for others.
  const controller = start.includes(CONTROLLER)
    ? controllerObstacle(cluster, place, isAmong(gate?.controllers ?? [], place))
    : undefined;
  if (controller !== undefined) return controller;
  for (const broker of brokersAmong(place, start)) {
    const view = cluster.brokers.get(brokerKey(broker));
    if (view === undefined) return `broker ${broker.id} does not respond`;
    if (!view.brokers.some(({ id }) => id === broker.id)) return `broker ${broker.id} has not joined the cluster`;
  }
  return undefined;
}

function isFull({ brokers }: ClusterView, broker: Broker): boolean {
  return brokers.get(brokerKey(broker))?.isFull === true;
}

/** Such an update goes first, and cannot wait for the replicas that only it will let catch up. */
function relievesFullDisk(cluster: ClusterView, { place, files, stop }: Update): boolean {
  const changes = files.flatMap((file) => file.changes ?? []);
  return (
    brokersAmong(place, stop).some((broker) => isFull(cluster, broker)) &&
    changes.some(({ key }) => FREES_SPACE.test(key))
  );
}

/** The controller goes last and ZooKeeper's leader before it, so that each role moves only once. */
export function inRollOrder(cluster: ClusterView, updates: readonly Update[]): Update[] {
  const controllerId = commonView(cluster)?.controllerId;
  const rank = ({ place, stop }: Update): number => {
    const member = cluster.members.get(place.address);
    if (stop.includes(CONTROLLER) && cluster.controllers?.get(place.address)?.quorum !== undefined) return 3;
    if (brokersAmong(place, stop).some(({ id }) => id === controllerId)) return 2;
    if (!stop.includes("zookeeper")) return 0;
    return member?.kind === "waiting" ? -1 : Number(member?.kind === "serving" && member.mode === "leader");
  };
  const urgency = (update: Update): number => Number(relievesFullDisk(cluster, update));
  return updates.toSorted((a, b) => urgency(b) - urgency(a) || rank(a) - rank(b));
}

/** The update that a roll does next, and those that then remain. */
export function nextInRoll(cluster: ClusterView, left: readonly Update[]): { next: Update; rest: Update[] } {
  const first = must(inRollOrder(cluster, left)[0], "update");
  const rest = left.filter((update) => update !== first);
  const { change, gate } = first;
  if (change === undefined && gate !== undefined && relievesFullDisk(cluster, first))
    return { next: { ...first, gate: { ...gate, relieves: first.place.id } }, rest };
  if (change === undefined || gate === undefined) return { next: first, rest };
  const until = (updates: readonly Update[]): MemberChange => ({
    ...change,
    behind: change.behind.filter(
      (one) => !isAmong(change.to, one) || updates.some(({ place }) => isSameNode(place, one)),
    ),
  });
  return { next: { ...first, gate: { ...gate, change: until(left) }, change: until(rest) }, rest };
}
