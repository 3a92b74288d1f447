import { maxOf } from "../../../lib/collections/lists.ts";
import { brokerHosts } from "../cluster-file/brokers.ts";
import { CONTROLLER, type ClusterSpec, type MigrationStage, type Service } from "../cluster-file/spec.ts";
import { hasData } from "../identity/stored-data.ts";
import { settingsPath } from "../layout.ts";
import type { Place } from "../remote/fleet.ts";
import { valuesIn } from "../security/securing.ts";
import type { ServerDirectory, ServerFacts, SiteFacts } from "../survey/facts.ts";
import { MIGRATES, PROTOCOL } from "./settings.ts";
import { compareLines, lineOf, SHARED_PROTOCOL } from "./versions.ts";

/** How far a cluster has come on the way to Kafka 4. Nothing records that, so it is read from the servers' files. */

export interface BrokerProgress {
  readonly place: Place;
  readonly facts: ServerFacts;
  readonly mode: "zookeeper" | "migrating" | "kraft";
  /** Such as "2.7". Only of a broker that uses ZooKeeper. */
  readonly protocol: string;
}

export interface Progress {
  /** Those that have data. None for a new cluster. */
  readonly brokers: readonly BrokerProgress[];
  /** The highest of the brokers'. */
  readonly protocol: string;
  /** Whether any broker has been told of the controllers. */
  readonly usesQuorum: boolean;
  /** The furthest stage that a server shows, or the first. Undefined once there is nothing to migrate. */
  readonly migration: MigrationStage | undefined;
  readonly clusterId: string | undefined;
  /** Of metadata.version. Undefined if no controller responds. */
  readonly metadataLevel: number | undefined;
}

export function settingOf(spec: ClusterSpec, facts: ServerFacts, service: Service, key: string): string | undefined {
  return valuesIn(facts, settingsPath(spec, service))(key);
}

/** The protocol that the cluster file asks for. */
export function protocolIn(spec: ClusterSpec): string {
  return lineOf(brokerHosts(spec)[0]?.settings.get(PROTOCOL)?.value ?? SHARED_PROTOCOL);
}

export function controllerOwner({ paths }: ClusterSpec, facts: ServerFacts | undefined): ServerDirectory["owner"] {
  return facts?.directories.find(({ path }) => path === paths.controllerData)?.owner;
}

function brokerProgress(spec: ClusterSpec, place: Place, facts: ServerFacts): BrokerProgress {
  const setting = (key: string): string | undefined => settingOf(spec, facts, "kafka", key);
  // Without the line, Apache's broker speaks its release's protocol. An unfinished update may have yet to write it.
  const implied = facts.release?.engine === "apache" && !facts.unfinished ? facts.release.version : SHARED_PROTOCOL;
  const mode = setting("process.roles") ? "kraft" : setting(MIGRATES) === "true" ? "migrating" : "zookeeper";
  return { place, facts, mode, protocol: lineOf(setting(PROTOCOL) ?? implied) };
}

export function progressOf(spec: ClusterSpec, { servers, departed, cluster }: SiteFacts): Progress {
  // One that has left keeps its files, and falls behind.
  const visits = [...servers, ...departed.filter(({ facts }) => facts?.units.kafka.isLoaded)];
  const all = visits.flatMap(({ facts }) => facts ?? []);
  const brokers = visits.flatMap(({ place, facts }) =>
    facts !== undefined && hasData(facts, "kafka") ? brokerProgress(spec, place, facts) : [],
  );
  const has = (mode: BrokerProgress["mode"]): boolean => brokers.some((broker) => broker.mode === mode);
  const migrates = all
    .filter((facts) => hasData(facts, CONTROLLER))
    .map((facts) => settingOf(spec, facts, CONTROLLER, MIGRATES) === "true");
  const stage = (): MigrationStage | undefined => {
    if (brokers.length === 0) return undefined;
    if (!has("kraft")) return has("migrating") ? "copy" : "controllers";
    if (!migrates.includes(false)) return migrates.length > 0 ? "brokers" : undefined;
    const isUnconfirmed = all.some(({ unfinished, units }) => unfinished !== undefined && units.zookeeper.isLoaded);
    return migrates.includes(true) || isUnconfirmed ? "finish" : undefined;
  };
  const levels = [...(cluster.controllers?.values() ?? [])].flatMap(({ metadataLevel }) => metadataLevel ?? []);
  return {
    brokers,
    protocol: [SHARED_PROTOCOL, ...brokers.map(({ protocol }) => protocol)].toSorted(compareLines).at(-1) ?? "",
    usesQuorum: has("migrating") || has("kraft"),
    migration: stage(),
    clusterId: all.flatMap(({ directories }) => directories.flatMap(({ owner }) => owner?.clusterId ?? []))[0],
    metadataLevel: levels.length === 0 ? undefined : maxOf(levels),
  };
}
