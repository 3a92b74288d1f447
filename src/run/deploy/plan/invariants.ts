import { assert } from "../../../lib/assert.ts";
import { brokerAt, brokersAmong, isBroker, type Broker } from "../cluster-file/brokers.ts";
import { CONTROLLER, type MemberSpec, type Service } from "../cluster-file/spec.ts";
import { ALL_SERVICES, unitPath } from "../layout.ts";
import { installedBrokers, isRunning, isSameNode, unitOf, type SiteFacts, type Visit } from "../survey/facts.ts";
import { differingIds, isEstablished } from "./ensemble.ts";
import { isAmong, isMajority } from "./member-change.ts";
import { hasOnlyUnusedBrokers } from "./shared-hosts.ts";
import type { Gate, Step, Update } from "./steps.ts";

type Retirement = Extract<Step, { kind: "retire" }>;

/**
 * What every step of a deploy must keep true. It follows the steps alone, and so shares no mistake with the planner's
 * own record of what runs.
 */
export class Invariants {
  readonly #listed: readonly MemberSpec[];
  readonly #wanted: readonly Broker[];
  readonly #isEstablished: boolean;
  readonly #servers: readonly { place: MemberSpec; running: Set<Service>; installed: Set<Service> }[];
  /** The ids whose change an interrupted run has begun. */
  readonly #changing: readonly number[];
  readonly #drained = new Set<number>();

  constructor(survey: SiteFacts, leaving: readonly Visit[], changing: readonly number[], wanted: readonly Broker[]) {
    this.#wanted = wanted;
    this.#changing = changing;
    this.#listed = survey.servers.map(({ place }) => place);
    this.#isEstablished = isEstablished(survey);
    const unused = survey.servers.filter((visit) => hasOnlyUnusedBrokers(survey.cluster, visit));
    for (const { id } of unused.flatMap(installedBrokers)) this.#drained.add(id);
    this.#servers = [...survey.servers, ...leaving].map((visit) => {
      const { place, facts } = visit;
      const running = ALL_SERVICES.filter((service) => isRunning(survey.cluster, visit, service));
      const units = ALL_SERVICES.filter(
        (one) => facts && (unitOf(facts, one).isLoaded || facts.files.has(unitPath(one))),
      );
      return { place, running: new Set(running), installed: new Set(units) };
    });
  }

  /** Without reconfig, majorities of two lists overlap only if the lists differ by one member. KRaft needs no members. */
  checkMembers(from: readonly MemberSpec[], to: readonly MemberSpec[]): void {
    assert(to.length === 0 || differingIds(from, to).length <= 1, "the ensemble changes by one member at a time");
  }

  /** `members` and `voters` are those that have a vote when the step begins. */
  checkStep(step: Step, members: readonly MemberSpec[], voters: readonly MemberSpec[]): void {
    // A member that was surveyed without a quorum serves once a gate has waited for it.
    for (const member of ("gate" in step ? step.gate?.members : undefined) ?? [])
      this.#serverAt(member).running.add("zookeeper");
    if (step.kind === "drain") for (const id of step.brokers) this.#drained.add(id);
    if (step.kind === "stop") for (const place of step.places) this.#serverAt(place).running.delete(step.service);
    if (step.kind === "retire") this.#retire(step, members, voters);
    if (step.kind === "start" || step.kind === "roll")
      for (const update of step.updates) this.#update(update, step.kind === "roll");
  }

  #update({ place, files, stop, start, gate }: Update, isAlone: boolean): void {
    const { running, installed } = this.#serverAt(place);
    if (stop.some((service) => running.has(service)))
      assert(isAlone && gate !== undefined, "running nodes restart one at a time, each behind a gate");
    this.#stopBrokers(place, stop, gate);
    for (const { file } of files) if (file.role === "unit") installed.add(file.service);
    for (const service of start) {
      assert(running.has(service) || installed.has(service), "a service is installed before it starts");
      if (isBroker(service) && !running.has(service))
        assert(!this.#running(service).some(({ id }) => id === place.id), "a broker starts only when its id is free");
      running.add(service);
    }
  }

  #retire({ place, services, gate }: Retirement, members: readonly MemberSpec[], voters: readonly MemberSpec[]): void {
    const serving = (): MemberSpec[] => members.filter((one) => isAmong(this.#running("zookeeper"), one));
    const successor = this.#listed.find(({ id }) => id === place.id);
    // A member must free its id for another server, even while others are down or an interrupted change is completed.
    const isReplaced = successor !== undefined && !isSameNode(successor, place);
    const mustGo = this.#changing.includes(place.id) || (isReplaced && serving().length < members.length);
    const needsQuorum = !mustGo && isMajority(serving(), members);
    const { running, installed } = this.#serverAt(place);
    if (this.#isEstablished) this.#stopBrokers(place, services, gate);
    for (const service of this.#isEstablished ? services.filter(isBroker) : []) {
      const { id } = brokerAt(place, service);
      // What a replaced server's brokers had is copied from the others, if they were down anyway.
      const goesOn = this.#wanted.some((one) => one.id === id) || (isReplaced && !running.has(service));
      assert(goesOn || this.#drained.has(id), "a broker is drained before it is removed");
    }
    for (const service of services) for (const set of [running, installed]) set.delete(service);
    if (!this.#isEstablished) return;
    assert(!needsQuorum || isMajority(serving(), members), "the ensemble keeps its quorum when a member is removed");
    assert(
      !services.includes(CONTROLLER) || !isAmong(voters, place),
      "a controller loses its vote before it is removed",
    );
  }

  #stopBrokers(place: MemberSpec, services: readonly Service[], gate: Gate | undefined): void {
    const stopped = this.#serverAt(place);
    if (!services.some((service) => isBroker(service) && stopped.running.has(service))) return;
    const others = this.#servers
      .filter((server) => server !== stopped)
      .flatMap((server) => brokersAmong(server.place, server.running))
      .filter((one) => isAmong(this.#wanted, one));
    assert(
      others.every((one) => isAmong(gate?.brokers ?? [], one)),
      "a broker stops only while the others are healthy",
    );
  }

  #running(service: Service): MemberSpec[] {
    return this.#servers.filter(({ running }) => running.has(service)).map(({ place }) => place);
  }

  #serverAt(place: MemberSpec): { running: Set<Service>; installed: Set<Service> } {
    const server = this.#servers.find((one) => isSameNode(one.place, place));
    assert(server !== undefined, "a step acts on a surveyed server");
    return server;
  }
}
