import { assert, must } from "../../lib/assert.ts";
import { parseConnectString } from "../../zookeeper/client/connect-string.ts";
import {
  CONTROLLER,
  membersOf,
  type ClusterSpec,
  type MemberSpec,
  type NodeSpec,
  type Service,
} from "../cluster-file/spec.ts";
import { Voters } from "../kraft/voters.ts";
import { SERVICES, settingsPath } from "../layout.ts";
import { nodeFiles, type NodeFile } from "../node-files/files.ts";
import type { UnitTemplates } from "../node-files/units.ts";
import type { SecretFiles } from "../security/secret-files.ts";
import { commonView, hasData, isSameNode, type Release, type Survey } from "../survey/facts.ts";
import { differingIds, ensembleOf, isEstablished, leavers, type Ensemble } from "./ensemble.ts";
import { inRollOrder } from "./gate.ts";
import { isAmong, isMajority, type MemberChange } from "./member-change.ts";
import { onlyCopies, possibleHolders } from "./only-copies.ts";
import { isSameRelease, PlannedServer, serverOf } from "./planned-server.ts";
import { canMoveReplicas, narrowings, tooWide, widenings } from "./replicas.ts";
import { withoutSkipped } from "./skip.ts";
import type { Stage } from "./stages.ts";
import { restartOf, updatesOf, type Gate, type Step, type Update } from "./steps.ts";

/** What the servers are to become. */
export interface Target {
  readonly spec: ClusterSpec;
  readonly units: UnitTemplates;
  readonly release: Release;
  readonly secretFiles?: SecretFiles | undefined;
  /** For a change that takes several rolls. Their `spec` and `secretFiles` replace those above. */
  readonly stages?: readonly Stage[] | undefined;
}

/** The steps from what is surveyed to the target, without I/O. Preflight must have found no problem. */
export function planDeploy(target: Target, survey: Survey): Step[] {
  return withoutSkipped(new Planner({ ...target, ...target.stages?.[0] }, survey).plan(), survey);
}

class Planner {
  /** That of the stage that is being planned. */
  #target: Target;
  #spec: ClusterSpec;
  readonly #survey: Survey;
  readonly #listed: readonly PlannedServer[];
  readonly #leaving: readonly PlannedServer[];
  readonly #steps: Step[] = [];
  /** The ensemble after the steps so far. Without reconfig, it may change by only one member at a time. */
  #members: readonly MemberSpec[];
  /** As it was surveyed. */
  readonly #ensemble: Ensemble;
  readonly #voters: Voters;

  constructor(target: Target, survey: Survey) {
    this.#target = target;
    this.#spec = target.spec;
    this.#survey = survey;
    this.#listed = survey.servers.map((visit) => new PlannedServer(visit, survey.cluster));
    this.#leaving = (survey.isRecovered === true ? [] : leavers(survey)).map(
      (visit) => new PlannedServer(visit, survey.cluster),
    );
    this.#ensemble = ensembleOf(target.spec, survey);
    this.#members = this.#ensemble.members;
    this.#voters = new Voters(target.spec, survey);
  }

  plan(): Step[] {
    const { nodes } = this.#spec;
    if (!isEstablished(this.#survey)) for (const server of this.#leaving) this.#retire(server, SERVICES, undefined);
    const wanted = membersOf(this.#spec);
    for (const server of [...this.#listed, ...this.#leaving])
      if (!isAmong([...this.#members, ...wanted], server.place)) this.#retire(server, ["zookeeper"], undefined);
    this.#regainQuorum();
    const replaced = nodes.map(({ id }) => id).filter((id) => this.#formerServers(id).length > 0);
    const moving = [...new Set([...differingIds(this.#members, wanted), ...replaced])];
    this.#abandon(moving);
    this.#repair(moving);
    this.#changeVoters();

    // What is down goes first and what is healthy last, so that the cluster is never weaker than it has to be.
    const isLosing = (id: number): boolean =>
      this.#formerServers(id).some(({ running }) => running.size > 0) ||
      this.#formerMember(id)?.running.has("zookeeper") === true;
    const [early, late] = [moving.filter((id) => !isLosing(id)), moving.filter(isLosing)];
    const isSeated = (id: number): boolean => this.#members.some((member) => member.id === id);
    const isWanted = (id: number): boolean => wanted.some((member) => member.id === id);
    for (const id of early.toSorted((a, b) => Number(isSeated(b)) - Number(isSeated(a)))) this.#move(id);
    this.#removeBrokers();
    const lateness = (id: number): number => (!isSeated(id) ? 0 : isWanted(id) ? 1 : 2);
    for (const id of late.toSorted((a, b) => lateness(a) - lateness(b))) this.#move(id);

    // Apache refuses writes to a topic with fewer replicas than the min.insync.replicas that the roll may bring.
    const topics = widenings(this.#spec, this.#survey);
    const isEarly = canMoveReplicas(this.#survey);
    if (!isEarly) this.#roll();
    if (topics.length > 0) this.#steps.push({ kind: "check", gate: this.#whole() }, { kind: "replicate", topics });
    if (isEarly) this.#roll();
    this.#rollStages();
    if (this.#survey.hasOpenZnodes === true) this.#steps.push({ kind: "protect" });
    return this.#framed();
  }

  #roll(): void {
    const gate = this.#whole();
    this.#add(this.#spec.nodes.map((node) => this.#update(serverOf(this.#listed, node.id), node, SERVICES, gate)));
  }

  /** The steps so far are those of the first stage. */
  #rollStages(): void {
    const { stages = [] } = this.#target;
    for (const [index, stage] of stages.entries()) {
      const start = index === 0 ? 0 : this.#steps.length;
      this.#target = { ...this.#target, ...stage };
      this.#spec = stage.spec;
      if (membersOf(stage.spec).length === 0) {
        this.#members = [];
        for (const server of this.#listed) this.#retire(server, ["zookeeper"], undefined);
      }
      if (index > 0) this.#roll();
      const { after = [] } = stage;
      if (this.#steps.length === start && after.length === 0) continue;
      this.#steps.splice(start, 0, { kind: "begin", stage });
      if (after.length > 0 || stage !== stages.at(-1)) this.#steps.push({ kind: "check", gate: this.#whole() });
      this.#steps.push(...after);
    }
  }

  #changeVoters(): void {
    this.#voters.change({
      servers: [...this.#listed, ...this.#leaving],
      push: (step) => void this.#steps.push(step),
      start: (server) => this.#add([this.#update(server, this.#nodeAt(server), [CONTROLLER], this.#asItRuns(true))]),
      retire: (server) => this.#retire(server, [CONTROLLER], undefined),
    });
  }

  /** Brokers can't start without a quorum, so what stands in the way of one comes before all else. */
  #regainQuorum(): void {
    const wanted = membersOf(this.#spec);
    const isComing = (member: MemberSpec): boolean => isAmong(wanted, member) || this.#runsMember(member);
    const isUsable = (member: MemberSpec): boolean =>
      isComing(member) || this.#serverAt(member)?.installed.has("zookeeper") === true;
    const suffice = (holds: (member: MemberSpec) => boolean): boolean =>
      isMajority(this.#members.filter(holds), this.#members);
    const { changing } = this.#ensemble;
    if (changing.length > 0 || !suffice(isUsable))
      for (const { place, running } of [...this.#listed, ...this.#leaving])
        if (this.#survey.cluster.members.get(place.address)?.kind === "waiting") running.add("zookeeper");
    for (const id of changing) this.#seat(id, true);
    for (const { id } of this.#members.filter((member) => !isUsable(member))) if (!suffice(isUsable)) this.#seat(id);

    // A stopped member that is to leave may have the last writes, and one that is empty could outvote those who do.
    const servers = this.#members.filter(isUsable).flatMap((member) => this.#serverAt(member) ?? []);
    const empty = servers.filter(({ hasZnodes, running }) => !hasZnodes && !running.has("zookeeper"));
    const first = servers.filter((server) => !empty.includes(server));
    if (first.length === 0 || (empty.length === 0 && servers.every(({ place }) => isComing(place)))) return;
    first.push(...empty.slice(0, Math.max(0, Math.floor(this.#members.length / 2) + 1 - first.length)));
    const gate = { members: first.map(({ place }) => place), brokers: [], excused: [] };
    const down = first.filter(({ running }) => !running.has("zookeeper"));
    this.#add(down.map((server) => this.#update(server, this.#nodeAt(server), ["zookeeper"], gate)));
    this.#steps.push({ kind: "check", gate });
  }

  /** Comes before any empty broker starts in the place of one that had a partition's only copy. */
  #abandon(moving: readonly number[]): void {
    const unknown = possibleHolders(this.#spec, this.#survey);
    if (unknown.length > 0) return this.#abandonUnknown(unknown);
    const lost = onlyCopies(this.#spec, this.#survey).filter(({ isOffline }) => isOffline);
    if (lost.length === 0) return;
    const brokers = [...new Set(lost.flatMap(({ holders }) => holders))].toSorted((a, b) => a - b);
    this.#repair(moving, brokers);
    this.#steps.push({
      kind: "abandon",
      brokers,
      partitions: lost.map(({ topic, partition }) => ({ topic, partition })),
    });
  }

  /** The brokers that have their data start first, even those that have yet to become members, and tell the partitions. */
  #abandonUnknown(brokers: readonly number[]): void {
    const survivors = this.#survey.servers.flatMap(({ place, facts }) =>
      facts === undefined || brokers.includes(place.id) || !hasData(facts, "kafka") ? [] : { id: place.id, facts },
    );
    if (survivors.length === 0) return;
    const held = this.#spec.nodes.map(({ id }) => id).filter((id) => !survivors.some((one) => one.id === id));
    this.#repair([], held);
    const hasTopics = survivors.some(({ facts: { directories, setup } }) =>
      directories.some(
        ({ path, entries }) => setup.directories.kafka.includes(path) && entries.some((name) => /-\d+$/.test(name)),
      ),
    );
    const gate = { ...this.#asItRuns(true), members: [], controllers: [], coldStart: { hasTopics } };
    this.#steps.push({ kind: "check", gate }, { kind: "abandon", brokers, partitions: undefined });
  }

  /** Starts what should run and does not, which includes all of a new cluster. */
  #repair(moving: readonly number[], heldBrokers: readonly number[] = []): void {
    const gate = this.#whole();
    const updates = this.#spec.nodes.map((node) => {
      const server = serverOf(this.#listed, node.id);
      const isMember = node.isMember && this.#isMember(node);
      const isArriving =
        !server.running.has("kafka") &&
        (this.#formerServers(node.id).length > 0 || (moving.includes(node.id) && !this.#isMember(node)));
      const isDue = {
        kafka: !isArriving && !heldBrokers.includes(node.id),
        zookeeper: isMember,
        [CONTROLLER]: this.#voters.has(node),
      };
      const services = SERVICES.filter((service) => isDue[service]);
      const down = services.filter((service) => !server.running.has(service));
      if (down.length === 0) return undefined;
      if (isSameRelease(server.release, this.#target.release)) return this.#update(server, node, down, gate);
      // The new release may be the cure, and the service that still runs has to change with it.
      const others = (service: Service, all: readonly MemberSpec[]): readonly MemberSpec[] =>
        all.filter(({ id }) => id !== node.id || !down.includes(service));
      return this.#update(server, node, services, {
        members: others("zookeeper", gate.members),
        controllers: others(CONTROLLER, this.#voters.current),
        brokers: others("kafka", gate.brokers),
        excused: down.includes("kafka") ? [node.id] : [],
      });
    });
    this.#add(updates);
  }

  /** Gives one id its place in the cluster file: another server, a seat in the ensemble, or none. */
  #move(id: number): void {
    const node = this.#spec.nodes.find((one) => one.id === id);
    for (const old of node === undefined ? [] : this.#formerServers(id)) {
      const votes = this.#isMember(old.place) && old.running.has("zookeeper");
      if (votes) this.#redirectBrokers(old);
      // The other of two members has no quorum by itself, until it is the only one.
      const isNeeded = votes && this.#members.length <= 2;
      const leaves = votes && !membersOf(this.#spec).some((member) => member.id === id);
      this.#retire(old, isNeeded || leaves ? ["kafka"] : SERVICES, this.#asItRuns(false));
      if (isNeeded) this.#changeEnsemble(id, undefined, false);
    }
    this.#seat(id);
    if (node === undefined) return;
    const server = serverOf(this.#listed, id);
    if (server.running.has("kafka")) return;
    const gate = { ...this.#asItRuns(true), vacant: id };
    const update = this.#update(server, node, ["kafka"], gate);
    if (this.#formerServers(id).length > 0) this.#steps.push({ kind: "check", gate });
    this.#add([update]);
  }

  #seat(id: number, resumes = false): void {
    const wanted = membersOf(this.#spec);
    if (!differingIds(this.#members, wanted).includes(id)) return;
    const member = wanted.find((one) => one.id === id);
    this.#changeEnsemble(id, member, resumes);
  }

  /** Gives the seat with this id to `member`, or to nobody. docs/internals/deploy.md explains the order. */
  #changeEnsemble(id: number, member: MemberSpec | undefined, resumes: boolean): void {
    const from = this.#members;
    const staying = from.filter((one) => one.id !== id);
    const to = [...staying, ...(member === undefined ? [] : [member])].toSorted((a, b) => a.id - b.id);
    assert(staying.length > 0, "a member stays and keeps the data");
    const [leaver, joiner] = [this.#formerMember(id), member && this.#serverAt(member)];
    const running = (): MemberSpec[] =>
      [...from, ...(member === undefined ? [] : [member])].filter((one) => this.#runsMember(one));
    const members = (): Gate => ({ members: running(), brokers: [], excused: [] });
    const check = (gate: Gate): void => {
      if (JSON.stringify(this.#steps.at(-1)) !== JSON.stringify({ kind: "check", gate }))
        this.#steps.push({ kind: "check", gate });
    };
    const leaverRuns = leaver?.running.has("zookeeper") === true;
    if (leaverRuns && !resumes) this.#redirectBrokers(leaver);
    const isChecked = !resumes && isMajority(running(), from);
    if (isChecked) check(this.#asItRuns(true));
    const isSpare = isMajority(
      running()
        .filter((one) => one.id !== id)
        .slice(1),
      from,
    );
    if (leaver !== undefined && (!leaverRuns || joiner !== undefined || (isSpare && !resumes)))
      this.#retire(leaver, ["zookeeper"], undefined);
    else if (leaver !== undefined && !resumes && staying.length > 2)
      this.#add([{ ...restartOf(leaver.place, ["zookeeper"]), gate: members() }]);

    this.#members = to;
    const ahead = resumes ? this.#ensemble.holdersOf(to) : [];
    const restart = (servers: readonly PlannedServer[]): void => {
      const stopped = servers.filter((server) => !server.running.has("zookeeper"));
      const joins = !resumes && servers.some((server) => server === joiner && !server.installed.has("zookeeper"));
      const gate = members();
      const updates = servers.map((server) => this.#update(server, this.#nodeAt(server), ["zookeeper"], gate));
      ahead.push(...stopped.map(({ place }) => place), ...(member === undefined ? [] : [member]));
      const behind = running().filter((one) => !isAmong(ahead, one));
      const change: MemberChange = { from, to, running: running(), behind };
      this.#add(updates.map((update) => update && { ...update, joins, change }));
      ahead.push(...servers.map(({ place }) => place));
    };
    const others = staying.flatMap((one) => this.#serverAt(one) ?? []).filter(({ isReachable }) => isReachable);
    const down = others.filter((server) => !server.running.has("zookeeper"));
    restart(down);
    // An empty member with a known id votes at once. Together with one that is behind, it could outvote the rest.
    const isReplacing = joiner?.running.has("zookeeper") === false && from.length === to.length;
    if (isReplacing && (!isChecked || down.length > 0) && isMajority(running(), to)) check(members());
    // Without a quorum there is none to lose, and the one that the new member brings then lasts.
    if (isReplacing && !isMajority(running(), to)) restart(others);
    if (joiner !== undefined) restart([joiner]);
    restart(others);
    if (leaver !== undefined) this.#retire(leaver, ["zookeeper"], undefined);
    if (isMajority(running(), to)) check(isChecked ? this.#asItRuns(true) : members());
  }

  /** Restarts the brokers that know no other member than one that is about to leave. */
  #redirectBrokers(leaver: PlannedServer): void {
    const others = this.#members.filter((member) => this.#runsMember(member) && !isSameNode(member, leaver.place));
    const isCutOff = (server: PlannedServer): boolean => {
      const connect = server.setting(settingsPath(this.#spec, "kafka"), "zookeeper.connect");
      if (connect === undefined || !server.running.has("kafka")) return false;
      return !parseConnectString(connect).servers.some(({ host }) => others.some(({ address }) => address === host));
    };
    this.#rollBrokers(this.#listed.filter(isCutOff));
  }

  #rollBrokers(servers: readonly PlannedServer[]): void {
    const gate = this.#asItRuns(false);
    const running = servers.filter((server) => server.running.has("kafka"));
    this.#add(running.map((server) => this.#update(server, this.#nodeAt(server), ["kafka"], gate)));
  }

  #removeBrokers(): void {
    const isListed = (id: number): boolean => this.#spec.nodes.some((node) => node.id === id);
    const removed = this.#leaving.filter(({ place }) => !isListed(place.id));
    const topics = commonView(this.#survey.cluster)?.topics ?? [];
    const holders = topics.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas));
    const ids = [...holders, ...removed.filter(({ installed }) => installed.has("kafka")).map(({ place }) => place.id)];
    const brokers = [...new Set(ids)].filter((id) => !isListed(id)).toSorted((a, b) => a - b);
    if (tooWide(this.#spec, this.#survey).length > 0) {
      const lowered = narrowings(this.#spec, this.#survey);
      if (lowered.length > 0) this.#steps.push({ kind: "replicate", topics: lowered });
      // The brokers get the smaller cluster's settings while there are still replicas to spare.
      if (brokers.every((id) => this.#formerServers(id).some(({ running }) => running.has("kafka"))))
        this.#rollBrokers(this.#listed);
    }
    if (brokers.length > 0) this.#steps.push({ kind: "drain", brokers });
    for (const server of removed) this.#retire(server, ["kafka"], this.#asItRuns(false));
    // KRaft would go on placing replicas on them, and keep metadata.version from being raised.
    for (const id of this.#spec.kraft ? new Set([...brokers, ...removed.map(({ place }) => place.id)]) : [])
      this.#steps.push({ kind: "quorum", action: { name: "unregister", id } });
  }

  #retire(server: PlannedServer, services: readonly Service[], gate: Gate | undefined): void {
    const installed = services.filter((service) => server.installed.has(service));
    const isServing = services.some((service) => server.running.has(service));
    if (installed.length > 0)
      this.#steps.push({
        kind: "retire",
        place: server.place,
        services: installed,
        gate: isServing ? gate : undefined,
      });
    for (const service of services) for (const set of [server.running, server.installed]) set.delete(service);
  }

  /** The gate applies if a running service is stopped. The release changes only along with all that runs. */
  #update(server: PlannedServer, node: NodeSpec, services: readonly Service[], gate: Gate): Update | undefined {
    const { spec, units, release, secretFiles } = this.#target;
    const wanted = membersOf(spec);
    const known = wanted.some((member) => this.#isMember(member)) ? wanted : [...this.#members, ...wanted];
    const files = services.flatMap((service) => {
      const isOwn = (file: NodeFile): boolean => file.service === service;
      const own = nodeFiles(spec, node, units, service === "kafka" ? known : this.#members).filter(isOwn);
      return own.length === 0 ? [] : [...own, ...(secretFiles?.get(node.address) ?? []).filter(isOwn)];
    });
    const running = [...server.running];
    const isWhole = running.every((service) => files.some((file) => file.service === service));
    const update = server.update(files, isWhole && this.#listed.includes(server) ? release : undefined);
    const interrupts = running.some((service) => update?.stop.includes(service));
    return update && { ...update, joins: false, gate: interrupts ? gate : undefined };
  }

  #add(planned: readonly (Update | undefined)[]): void {
    const updates = planned.filter((update) => update !== undefined);
    const [free, gated] = [updates.filter(({ gate }) => !gate), updates.filter(({ gate }) => gate)];
    if (free.length > 0) this.#steps.push({ kind: "start", updates: free });
    if (gated.length > 0) this.#steps.push({ kind: "roll", updates: inRollOrder(this.#survey.cluster, gated) });
  }

  /** Puts the uploads first and the health check last, between two records of the nodes. */
  #framed(): Step[] {
    const roster = this.#listed.map(({ place }) => place);
    const former = this.#survey.departed.map(({ place }) => place);
    if (this.#steps.length === 0 && former.length === 0) return [];
    const isStaged = (place: MemberSpec): boolean =>
      this.#survey.servers.some(
        (one) => isSameNode(one.place, place) && one.facts?.staged === this.#target.release.fingerprint,
      );
    const places = updatesOf(this.#steps)
      .filter(({ release, place }) => release !== undefined && !isStaged(place))
      .map(({ place }) => place);
    return [
      ...(places.length > 0 ? [{ kind: "stage", places } as const] : []),
      { kind: "record", roster: [...roster, ...former] },
      ...this.#steps,
      { kind: "check", gate: this.#whole() },
      ...(former.length > 0 ? [{ kind: "record", roster } as const] : []),
    ];
  }

  /** Every listed node is up, and every replica in sync. */
  #whole(): Gate {
    const brokers = this.#listed.map(({ place }) => place);
    const members = brokers.filter((place) => this.#isMember(place));
    return { members, controllers: this.#voters.current, brokers, excused: [] };
  }

  /** What runs at this point of the plan still does. No broker may be stopped while another is excused. */
  #asItRuns(excusesDown: boolean): Gate {
    const all = [...this.#listed, ...this.#leaving];
    const running = (service: Service) => all.filter((one) => one.running.has(service)).map(({ place }) => place);
    const brokers = running("kafka");
    const down = all.map(({ place }) => place.id).filter((id) => !brokers.some((broker) => broker.id === id));
    return {
      members: running("zookeeper").filter((place) => this.#isMember(place)),
      controllers: this.#voters.current,
      brokers,
      excused: excusesDown ? [...new Set(down)] : [],
    };
  }

  #isMember(node: MemberSpec): boolean {
    return isAmong(this.#members, node);
  }

  #runsMember(node: MemberSpec): boolean {
    return this.#serverAt(node)?.running.has("zookeeper") === true;
  }

  #formerServers(id: number): PlannedServer[] {
    return this.#leaving.filter(({ place }) => place.id === id);
  }

  #formerMember(id: number): PlannedServer | undefined {
    const member = this.#members.find((one) => one.id === id);
    return member && this.#serverAt(member);
  }

  #serverAt(member: MemberSpec): PlannedServer | undefined {
    return [...this.#listed, ...this.#leaving].find(({ place }) => isSameNode(place, member));
  }

  /** A member that is about to leave gets the settings of one that stays, until it does. */
  #nodeAt({ place }: PlannedServer): NodeSpec {
    const { nodes } = this.#spec;
    const model = nodes.find((node) => isSameNode(node, place)) ?? nodes.find((node) => node.isMember);
    return { ...must(model, "member"), ...place };
  }
}
