import { pushAll } from "../../../lib/collections/lists.ts";
import { brokerAt, brokersAmong, brokersOf, hostOfBroker, isBroker, isMemberOnly } from "../cluster-file/brokers.ts";
import { CONTROLLER, membersOf, type BrokerService, type MemberSpec, type Service } from "../cluster-file/spec.ts";
import { stopAllServers } from "../engine/full-stop.ts";
import { formerPlaces, isRosterConfirmed, wasContacted } from "../identity/departed.ts";
import { hasData, hasPartitions } from "../identity/stored-data.ts";
import { ALL_SERVICES, servicesWith } from "../layout.ts";
import { commonView, isSameNode, type SiteFacts } from "../survey/facts.ts";
import { redirectBrokers, SeatChange } from "./change-seat.ts";
import { Draft, type Target } from "./draft.ts";
import { differingIds, isEstablished } from "./ensemble.ts";
import { isAmong, isMajority } from "./member-change.ts";
import { certifyNewNames, expireFormerBrokers, stopOutdated } from "./new-addresses.ts";
import { onlyCopies, possibleHolders } from "./only-copies.ts";
import { rewriteOwnerFiles } from "./owner-files.ts";
import { isSameRelease, serverOf, type PlannedServer } from "./planned-server.ts";
import { narrowings, tooWide, widenings } from "./replicas.ts";
import { hasOnlyUnusedBrokers } from "./shared-hosts.ts";
import { withoutSkipped } from "./skip.ts";
import { updatesOf, type Step } from "./steps.ts";

const BROKERS = ALL_SERVICES.filter(isBroker);

/**
 * The steps from what is surveyed to the target, without I/O. Preflight must have found no problem.
 * What is down goes first and what is healthy last, so that the cluster is never weaker than it has to be.
 */
export function planDeploy(target: Target, survey: SiteFacts): Step[] {
  const draft = new Draft({ ...target, ...target.stages?.[0] }, survey);
  for (const step of rewriteOwnerFiles(draft.spec, survey)) draft.push(step);
  stopOutdated(draft);
  stopAllServers(draft);
  certifyNewNames(draft);
  retireStrays(draft);
  regainQuorum(draft);
  startMembersWithData(draft);
  expireFormerBrokers(draft);
  const moving = movingIds(draft);
  abandonLostPartitions(draft, moving);
  repair(draft, moving);
  changeVoters(draft);
  const { idle, serving } = inMoveOrder(draft, moving);
  for (const id of idle) move(draft, id);
  removeBrokers(draft);
  for (const id of serving) move(draft, id);
  rollAndWiden(draft);
  addBrokers(draft);
  rollStages(draft);
  if (survey.hasOpenZnodes === true) draft.push({ kind: "protect" });
  return withoutSkipped(framed(draft), draft.spec, survey);
}

/** Stops the services that have no part in the cluster, either as it is or as it is to be. */
function retireStrays(draft: Draft): void {
  if (!isEstablished(draft.survey)) for (const server of draft.leaving) draft.retire(server, ALL_SERVICES, undefined);
  for (const visit of draft.survey.servers.filter(({ place }) => isMemberOnly(draft.spec, place.id)))
    if (hasOnlyUnusedBrokers(draft.survey.cluster, visit))
      draft.retire(serverOf(draft.listed, visit.place.id), BROKERS, undefined);
  const members = [...draft.members, ...membersOf(draft.spec)];
  for (const server of draft.servers)
    if (!isAmong(members, server.place)) draft.retire(server, ["zookeeper"], undefined);
}

/** Brokers can't start without a quorum, so what stands in the way of one comes before all else. */
function regainQuorum(draft: Draft): void {
  const canHaveQuorum = (): boolean => isMajority(usableMembers(draft), draft.members);
  const { changing } = draft.ensemble;
  if (changing.length > 0 || !canHaveQuorum())
    for (const { place, running } of draft.ensemble.relocation === undefined ? draft.servers : [])
      if (draft.survey.cluster.members.get(place.address)?.kind === "waiting") running.add("zookeeper");
  for (const id of changing) seatChange(draft, id)?.resume();
  const usable = usableMembers(draft);
  for (const { id } of draft.members.filter((member) => !usable.includes(member)))
    if (!canHaveQuorum()) seatChange(draft, id)?.plan();
}

/** A stopped member that is to leave may have the last writes, and one that is empty could outvote those who do. */
function startMembersWithData(draft: Draft): void {
  const servers = usableMembers(draft).flatMap((member) => draft.serverAt(member) ?? []);
  const empty = servers.filter(({ hasZnodes, running }) => !hasZnodes && !running.has("zookeeper"));
  const first = servers.filter((server) => !empty.includes(server));
  if (first.length === 0 || (empty.length === 0 && servers.every(({ place }) => isComing(draft, place)))) return;
  pushAll(first, empty.slice(0, Math.max(0, Math.floor(draft.members.length / 2) + 1 - first.length)));
  const gate = { members: first.map(({ place }) => place), brokers: [], excused: [] };
  const down = first.filter(({ running }) => !running.has("zookeeper"));
  draft.add(down.map((server) => draft.update(server, draft.nodeAt(server), ["zookeeper"], gate)));
  draft.push({ kind: "check", gate });
}

function isComing(draft: Draft, member: MemberSpec): boolean {
  return isAmong(membersOf(draft.spec), member) || draft.runsMember(member);
}

function usableMembers(draft: Draft): MemberSpec[] {
  return draft.members.filter(
    (one) => isComing(draft, one) || draft.serverAt(one)?.installed.has("zookeeper") === true,
  );
}

/** The ids that get another server, or gain or lose a seat in the ensemble. */
function movingIds(draft: Draft): number[] {
  const replaced = draft.spec.nodes.map(({ id }) => id).filter((id) => draft.formerServers(id).length > 0);
  return [...new Set([...differingIds(draft.members, membersOf(draft.spec)), ...replaced])];
}

/** Comes before any empty broker starts in the place of one that had a partition's only copy. */
function abandonLostPartitions(draft: Draft, moving: readonly number[]): void {
  const unknown = possibleHolders(draft.spec, draft.survey);
  if (unknown.length > 0) return abandonUnknown(draft, unknown);
  const lost = onlyCopies(draft.spec, draft.survey).filter(({ isOffline }) => isOffline);
  if (lost.length === 0) return;
  const brokers = [...new Set(lost.flatMap(({ holders }) => holders))].toSorted((a, b) => a - b);
  repair(draft, moving, brokers);
  draft.push({
    kind: "abandon",
    brokers,
    partitions: lost.map(({ topic, partition }) => ({ topic, partition })),
  });
}

/** The brokers that have their data start first, even those that have yet to become members, and tell the partitions. */
function abandonUnknown(draft: Draft, brokers: readonly number[]): void {
  const wanted = brokersOf(draft.spec);
  const survivors = wanted.flatMap(({ id, service = "kafka" as const }) => {
    const facts = draft.survey.servers.find(({ place }) => place.id === hostOfBroker(id))?.facts;
    return facts === undefined || brokers.includes(id) || !hasData(facts, service) ? [] : { id, service, facts };
  });
  if (survivors.length === 0) return;
  const held = wanted.map(({ id }) => id).filter((id) => !survivors.some((one) => one.id === id));
  repair(draft, [], held);
  const hasTopics = survivors.some(({ facts, service }) => hasPartitions(facts, service));
  const gate = { ...draft.asItRuns(true), members: [], controllers: [], coldStart: { hasTopics } };
  draft.push({ kind: "check", gate }, { kind: "abandon", brokers, partitions: undefined });
}

/** Starts what should run and does not, which includes all of a new cluster. */
function repair(draft: Draft, moving: readonly number[], heldBrokers: readonly number[] = []): void {
  const gate = draft.whole();
  const updates = draft.spec.nodes.map((node) => {
    const server = serverOf(draft.listed, node.id);
    const isMember = node.isMember && draft.isMember(node);
    const isArriving =
      server.runningBrokers.length === 0 &&
      (draft.formerServers(node.id).length > 0 || (moving.includes(node.id) && !draft.isMember(node)));
    const isDue = (service: Service): boolean => {
      if (isBroker(service))
        return node.brokers > 0 && !isArriving && !heldBrokers.includes(brokerAt(node, service).id);
      return service === CONTROLLER ? draft.voters.has(node) : isMember;
    };
    const services = servicesWith(draft.brokerServices(node)).filter(isDue);
    const down = services.filter((service) => !server.running.has(service));
    if (down.length === 0) return undefined;
    if (isSameRelease(server.release, draft.target.release)) return draft.update(server, node, down, gate);
    // The new release may be the cure, and the service that still runs has to change with it.
    const others = (service: Service, all: readonly MemberSpec[]): readonly MemberSpec[] =>
      all.filter(({ id }) => id !== node.id || !down.includes(service));
    const excused = brokersAmong(node, down).map(({ id }) => id);
    return draft.update(server, node, services, {
      members: others("zookeeper", gate.members),
      controllers: others(CONTROLLER, draft.voters.current),
      brokers: gate.brokers.filter(({ id }) => !excused.includes(id)),
      excused,
    });
  });
  draft.add(updates);
}

function changeVoters(draft: Draft): void {
  draft.voters.change({
    servers: draft.servers,
    push: (step) => draft.push(step),
    start: (server) => draft.add([draft.update(server, draft.nodeAt(server), [CONTROLLER], draft.asItRuns(true))]),
    retire: (server) => draft.retire(server, [CONTROLLER], undefined),
  });
}

/** Dead members are replaced or removed before others are added. Working ones are replaced next, and removed last. */
function inMoveOrder(draft: Draft, moving: readonly number[]): { idle: number[]; serving: number[] } {
  const isServing = (id: number): boolean =>
    draft.formerServers(id).some(({ running }) => running.size > 0) ||
    draft.formerMember(id)?.running.has("zookeeper") === true;
  const isSeated = (id: number): boolean => draft.members.some((member) => member.id === id);
  const isWanted = (id: number): boolean => membersOf(draft.spec).some((member) => member.id === id);
  const lateness = (id: number): number => (!isSeated(id) ? 0 : isWanted(id) ? 1 : 2);
  return {
    idle: moving.filter((id) => !isServing(id)).toSorted((a, b) => Number(isSeated(b)) - Number(isSeated(a))),
    serving: moving.filter(isServing).toSorted((a, b) => lateness(a) - lateness(b)),
  };
}

/** Gives one id its place in the cluster file: another server, a seat in the ensemble, or none. */
function move(draft: Draft, id: number): void {
  const node = draft.spec.nodes.find((one) => one.id === id);
  for (const old of node === undefined ? [] : draft.formerServers(id)) {
    const votes = draft.isMember(old.place) && old.running.has("zookeeper");
    if (votes) redirectBrokers(draft, old);
    // The other of two members has no quorum by itself, until it is the only one.
    const isNeeded = votes && draft.members.length <= 2;
    const leaves = votes && !membersOf(draft.spec).some((member) => member.id === id);
    draft.retire(old, isNeeded || leaves ? BROKERS : ALL_SERVICES, draft.asItRuns(false));
    if (isNeeded) new SeatChange(draft, id, undefined).plan();
  }
  seatChange(draft, id)?.plan();
  if (node === undefined || node.brokers === 0) return;
  const server = serverOf(draft.listed, id);
  if (server.runningBrokers.length > 0) return;
  const gate = { ...draft.asItRuns(true), vacant: id };
  const update = draft.update(server, node, draft.brokerServices(node), gate);
  if (draft.formerServers(id).length > 0) draft.push({ kind: "check", gate });
  draft.add([update]);
}

/** Undefined if the seat with this id is as the cluster file has it. */
function seatChange(draft: Draft, id: number): SeatChange | undefined {
  const wanted = membersOf(draft.spec);
  const member = wanted.find((one) => one.id === id);
  return differingIds(draft.members, wanted).includes(id) ? new SeatChange(draft, id, member) : undefined;
}

function removeBrokers(draft: Draft): void {
  const wanted = new Set(brokersOf(draft.spec).map(({ id }) => id));
  const isListed = (id: number): boolean => wanted.has(id);
  const removed = draft.leaving.filter(({ place }) => !isListed(place.id));
  const unwanted = ({ place }: PlannedServer): BrokerService[] =>
    BROKERS.filter((service) => !isListed(brokerAt(place, service).id));
  const installedIds = (server: PlannedServer): number[] =>
    unwanted(server)
      .filter((service) => server.installed.has(service))
      .map((service) => brokerAt(server.place, service).id);
  const topics = commonView(draft.survey.cluster)?.topics ?? [];
  const holders = topics.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas));
  const unseen = possibleHolders(draft.spec, draft.survey).filter((id) => !isListed(id));
  const ids = [...holders, ...unseen, ...draft.servers.flatMap(installedIds)];
  const brokers = [...new Set(ids)].filter((id) => !isListed(id)).toSorted((a, b) => a - b);
  if (tooWide(draft.spec, draft.survey).length > 0) {
    const lowered = narrowings(draft.spec, draft.survey);
    if (lowered.length > 0) draft.push({ kind: "replicate", topics: lowered });
    // The brokers get the smaller cluster's settings while there are still replicas to spare.
    const running = draft.asItRuns(false).brokers;
    if (brokers.every((id) => running.some((broker) => broker.id === id))) draft.rollBrokers(draft.listed);
  }
  if (brokers.length > 0) draft.push({ kind: "drain", brokers, ...(unseen.length > 0 && { areTopicsUnknown: true }) });
  for (const server of draft.servers) draft.retire(server, unwanted(server), draft.asItRuns(false));
  // KRaft would go on placing replicas on them, and keep metadata.version from being raised.
  for (const id of draft.spec.kraft ? new Set([...brokers, ...removed.map(({ place }) => place.id)]) : [])
    draft.push({ kind: "quorum", action: { name: "unregister", id } });
}

/** Apache refuses writes to a topic with fewer replicas than the min.insync.replicas that the roll may bring. */
function rollAndWiden(draft: Draft): void {
  const topics = widenings(draft.spec, draft.survey);
  if (topics.length > 0) draft.push({ kind: "check", gate: draft.whole() }, { kind: "replicate", topics });
  roll(draft);
}

/** A host's brokers restart together, since they share no partition. */
function roll(draft: Draft): void {
  draft.settleRacks();
  const gate = draft.whole();
  draft.add(
    draft.spec.nodes.map((node) =>
      draft.update(serverOf(draft.listed, node.id), node, servicesWith(draft.brokerServices(node)), gate),
    ),
  );
}

/** After the roll, the new brokers are all that differs from the cluster file. */
function addBrokers(draft: Draft): void {
  if (draft.admitNewBrokers()) roll(draft);
}

/** The steps so far are those of the first stage. */
function rollStages(draft: Draft): void {
  const { stages = [] } = draft.target;
  for (const [index, stage] of stages.entries()) {
    const start = index === 0 ? 0 : draft.steps.length;
    draft.target = { ...draft.target, ...stage };
    if (membersOf(stage.spec).length === 0) {
      draft.setMembers([]);
      for (const server of draft.listed) draft.retire(server, ["zookeeper"], undefined);
    }
    if (index > 0) roll(draft);
    const { after = [] } = stage;
    if (draft.steps.length === start && after.length === 0) continue;
    draft.steps.splice(start, 0, { kind: "begin", stage });
    if (after.length > 0 || stage !== stages.at(-1)) draft.push({ kind: "check", gate: draft.whole() });
    for (const step of after) draft.push(step);
  }
}

/** Puts the uploads first and the health check last, between two records of the nodes. */
function framed(draft: Draft): Step[] {
  const roster = draft.listed.map(({ place }) => place);
  const { servers, departed } = draft.survey;
  // The next run would contact any node that this one records.
  const former = [...departed.filter(wasContacted).map(({ place }) => place), ...servers.flatMap(formerPlaces)];
  if (draft.steps.length === 0 && former.length === 0)
    return isRosterConfirmed(servers) ? [] : [{ kind: "record", roster }];
  const isStaged = (place: MemberSpec): boolean =>
    draft.survey.servers.some(
      (one) => isSameNode(one.place, place) && one.facts?.staged === draft.target.release.fingerprint,
    );
  const places = updatesOf(draft.steps)
    .filter(({ release, place }) => release !== undefined && !isStaged(place))
    .map(({ place }) => place);
  return [
    ...(places.length > 0 ? [{ kind: "stage", places } as const] : []),
    { kind: "record", roster: [...roster, ...former] },
    ...draft.steps,
    { kind: "check", gate: draft.whole() },
    ...(former.length > 0 ? [{ kind: "record", roster } as const] : []),
  ];
}
