import type { Quorum } from "../../../src/admin/health/quorum.ts";
import {
  CONTROLLER,
  controllersOf,
  type ClusterSpec,
  type Service,
} from "../../../src/run/deploy/cluster-file/spec.ts";
import { firstDirectoryId } from "../../../src/run/deploy/kraft/format.ts";
import { controllerId } from "../../../src/run/deploy/kraft/settings.ts";
import { levelOf } from "../../../src/run/deploy/kraft/versions.ts";
import { dataDirectories, SERVICES, settingsPath, unitPath } from "../../../src/run/deploy/layout.ts";
import { obstacle } from "../../../src/run/deploy/plan/gate.ts";
import type { Gate, QuorumAction, Step, Update } from "../../../src/run/deploy/plan/steps.ts";
import type { Place } from "../../../src/run/deploy/remote/fleet.ts";
import type { ClusterView, Release, ServerFacts, SiteFacts, Visit } from "../../../src/run/deploy/survey/facts.ts";
import { setupOf } from "../../../src/run/deploy/survey/setup.ts";
import { assert, must } from "../../../src/lib/assert.ts";
import { serverFacts, withOthers } from "./surveys.ts";

interface Server {
  place: Place;
  release: Release | undefined;
  roster: readonly Place[];
  readonly files: Map<string, Buffer>;
  readonly running: Set<Service>;
  /** The directory id of each service that has data. */
  readonly data: Map<Service, string>;
}

/** Servers that carry plans out, and fail where Apache Kafka would: in a swap, a migration, and a change of voters. */
export class KraftWorld {
  readonly servers = new Map<string, Server>();
  readonly dead = new Set<string>();
  /** Directory ids by controller id. */
  readonly voters = new Map<number, string>();
  readonly registered = new Set<number>();
  level = levelOf("3.9");
  isCopied = false;
  /** One line for each thing that was done. */
  readonly done: string[] = [];
  #spec!: ClusterSpec;
  #formats = 0;

  survey(spec: ClusterSpec): SiteFacts {
    const cluster = this.#view(spec);
    const visit = (place: Place): Visit =>
      this.dead.has(place.address)
        ? { place, facts: undefined, failure: { kind: "ssh", detail: "timed out" } }
        : { place, facts: this.#facts(spec, place), failure: undefined };
    const servers = spec.nodes.map(visit);
    return {
      ...withOthers(spec, servers, cluster, visit),
      cluster,
      stored: undefined,
      kraft: { isCopied: this.isCopied, stored: undefined },
    };
  }

  /** Returns false if it stopped after `limit` things. */
  run(spec: ClusterSpec, steps: readonly Step[], limit = Infinity): boolean {
    this.#spec = spec;
    const end = this.done.length + limit;
    for (const step of steps)
      for (const update of "updates" in step ? step.updates : [undefined]) {
        if (this.done.length >= end) return false;
        if (update === undefined) this.#step(step);
        else this.#update(update);
      }
    return true;
  }

  has(address: string, service: Service, line: string): boolean {
    return this.servers.get(address)?.files.get(settingsPath(this.#spec, service))?.includes(line) === true;
  }

  #step(step: Step): void {
    if (step.kind === "begin") this.#spec = step.stage.spec;
    if (step.kind === "record") for (const node of this.#spec.nodes) this.#server(node).roster = step.roster;
    if ("gate" in step) this.#pass(step.gate);
    if (step.kind === "quorum") this.#act(step.action);
    if (step.kind === "stop")
      for (const place of step.places) {
        this.#server(place).running.delete(step.service);
        this.done.push(`${place.address}: stop ${step.service}`);
      }
    if (step.kind === "store-topic-ids") this.done.push(step.kind);
    if (step.kind !== "retire") return;
    const server = this.#server(step.place);
    for (const service of step.services) {
      if (service === "zookeeper") assert(!this.#where(CONTROLLER, "migration.enable").length, "ZooKeeper is needed");
      server.running.delete(service);
      server.files.delete(unitPath(service));
    }
    this.done.push(`${step.place.address}: retire ${step.services.join()}`);
  }

  #update({ place, release, files, start, stop, gate }: Update): void {
    const server = this.#server(place);
    assert(gate !== undefined || !stop.some((service) => server.running.has(service)), "a restart without a gate");
    this.#pass(gate);
    server.release = release?.to ?? server.release;
    for (const { file } of files) server.files.set(file.path, Buffer.from(file.content));
    if (start.includes(CONTROLLER) && !server.data.has(CONTROLLER)) this.#format(server);
    for (const service of start) {
      server.running.add(service);
      server.data.set(service, server.data.get(service) ?? "");
    }
    const brokers = this.#where("kafka", "");
    const hasLater = ["2.8", "3."].some((line) => this.#where("kafka", `protocol.version=${line}`).length > 0);
    assert(!hasLater || brokers.every((one) => one.release?.engine === "apache"), "Odradek meets a later protocol");
    if (this.has(place.address, "kafka", "process.roles")) {
      assert(this.isCopied || this.#where("zookeeper", "").length === 0, "a KRaft broker before the copy");
      this.registered.add(place.id);
    }
    if (this.#where(CONTROLLER, "").some(({ place: at }) => !this.has(at.address, CONTROLLER, "migration.enable")))
      assert(this.#where("kafka", "zookeeper.connect").length === 0, "the migration ends too early");
    if (brokers.length > 0 && this.#where("kafka", "migration.enable").length === brokers.length) this.isCopied = true;
    this.done.push(`${place.address}: ${start.join()}`);
  }

  #format(server: Server): void {
    const { clusterId, isNewQuorum } = must(this.#spec.kraft?.format, "what to format with");
    const first = (node: Place): string => firstDirectoryId(this.#spec, clusterId, node);
    if (isNewQuorum) for (const node of controllersOf(this.#spec)) this.voters.set(controllerId(node.id), first(node));
    server.data.set(CONTROLLER, isNewQuorum ? first(server.place) : `random-${this.#formats++}`);
  }

  #act(action: QuorumAction): void {
    assert(this.#quorum() !== undefined, `no quorum for ${action.name}`);
    if (action.name === "await-copy") assert(this.isCopied, "the copy never comes");
    if (action.name === "remove-voter") this.voters.delete(controllerId(action.id));
    if (action.name === "unregister") this.registered.delete(action.id);
    if (action.name === "raise-version") this.level = levelOf(action.version);
    if (action.name === "add-voter") {
      assert(!this.voters.has(controllerId(action.node.id)), "a second voter with one id");
      this.voters.set(
        controllerId(action.node.id),
        must(this.servers.get(action.node.address)?.data.get(CONTROLLER), "data"),
      );
    }
    this.done.push(
      [action.name, "id" in action ? action.id : "node" in action ? action.node.address : []].flat().join(" "),
    );
  }

  #pass(gate: Gate | undefined): void {
    const reason = gate && obstacle(this.#view(this.#spec), gate);
    assert(reason === undefined, `a gate never opens: ${reason}`);
  }

  #server({ id, address, sshHost }: Place): Server {
    const empty = { release: undefined, roster: [], files: new Map(), running: new Set<Service>(), data: new Map() };
    const server = this.servers.get(address) ?? { place: { id, address, sshHost }, ...empty };
    this.servers.set(address, server);
    return server;
  }

  /** The servers on which the service runs, with this text in its settings. */
  #where(service: Service, text: string): Server[] {
    return [...this.servers.values()].filter(
      ({ place: { address }, running }) =>
        !this.dead.has(address) && running.has(service) && this.has(address, service, text),
    );
  }

  #quorum(): Quorum | undefined {
    const voters = [...this.voters].map(([id, directoryId]) => {
      const server = this.#where(CONTROLLER, "").find(({ data }) => data.get(CONTROLLER) === directoryId);
      return { id, directoryId, address: undefined, isInSync: server !== undefined };
    });
    const working = voters.filter(({ isInSync }) => isInSync);
    return 2 * working.length > voters.length ? { leaderId: working[0]?.id ?? -1, voters, observers: [] } : undefined;
  }

  #view(spec: ClusterSpec): ClusterView {
    this.#spec ??= spec;
    const each = <T>(service: Service, view: T) =>
      new Map(this.#where(service, "").map(({ place }) => [place.address, view]));
    const quorum = this.#quorum();
    const brokers = this.#where("kafka", "").map(({ place }) => place);
    return {
      members: each("zookeeper", { kind: "serving", mode: "follower" } as const),
      brokers: each("kafka", { controllerId: brokers[0]?.id ?? -1, brokers, topics: [] }),
      controllers: new Map(
        this.#where(CONTROLLER, "").map(({ place }) => [
          place.address,
          { quorum: quorum?.leaderId === controllerId(place.id) ? quorum : undefined, metadataLevel: this.level },
        ]),
      ),
    };
  }

  #facts(spec: ClusterSpec, place: Place): ServerFacts {
    const { release, roster, files, running, data } = this.#server(place);
    const bare = serverFacts(spec, place.address);
    const unit = (service: Service) => {
      const isLoaded = files.has(unitPath(service));
      const state = running.has(service) ? "active" : "inactive";
      return { isLoaded, isEnabled: isLoaded, state, restarts: 0, command: `start.sh ${settingsPath(spec, service)}` };
    };
    const directories = SERVICES.flatMap((service) =>
      dataDirectories(spec, service).map((path) => ({
        ...must(bare.directories[0], "directory"),
        path,
        entries: data.has(service) ? [service === "zookeeper" ? "version-2" : "meta.properties"] : [],
        owner:
          data.has(service) && service !== "zookeeper"
            ? { brokerId: place.id, clusterId: "one", directoryId: data.get(service) }
            : undefined,
      })),
    );
    const units = { kafka: unit("kafka"), zookeeper: unit("zookeeper"), [CONTROLLER]: unit(CONTROLLER) };
    return {
      ...bare,
      java: 'version "17"',
      release,
      roster,
      files: new Map(files),
      units,
      setup: setupOf(spec, files),
      directories,
    };
  }
}
