import { readFileSync } from "node:fs";
import { join } from "node:path";
import {
  brokerAt,
  brokersAmong,
  brokerServices,
  furtherBrokers,
  isBroker,
} from "../../../src/run/deploy/cluster-file/brokers.ts";
import { parseClusterFile } from "../../../src/run/deploy/cluster-file/load.ts";
import {
  CONTROLLER,
  type ClusterSpec,
  type HostSpec,
  type Service,
} from "../../../src/run/deploy/cluster-file/spec.ts";
import { mayBeAsked, placesToVisit, withDeparted } from "../../../src/run/deploy/identity/departed.ts";
import type { Surveyed } from "../../../src/run/deploy/identity/identify.ts";
import { dataDirectories } from "../../../src/run/deploy/layout.ts";
import { nodeFiles } from "../../../src/run/deploy/node-files/files.ts";
import type { Place } from "../../../src/run/deploy/remote/fleet.ts";
import {
  brokerKey,
  type ClusterView,
  type Release,
  type ServerFacts,
  type SiteFacts,
  type Visit,
} from "../../../src/run/deploy/survey/facts.ts";
import { setupOf } from "../../../src/run/deploy/survey/setup.ts";
import { packageRoot } from "../harness/package-root.ts";

/** Surveys as `odradek deploy` would make them, for the tests of planning and preflight. */

const shipped = (service: Service): string => readFileSync(join(packageRoot, `systemd/${service}.service`), "utf8");
export const UNITS = { kafka: shipped("kafka"), zookeeper: shipped("zookeeper") };
export const RELEASE: Release = { engine: "odradek", version: "1.2.0", build: "1.2.0-1a2b3c4", fingerprint: "abc" };

/** `hosts` is like "1=a 2=b 3=c", where "1=a*2" has two brokers, "1=a@x" is in rack x, and "1=a!" has zookeeper: true. */
export function specOf(hosts: string, more = ""): ClusterSpec {
  const entries = hosts.split(" ").map((host) =>
    host
      .replace(/(\d+)=(.*)/, "{ id: $1, address: $2 }")
      .replace("*", ", brokers: ")
      .replace("@", ", rack: ")
      .replace("!", ", zookeeper: true"),
  );
  return parseClusterFile(`hosts: [${entries.join()}]\n${more}`, "cluster.yaml");
}

/** A server on which `node` of `spec` runs, or a bare one. */
export function serverFacts(spec: ClusterSpec, address: string, node?: HostSpec): ServerFacts {
  const written = node === undefined ? [] : nodeFiles(spec, node, UNITS);
  const files = new Map(written.map(({ path, content }) => [path, Buffer.from(content)]));
  const pathOf = (service: Service) => written.find((file) => file.service === service)?.path;
  const unit = (service: Service) => {
    const isLoaded = pathOf(service) !== undefined;
    const state = isLoaded ? "active" : "inactive";
    return { isLoaded, isEnabled: isLoaded, state, restarts: 0, command: `start.sh ${pathOf(service)}` };
  };
  const further = furtherBrokers(node?.brokers ?? 1);
  const directories = (service: Service, mark: string) =>
    dataDirectories(spec, service).map((path) => ({
      path,
      exists: pathOf(service) !== undefined,
      isTemporary: false,
      space: { device: 1, freeBytes: 2 ** 36, totalBytes: 2 ** 37 },
      entries: pathOf(service) === undefined ? [] : [mark],
      unsettled: [],
      owner:
        node !== undefined && node.brokers > 0 && isBroker(service)
          ? { brokerId: brokerAt(node, service).id, clusterId: "one" }
          : undefined,
    }));
  return {
    bootId: address,
    machine: "x86_64",
    hasGlibc: true,
    clockOffsetMs: { min: -10, max: 10 },
    java: undefined,
    listeningPorts: [22],
    release: node && RELEASE,
    staged: undefined,
    unfinished: undefined,
    roster: node === undefined ? [] : spec.nodes,
    files,
    units: {
      kafka: unit("kafka"),
      zookeeper: unit("zookeeper"),
      [CONTROLLER]: unit(CONTROLLER),
      ...Object.fromEntries(further.map((service) => [service, unit(service)])),
    },
    setup: setupOf(spec, files),
    directories: [
      ...directories("kafka", "meta.properties"),
      ...directories("zookeeper", "version-2"),
      ...further.flatMap((service) => directories(service, "meta.properties")),
    ],
    peers: [],
    resolved: new Map(),
  };
}

export interface Situation {
  /** The running cluster. Its first node is the controller, and its second is ZooKeeper's leader. */
  readonly running?: ClusterSpec;
  /** Addresses that do not respond at all. */
  readonly dead?: readonly string[];
  /** Replaces some facts, by address. */
  readonly facts?: Readonly<Record<string, Partial<ServerFacts>>>;
  /** The replicas of the only partition. */
  readonly replicas?: readonly number[];
}

export function surveyOf(spec: ClusterSpec, { running, dead = [], facts = {}, replicas }: Situation = {}): SiteFacts {
  const nodes = running?.nodes ?? [];
  const visit = (place: Visit["place"]): Visit => {
    const { address } = place;
    if (dead.includes(address)) return { place, facts: undefined, failure: { kind: "ssh", detail: "timed out" } };
    const node = nodes.find((one) => one.address === address);
    return { place, facts: { ...serverFacts(running ?? spec, address, node), ...facts[address] }, failure: undefined };
  };
  const where = (service: Service) => nodes.filter((node) => visit(node).facts?.units[service]?.state === "active");
  const live = nodes.flatMap((node) =>
    brokersAmong(
      node,
      brokerServices(node).filter((service) => where(service).includes(node)),
    ),
  );
  const holders = replicas ?? nodes.slice(0, 3).map(({ id }) => id);
  const isr = holders.filter((id) => live.some((node) => node.id === id));
  const partition = {
    index: 0,
    leader: isr[0] ?? -1,
    replicas: holders,
    isr: isr.length > 0 ? isr : holders,
    adding: [],
    removing: [],
  };
  const topics = [{ name: "orders", minInsyncReplicas: undefined, partitions: [partition] }];
  const mode = (node: HostSpec) => (node === nodes[1] ? ("leader" as const) : ("follower" as const));
  const cluster = {
    members: new Map(where("zookeeper").map((node) => [node.address, { kind: "serving" as const, mode: mode(node) }])),
    brokers: new Map(
      live.map((broker) => [brokerKey(broker), { controllerId: live[0]?.id ?? -1, brokers: live, topics }]),
    ),
  };
  const servers = spec.nodes.map(visit);
  const seenFrom = (visits: readonly Visit[]) => {
    const isAsked = ([key]: [string, unknown]) => visits.some(({ place }) => place.address === key.split(" ")[0]);
    return {
      members: new Map([...cluster.members].filter(isAsked)),
      brokers: new Map([...cluster.brokers].filter(isAsked)),
    };
  };
  const found = withOthers(spec, servers, seenFrom(servers), visit);
  return { ...found, cluster: seenFrom([...servers, ...found.departed.filter(mayBeAsked)]), stored: undefined };
}

/** Adds the servers that a survey finds beside the listed ones. */
export function withOthers(
  spec: ClusterSpec,
  servers: readonly Visit[],
  cluster: ClusterView,
  visit: (place: Place) => Visit,
): Surveyed {
  return withDeparted(spec, servers, cluster, placesToVisit(servers, cluster).map(visit));
}
