import { must } from "../../../lib/assert.ts";
import { brokerAt, brokersAmong, brokerServices, brokersOf, hostOfBroker, isBroker } from "../cluster-file/brokers.ts";
import {
  membersOf,
  type BrokerService,
  type ClusterSpec,
  type HostSpec,
  type MemberSpec,
  type Service,
} from "../cluster-file/spec.ts";
import { Voters } from "../kraft/voters.ts";
import { nodeFiles, type NodeFile } from "../node-files/files.ts";
import type { UnitTemplates } from "../node-files/units.ts";
import type { SecretFiles } from "../security/secret-files.ts";
import { isSameNode, knownBrokerIds, type Release, type SiteFacts, type Visit } from "../survey/facts.ts";
import { ensembleOf, type DeployedEnsemble } from "./ensemble.ts";
import { inRollOrder } from "./gate.ts";
import { Invariants } from "./invariants.ts";
import { isAmong } from "./member-change.ts";
import { PlannedServer, serverOf } from "./planned-server.ts";
import { furtherIdsOn, hasFurtherBrokers } from "./shared-hosts.ts";
import type { Stage } from "./stages.ts";
import type { Gate, Step, StopCause, Update } from "./steps.ts";

/** What the servers are to become. */
export interface Target {
  readonly spec: ClusterSpec;
  readonly units: UnitTemplates;
  readonly release: Release;
  readonly secretFiles?: SecretFiles | undefined;
  /** For a change that takes several rolls. Their `spec` and `secretFiles` replace those above. */
  readonly stages?: readonly Stage[] | undefined;
}

/** The steps that have been planned so far, and the cluster as it will be after them. */
export class Draft {
  /** That of the stage that is being planned. */
  target: Target;
  readonly survey: SiteFacts;
  readonly listed: readonly PlannedServer[];
  readonly leaving: readonly PlannedServer[];
  readonly servers: readonly PlannedServer[];
  /** As it was surveyed. */
  readonly ensemble: DeployedEnsemble;
  readonly voters: Voters;
  readonly steps: Step[] = [];
  #members: readonly MemberSpec[];
  /** While set, the brokers' files have racks for their hosts, or lack them, as the running cluster does. */
  #sharesHosts: boolean | undefined;
  /** The ids of the new brokers that wait until the others have their racks and their shares of the memory. */
  readonly #waiting = new Set<number>();
  readonly #invariants: Invariants;

  constructor(target: Target, survey: SiteFacts) {
    this.target = target;
    this.survey = survey;
    this.ensemble = ensembleOf(target.spec, survey);
    const isVacated = ({ place, facts }: Visit): boolean =>
      this.ensemble.relocation !== undefined &&
      facts === undefined &&
      target.spec.nodes.some(({ id }) => id === place.id);
    const leaving = survey.isRecovered === true ? [] : survey.departed.filter((visit) => !isVacated(visit));
    this.listed = survey.servers.map((visit) => new PlannedServer(visit, survey.cluster));
    this.leaving = leaving.map((visit) => new PlannedServer(visit, survey.cluster));
    this.servers = [...this.listed, ...this.leaving];
    this.#members = this.ensemble.members;
    this.voters = new Voters(target.spec, survey);
    this.#invariants = new Invariants(survey, leaving, this.ensemble.changing, brokersOf(target.spec));
    if (survey.isRecovered === true || survey.cluster.brokers.size === 0) return;
    this.#sharesHosts = hasFurtherBrokers(survey);
    const known = knownBrokerIds(survey.cluster);
    for (const { id, service } of brokersOf(target.spec)) {
      if (service === undefined || known.includes(id)) continue;
      const { installed, running } = serverOf(this.listed, hostOfBroker(id));
      if (!installed.has(service) && (running.has("kafka") || !this.#sharesHosts)) this.#waiting.add(id);
    }
  }

  /** Kafka places no replicas while only some brokers have a rack, so racks come and go in one roll. */
  settleRacks(): void {
    this.#sharesHosts = undefined;
  }

  /** Returns whether any were waiting. */
  admitNewBrokers(): boolean {
    const { size } = this.#waiting;
    this.#waiting.clear();
    return size > 0;
  }

  /** The brokers that a listed host is to run at this point of the plan. */
  brokerServices({ id }: MemberSpec): BrokerService[] {
    const node = must(
      this.spec.nodes.find((one) => one.id === id),
      "node",
    );
    return brokerServices(node).filter((service) => !this.#waiting.has(brokerAt(node, service).id));
  }

  get spec(): ClusterSpec {
    return this.target.spec;
  }

  get members(): readonly MemberSpec[] {
    return this.#members;
  }

  setMembers(members: readonly MemberSpec[]): void {
    this.#invariants.checkMembers(this.#members, members);
    this.#members = members;
  }

  push(...steps: readonly Step[]): void {
    for (const step of steps) {
      this.#invariants.checkStep(step, this.#members, this.voters.current);
      this.steps.push(step);
    }
  }

  add(planned: readonly (Update | undefined)[]): void {
    const updates = planned.filter((update) => update !== undefined);
    const [free, gated] = [updates.filter(({ gate }) => !gate), updates.filter(({ gate }) => gate)];
    if (free.length > 0) this.push({ kind: "start", updates: free });
    if (gated.length > 0) this.push({ kind: "roll", updates: inRollOrder(this.survey.cluster, gated) });
  }

  /** The release changes only along with all that runs. */
  update(server: PlannedServer, node: HostSpec, services: readonly Service[], gate: Gate): Update | undefined {
    const { units, release, secretFiles } = this.target;
    const spec = this.#sharesHosts === undefined ? this.spec : { ...this.spec, sharesHosts: this.#sharesHosts };
    const wanted = membersOf(spec);
    const known = wanted.some((member) => this.isMember(member)) ? wanted : [...this.members, ...wanted];
    const files = services.flatMap((service) => {
      const isOwn = (file: NodeFile): boolean => file.service === service;
      const own = nodeFiles(spec, node, units, isBroker(service) ? known : this.members).filter(isOwn);
      return own.length === 0 ? [] : [...own, ...(secretFiles?.get(node.address) ?? []).filter(isOwn)];
    });
    const isWhole = [...server.running].every((service) => files.some((file) => file.service === service));
    return this.write(server, files, isWhole && this.listed.includes(server) ? release : undefined, gate);
  }

  /** Brings up the services that these files belong to. The gate applies if a running service is stopped. */
  write(
    server: PlannedServer,
    files: readonly NodeFile[],
    release: Release | undefined,
    gate: Gate,
  ): Update | undefined {
    const running = [...server.running];
    const update = server.update(files, release);
    const interrupts = running.some((service) => update?.stop.includes(service));
    // A former server whose broker still runs may yet be needed.
    const replaces = (this.listed.includes(server) ? this.formerServers(server.place.id) : [])
      .filter(({ runningBrokers }) => runningBrokers.length === 0)
      .map(({ place }) => place.address);
    return (
      update && {
        ...update,
        joins: false,
        ...(replaces.length > 0 && { replaces }),
        gate: interrupts ? gate : undefined,
      }
    );
  }

  /** Stops a service on these listed nodes at once. */
  stop(service: Service, ids: readonly number[], cause: StopCause): void {
    const servers = ids.map((id) => serverOf(this.listed, id));
    if (servers.length > 0) this.push({ kind: "stop", service, places: servers.map(({ place }) => place), cause });
    for (const { running, started } of servers) for (const set of [running, started]) set.delete(service);
  }

  retire(server: PlannedServer, services: readonly Service[], gate: Gate | undefined): void {
    const installed = services.filter((service) => server.installed.has(service));
    const isServing = services.some((service) => server.running.has(service));
    if (installed.length > 0)
      this.push({
        kind: "retire",
        place: server.place,
        services: installed,
        gate: isServing ? gate : undefined,
      });
    for (const service of services)
      for (const set of [server.running, server.started, server.installed]) set.delete(service);
  }

  rollBrokers(servers: readonly PlannedServer[]): void {
    const gate = this.asItRuns(false);
    const running = servers.filter(({ runningBrokers }) => runningBrokers.length > 0);
    this.add(running.map((server) => this.update(server, this.nodeAt(server), server.runningBrokers, gate)));
  }

  /** Every listed node is up, and every replica in sync. */
  whole(): Gate {
    const places = this.listed.map(({ place }) => place);
    const brokers = places.flatMap((place) => brokersAmong(place, this.brokerServices(place)));
    const members = places.filter((place) => this.isMember(place));
    return { members, controllers: this.voters.current, brokers, excused: [] };
  }

  /** What runs at this point of the plan still does. No broker may be stopped while another is excused. */
  asItRuns(excusesDown: boolean): Gate {
    const all = this.servers;
    const running = (service: Service) => all.filter((one) => one.running.has(service)).map(({ place }) => place);
    const brokers = all.flatMap(({ place, runningBrokers }) => brokersAmong(place, runningBrokers));
    const hostIds = all.map(({ place }) => place.id);
    const ids = excusesDown ? [...hostIds, ...furtherIdsOn(hostIds, this.spec, this.survey)] : [];
    const down = ids.filter((id) => !brokers.some((broker) => broker.id === id));
    return {
      members: running("zookeeper").filter((place) => this.isMember(place)),
      controllers: this.voters.current,
      brokers,
      excused: [...new Set(down)],
    };
  }

  isMember(node: MemberSpec): boolean {
    return isAmong(this.members, node);
  }

  runsMember(node: MemberSpec): boolean {
    return this.serverAt(node)?.running.has("zookeeper") === true;
  }

  formerServers(id: number): PlannedServer[] {
    return this.leaving.filter(({ place }) => place.id === id);
  }

  formerMember(id: number): PlannedServer | undefined {
    const member = this.members.find((one) => one.id === id);
    return member && this.serverAt(member);
  }

  serverAt(member: MemberSpec): PlannedServer | undefined {
    return this.servers.find(({ place }) => isSameNode(place, member));
  }

  /** A member that is about to leave gets the settings of one that stays, until it does. */
  nodeAt({ place }: PlannedServer): HostSpec {
    const { nodes } = this.spec;
    const model = nodes.find((node) => isSameNode(node, place)) ?? nodes.find((node) => node.isMember);
    return { ...must(model, "member"), ...place };
  }
}
