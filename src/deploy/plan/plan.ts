import { must } from "../../lib/assert.ts";
import { membersOf, type ClusterSpec, type MemberSpec, type NodeSpec, type Service } from "../cluster-file/spec.ts";
import { SERVICES } from "../layout.ts";
import { nodeFiles, type NodeFile } from "../node-files/files.ts";
import type { UnitTemplates } from "../node-files/units.ts";
import type { SecretFiles } from "../security/secret-files.ts";
import { commonView, isSameNode, type Release, type Survey } from "../survey/facts.ts";
import { differingIds, ensembleOf, isEstablished, leavers } from "./ensemble.ts";
import { inRollOrder } from "./gate.ts";
import { isSameRelease, PlannedServer, serverOf } from "./planned-server.ts";
import type { Stage } from "./stages.ts";
import { updatesOf, type Gate, type Step, type Update } from "./steps.ts";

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
  return new Planner({ ...target, ...target.stages?.[0] }, survey).plan();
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
  readonly #changing: readonly number[];

  constructor(target: Target, survey: Survey) {
    this.#target = target;
    this.#spec = target.spec;
    this.#survey = survey;
    this.#listed = survey.servers.map((visit) => new PlannedServer(visit, survey.cluster));
    this.#leaving = leavers(survey).map((visit) => new PlannedServer(visit, survey.cluster));
    ({ members: this.#members, changing: this.#changing } = ensembleOf(target.spec, survey));
  }

  plan(): Step[] {
    const { nodes } = this.#spec;
    if (!isEstablished(this.#survey)) for (const server of this.#leaving) this.#retire(server, SERVICES, undefined);
    const replaced = nodes.map(({ id }) => id).filter((id) => this.#formerServers(id).length > 0);
    const moving = [...new Set([...differingIds(this.#members, membersOf(this.#spec)), ...replaced])];
    this.#repair(moving);

    // What is down goes first and what is healthy last, so that the cluster is never weaker than it has to be.
    const isLosing = (id: number): boolean =>
      !this.#changing.includes(id) &&
      (this.#formerServers(id).some(({ running }) => running.size > 0) ||
        this.#formerMember(id)?.running.has("zookeeper") === true);
    const urgency = (id: number): number =>
      this.#changing.includes(id) ? 0 : this.#members.some((member) => member.id === id) ? 1 : 2;
    const [early, late] = [moving.filter((id) => !isLosing(id)), moving.filter(isLosing)];
    for (const id of early.toSorted((a, b) => urgency(a) - urgency(b))) this.#move(id);
    this.#removeBrokers();
    for (const id of late) this.#move(id);

    this.#roll();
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
      if (index > 0) this.#roll();
      const { after = [] } = stage;
      if (this.#steps.length === start && after.length === 0) continue;
      this.#steps.splice(start, 0, { kind: "begin", stage });
      if (after.length > 0 || stage !== stages.at(-1)) this.#steps.push({ kind: "check", gate: this.#whole() });
      this.#steps.push(...after);
    }
  }

  /** Starts what should run and does not, which includes all of a new cluster. */
  #repair(moving: readonly number[]): void {
    const gate = this.#whole();
    const updates = this.#spec.nodes.map((node) => {
      const server = serverOf(this.#listed, node.id);
      const isMember = node.isMember && this.#isMember(node);
      const isArriving =
        !server.running.has("kafka") &&
        (this.#formerServers(node.id).length > 0 || (moving.includes(node.id) && !this.#isMember(node)));
      const services = SERVICES.filter((service) => (service === "kafka" ? !isArriving : isMember));
      const down = services.filter((service) => !server.running.has(service));
      if (down.length === 0) return undefined;
      if (isSameRelease(server.release, this.#target.release)) return this.#update(server, node, down, gate);
      // The new release may be the cure, and the service that still runs has to change with it.
      const others = (service: Service, all: readonly MemberSpec[]): readonly MemberSpec[] =>
        all.filter(({ id }) => id !== node.id || !down.includes(service));
      return this.#update(server, node, services, {
        members: others("zookeeper", gate.members),
        brokers: others("kafka", gate.brokers),
        excused: down.includes("kafka") ? [node.id] : [],
      });
    });
    this.#add(updates);
  }

  /** Gives one id its place in the cluster file: another server, a seat in the ensemble, or none. */
  #move(id: number): void {
    const node = this.#spec.nodes.find((one) => one.id === id);
    const [formerMember, wanted] = [this.#formerMember(id), membersOf(this.#spec).filter((one) => one.id === id)];
    if (node !== undefined)
      for (const old of this.#formerServers(id)) this.#retire(old, SERVICES, this.#asItRuns(false));
    if (formerMember !== undefined && !wanted.some((one) => isSameNode(one, formerMember.place)))
      this.#retire(formerMember, ["zookeeper"], this.#asItRuns(true));

    const next = [...this.#members.filter((one) => one.id !== id), ...wanted].toSorted((a, b) => a.id - b.id);
    if (differingIds(this.#members, next).length > 0) this.#changeEnsemble(id, next);
    if (node === undefined) return;
    const server = serverOf(this.#listed, id);
    if (server.running.has("kafka")) return;
    const gate = { ...this.#asItRuns(true), vacant: id };
    const update = this.#update(server, node, ["kafka"], gate);
    if (this.#formerServers(id).length > 0) this.#steps.push({ kind: "check", gate });
    this.#add([update]);
  }

  #changeEnsemble(id: number, next: readonly MemberSpec[]): void {
    const staying = next.filter((member) => member.id !== id);
    const gate = this.#asItRuns(true);
    // The rest of an ensemble of two has no quorum until it is restarted.
    const hasQuorum = 2 * staying.length > this.#members.length;
    const members = hasQuorum ? gate.members.filter((member) => member.id !== id) : [];
    this.#members = next;
    const update = (member: MemberSpec): Update | undefined => {
      const server = this.#serverAt(member);
      if (server?.isReachable !== true) return undefined;
      return this.#update(server, this.#nodeAt(server), ["zookeeper"], { ...gate, members });
    };
    const joining = next.filter((member) => member.id === id).map(update);
    this.#add(joining.map((one) => one && { ...one, joins: true }));
    this.#add(staying.map(update));
    this.#steps.push({ kind: "check", gate: this.#asItRuns(true) });
  }

  #removeBrokers(): void {
    const isListed = (id: number): boolean => this.#spec.nodes.some((node) => node.id === id);
    const removed = this.#leaving.filter(({ place }) => !isListed(place.id));
    const topics = commonView(this.#survey.cluster)?.topics ?? [];
    const holders = topics.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas));
    const ids = [...holders, ...removed.filter(({ installed }) => installed.has("kafka")).map(({ place }) => place.id)];
    const brokers = [...new Set(ids)].filter((id) => !isListed(id)).toSorted((a, b) => a - b);
    if (brokers.length > 0) this.#steps.push({ kind: "drain", brokers });
    for (const server of removed) this.#retire(server, ["kafka"], this.#asItRuns(false));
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
    const files = services.flatMap((service) => {
      const isOwn = (file: NodeFile): boolean => file.service === service;
      const own = nodeFiles(spec, node, units, service === "kafka" ? membersOf(spec) : this.#members).filter(isOwn);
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
    return { members: brokers.filter((place) => this.#isMember(place)), brokers, excused: [] };
  }

  /** What runs at this point of the plan still does. No broker may be stopped while another is excused. */
  #asItRuns(excusesDown: boolean): Gate {
    const all = [...this.#listed, ...this.#leaving];
    const running = (service: Service) => all.filter((one) => one.running.has(service)).map(({ place }) => place);
    const brokers = running("kafka");
    const down = all.map(({ place }) => place.id).filter((id) => !brokers.some((broker) => broker.id === id));
    return {
      members: running("zookeeper").filter((place) => this.#isMember(place)),
      brokers,
      excused: excusesDown ? [...new Set(down)] : [],
    };
  }

  #isMember(node: MemberSpec): boolean {
    return this.#members.some((member) => isSameNode(member, node));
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
