import type { ClusterSpec, MemberSpec, Service } from "../../../src/run/deploy/cluster-file/spec.ts";
import { mayBeAsked } from "../../../src/run/deploy/identity/departed.ts";
import { haveAllMoved } from "../../../src/run/deploy/identity/identify.ts";
import { settingsPath, unitPath } from "../../../src/run/deploy/layout.ts";
import type { Step, Update } from "../../../src/run/deploy/plan/steps.ts";
import type { Place } from "../../../src/run/deploy/remote/fleet.ts";
import { staysMemberOnly } from "../../../src/run/deploy/roll/scripts.ts";
import {
  failedVisit,
  type BrokerView,
  type ClusterView,
  type ServerFacts,
  type Setup,
  type SiteFacts,
  type Visit,
} from "../../../src/run/deploy/survey/facts.ts";
import { rosterText, type EarlierRoster } from "../../../src/run/deploy/survey/roster.ts";
import { setupOf } from "../../../src/run/deploy/survey/setup.ts";
import type { MemberState } from "../../../src/zookeeper/client/four-letter-word.ts";
import { RELEASE, serverFacts, specOf, withOthers } from "./surveys.ts";

/** Machines that can move, be cloned and lose their disks. `ModelServers` has the finer model of elections. */

export interface Machine {
  readonly bootId: string;
  address: string;
  isOn: boolean;
  files: ReadonlyMap<string, Buffer>;
  setup: Setup;
  started: readonly Service[];
  hasPrograms: boolean;
  record: Pick<ServerFacts, "roster" | "rosterWrittenMs"> & { readonly earlierRosters: readonly EarlierRoster[] };
  /** Whose partitions it has. */
  owner: { readonly brokerId: number; readonly clusterId: string } | undefined;
  /** The id of the cluster whose znodes it has. */
  znodes: string | undefined;
}

const LAYOUT = specOf("1=a");
const BARE = serverFacts(LAYOUT, "");

export class Machines {
  readonly all: Machine[] = [];
  /** The addresses that a command has logged in to or asked, or that a service which it started connects to. */
  readonly reached = new Set<string>();
  /** The addresses of the machines that a command has changed. */
  readonly changed = new Set<string>();
  #counter = 0;

  newAddress(): string {
    return `m${++this.#counter}`;
  }

  /** A bare machine, or a clone. */
  add(original?: Machine): Machine {
    const address = this.newAddress();
    const empty = { files: new Map(), setup: BARE.setup, owner: undefined, znodes: undefined, hasPrograms: false };
    const bare = { ...empty, started: [], record: { roster: [], earlierRosters: [] } };
    const machine = { ...(original ?? bare), bootId: address, address, isOn: true };
    this.all.push(machine);
    return machine;
  }

  at(address: string): Machine | undefined {
    return this.all.find((one) => one.isOn && one.address === address);
  }

  /** As `odradek fresh` does. */
  empty(machine: Machine): void {
    machine.started = [];
    machine.owner = machine.znodes = undefined;
  }

  survey(spec: ClusterSpec): SiteFacts {
    const listed = spec.nodes.map((node) => this.#visit(node));
    const asked = haveAllMoved({ servers: listed, departed: [] }) ? [] : listed;
    const found = withOthers(spec, listed, this.#view(asked), (place) => this.#visit(place));
    return { ...found, cluster: this.#view([...asked, ...found.departed.filter(mayBeAsked)]), stored: undefined };
  }

  carryOut(spec: ClusterSpec, step: Step): void {
    if (step.kind === "record") for (const node of spec.nodes) this.#record(this.#change(node), step.roster);
    if (step.kind === "stop") for (const place of step.places) stop(this.#change(place), [step.service]);
    if (step.kind === "retire") {
      const machine = this.#change(step.place);
      stop(machine, step.services);
      const removed = step.services.map(unitPath);
      if (step.services.includes("kafka") && staysMemberOnly(spec, step.place))
        removed.push(settingsPath(spec, "kafka"));
      machine.files = new Map([...machine.files].filter(([path]) => !removed.includes(path)));
      machine.setup = setupOf(LAYOUT, machine.files);
    }
    if ("updates" in step) for (const update of step.updates) this.#update(update);
    this.#settle();
  }

  /** The members of a machine's quorum, if it is in one. */
  quorumOf(machine: Machine): Machine[] {
    const list = listOf(machine);
    const peers = list.flatMap(({ address }) => this.at(address) ?? []);
    const knowsIt = (peer: Machine): boolean => listOf(peer).some(({ address }) => address === machine.address);
    const voters = peers.filter((peer) => runsMember(peer) && knowsIt(peer));
    return runsMember(machine) && 2 * voters.length > list.length ? voters : [];
  }

  /** The members with which its broker is registered. */
  ensembleOf(machine: Machine): Machine[] {
    if (!machine.started.includes("kafka") || !machine.setup.listenerHosts.includes(machine.address)) return [];
    const members = connectString(machine).flatMap((address) => this.at(address) ?? []);
    return members.map((member) => this.quorumOf(member)).find((quorum) => quorum.length > 0) ?? [];
  }

  #change({ address }: Place): Machine {
    const machine = this.at(address);
    if (machine === undefined) throw new Error(`a step needs ${address}, which can't be reached`);
    this.changed.add(address);
    return machine;
  }

  #record(machine: Machine, roster: readonly Place[]): void {
    const { roster: former, earlierRosters } = machine.record;
    const rosterWrittenMs = ++this.#counter;
    const isReplaced = former.length > 0 && rosterText(former) !== rosterText(roster);
    const replaced = isReplaced ? [{ replacedAt: new Date(rosterWrittenMs).toISOString(), roster: former }] : [];
    machine.record = { roster, rosterWrittenMs, earlierRosters: [...earlierRosters, ...replaced] };
  }

  #update({ place, files, stop: stopped, start, joins }: Update): void {
    const machine = this.#change(place);
    stop(machine, [...stopped, ...start]);
    machine.files = new Map([
      ...machine.files,
      ...files.map(({ file }) => [file.path, Buffer.from(file.content)] as const),
    ]);
    machine.setup = setupOf(LAYOUT, machine.files);
    machine.hasPrograms = true;
    if (joins) machine.znodes = undefined;
    machine.started = [...machine.started, ...start];
    if (start.includes("zookeeper")) for (const { address } of listOf(machine)) this.reached.add(address);
    if (start.includes("kafka")) for (const address of connectString(machine)) this.reached.add(address);
  }

  #settle(): void {
    const running = this.all.filter(({ isOn }) => isOn);
    for (const machine of running) {
      const quorum = this.quorumOf(machine);
      const clusterId = quorum.find(({ znodes }) => znodes !== undefined)?.znodes ?? `cluster${++this.#counter}`;
      for (const member of quorum) member.znodes ??= clusterId;
    }
    for (const machine of running) {
      const [clusterId, { brokerId }] = [this.ensembleOf(machine)[0]?.znodes, machine.setup];
      if (clusterId !== undefined && brokerId !== undefined) machine.owner ??= { brokerId, clusterId };
    }
  }

  #view(visits: readonly Visit[]): ClusterView {
    const [members, brokers] = [new Map<string, MemberState>(), new Map<string, BrokerView>()];
    for (const {
      place: { address },
    } of visits) {
      this.reached.add(address);
      const machine = this.at(address);
      if (machine === undefined) continue;
      if (runsMember(machine))
        members.set(
          address,
          this.quorumOf(machine).length > 0 ? { kind: "serving", mode: "follower" } : { kind: "waiting" },
        );
      const ensemble = this.ensembleOf(machine);
      const registered = this.all
        .filter((one) => one.isOn && this.ensembleOf(one).some((member) => ensemble.includes(member)))
        .map((one) => ({ id: one.setup.brokerId ?? -1, address: one.address }));
      if (registered[0] !== undefined)
        brokers.set(address, { controllerId: registered[0].id, brokers: registered, topics: [] });
    }
    return { members, brokers };
  }

  #visit(place: Place): Visit {
    this.reached.add(place.sshHost);
    const machine = this.at(place.sshHost);
    if (machine === undefined) return failedVisit(place, "ssh", "timed out");
    const { bootId, address, files, setup, started, owner, znodes } = machine;
    const unit = (service: Service) => {
      const isLoaded = files.has(unitPath(service));
      const state = started.includes(service) ? "active" : "inactive";
      return {
        isLoaded,
        isEnabled: isLoaded,
        state,
        restarts: 0,
        command: `start.sh ${settingsPath(LAYOUT, service)}`,
      };
    };
    const directories = BARE.directories.map((directory) =>
      LAYOUT.paths.logDirs.includes(directory.path)
        ? { ...directory, exists: true, owner, entries: owner === undefined ? [] : ["meta.properties"] }
        : { ...directory, exists: true, entries: znodes === undefined ? [] : ["version-2"] },
    );
    const facts = {
      ...BARE,
      ...machine.record,
      bootId,
      files,
      setup,
      directories,
      ownAddresses: [address],
      release: machine.hasPrograms ? RELEASE : undefined,
      units: { ...BARE.units, kafka: unit("kafka"), zookeeper: unit("zookeeper") },
    };
    return { place, facts, failure: undefined };
  }
}

function stop(machine: Machine, services: readonly Service[]): void {
  machine.started = machine.started.filter((service) => !services.includes(service));
}

export function listOf({
  setup: { members = [], brokerId = 0, memberId = brokerId },
  address,
}: Machine): readonly MemberSpec[] {
  return members.length === 0 ? [{ id: memberId, address }] : members;
}

/** A member exits if it can't bind the address of its own line. */
function runsMember(machine: Machine): boolean {
  return machine.started.includes("zookeeper") && listOf(machine).some(({ address }) => address === machine.address);
}

function connectString({ files }: Machine): string[] {
  const text = files.get(settingsPath(LAYOUT, "kafka"))?.toString() ?? "";
  return /^zookeeper\.connect=(.*)/m.exec(text)?.[1]?.match(/\w+(?=:)/g) ?? [];
}
