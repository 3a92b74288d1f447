import type { OrderedDeletions } from "../../../admin/health/survey-deletions.ts";
import type { DirectoryFacts } from "../../../admin/doctor/facts.ts";
import type { PortFacts, TopicFacts } from "../../../admin/health/facts.ts";
import type { Quorum } from "../../../admin/health/quorum.ts";
import { maxOf } from "../../../lib/collections/lists.ts";
import type { MemberState } from "../../../zookeeper/client/four-letter-word.ts";
import type { InstalledTimer } from "../backup-timer/installed.ts";
import { brokerAt, brokersAmong, isFurther, type Broker } from "../cluster-file/brokers.ts";
import {
  CONTROLLER,
  type AdoptedService,
  type BaseService,
  type Engine,
  type FurtherBroker,
  type MemberSpec,
  type PortsSpec,
  type Service,
} from "../cluster-file/spec.ts";
import type { StoredSettings } from "../engine/problems.ts";
import { ALL_SERVICES } from "../layout.ts";
import type { Place } from "../remote/fleet.ts";
import type { InstalledFollower } from "../standby-service/installed.ts";
import type { Launch } from "./launch.ts";
import type { EarlierRoster } from "./roster.ts";

/** What preflight and planning judge. It is all read from the servers and the cluster, and is plain data. */
export interface SiteFacts {
  /** One for each node of the cluster file, in its order. */
  readonly servers: readonly Visit[];
  /** The nodes that the cluster has and the file has not, or has on another server. */
  readonly departed: readonly Visit[];
  /** The servers that now have the addresses of departed nodes, and are no part of this cluster. Nothing changes them. */
  readonly foreign?: readonly Visit[];
  readonly cluster: ClusterView;
  /** Only if a running cluster is to change its engine. */
  readonly stored: StoredSettings | undefined;
  /** Only before a swap to Apache. "unknown" if ZooKeeper does not respond. */
  readonly missedDeletions?: readonly OrderedDeletions[] | "unknown";
  /** By topic, min.insync.replicas where it does not come from the brokers' files. */
  readonly topicMinIsr?: ReadonlyMap<string, number>;
  /** Whether a secured cluster may have znodes from a time without security. */
  readonly hasOpenZnodes?: boolean;
  /** `odradek recover` has stopped all servers and chosen the leaders, so they start as a new cluster's do. */
  readonly isRecovered?: boolean;
  /** Only with `kraft: true`. */
  readonly kraft?: {
    /** Whether ZooKeeper says that controllers have copied its metadata. */
    readonly isCopied: boolean;
    /** Only while Kafka 3 runs, and if they could be read. */
    readonly stored: StoredSettings | undefined;
  };
}

export interface Visit {
  readonly place: Place;
  /** Undefined if there is a failure. */
  readonly facts: ServerFacts | undefined;
  readonly failure: Failure | undefined;
  /** Other addresses at which ssh has reached the same machine. */
  readonly aliases?: readonly string[];
  /** Whether the ssh host that its roster gives it leads to the same machine. Undefined unless that was tried. */
  readonly isRosterMachine?: boolean;
}

export function failedVisit(place: Place, kind: Failure["kind"], detail = ""): Visit {
  return { place, facts: undefined, failure: { kind, detail } };
}

export interface Failure {
  readonly kind:
    | "ssh"
    | "sudo"
    | "sudo-password"
    | "tools"
    | "locked"
    | "tunnels"
    | "survey"
    | "skipped"
    /** Its address now belongs to a foreign server. */
    | "reused"
    /** No login was tried, because the roster that names it may be a clone's. */
    | "unconfirmed"
    /** Nothing has contacted it, because only servers that have moved or left remember it. */
    | "left-alone";
  readonly detail: string;
}

export interface Release {
  readonly engine: Engine;
  readonly version: string;
  /** Undefined if the programs name no build, as Apache Kafka's do not. */
  readonly build: string | undefined;
  /** The version of the Node.js that is part of it. */
  readonly runtime?: string | undefined;
  /** Of what was deployed, which also tells two tarballs of one build apart. Undefined for an installation by hand. */
  readonly fingerprint: string | undefined;
}

/** An update that was begun and not confirmed. */
export interface UnfinishedUpdate {
  /** The services that it has yet to restart. */
  readonly toRestart: readonly Service[];
  /** The release of Odradek that it has set aside, and that a rollback would put back. */
  readonly savedRelease?: Pick<Release, "engine" | "version"> | undefined;
}

export interface ServerFacts {
  /** Tells whether two addresses are one machine. */
  readonly bootId: string;
  /** As `uname -m` prints it. */
  readonly machine: string;
  readonly hasGlibc: boolean;
  readonly memoryBytes?: number | undefined;
  /** The newest versions that they provide. Undefined if unknown; `glibcxx` is empty without libstdc++. */
  readonly libraries?: { readonly glibc: string | undefined; readonly glibcxx: string | undefined };
  /** Bounds of the server's clock minus the operator's. */
  readonly clockOffsetMs: { readonly min: number; readonly max: number };
  /** What `java -version` prints; undefined without Java, or if the engine needs none. */
  readonly java: string | undefined;
  /** As `firewall-cmd` lists them for the default zone, such as 9092/tcp. Undefined unless firewalld runs. */
  readonly firewalldPorts?: readonly string[] | undefined;
  /** Set if it is enforcing. The type is that of the installation directory, or of its nearest parent that exists. */
  readonly selinux?: { readonly installType: string | undefined } | undefined;
  readonly listeningPorts: readonly number[];
  readonly release: Release | undefined;
  /** The fingerprint of a tarball that is unpacked and ready. */
  readonly staged: string | undefined;
  readonly unfinished: UnfinishedUpdate | undefined;
  readonly roster: readonly Place[];
  readonly rosterWrittenMs?: number | undefined;
  readonly earlierRosters?: readonly EarlierRoster[];
  /** Whether its member has started, but has never been in a quorum. */
  readonly isUnsynced?: boolean;
  /** The name of its member's last snapshot. */
  readonly newestSnapshot?: string | undefined;
  /** By path. */
  readonly files: ReadonlyMap<string, Buffer>;
  /** What root can't use without trusting the services' user: a sentence on each path, and one on what to do. */
  readonly unsafePaths?: readonly string[];
  readonly units: ByService<UnitState>;
  readonly launches?: Readonly<Record<AdoptedService, Launch | undefined>>;
  /** Apache's services whose settings are not where deploy writes them. `files` has their content under deploy's path. */
  readonly relocated?: readonly Service[];
  /** The schema registry's unit file, if there is one, and whether it is enabled and runs. */
  readonly registry?: { readonly unit: string; readonly isUp: boolean } | undefined;
  /** The fingerprints of the releases in `registryHome`. */
  readonly registryReleases?: readonly string[];
  readonly backupTimer?: InstalledTimer | undefined;
  readonly follower?: InstalledFollower | undefined;
  readonly setup: Setup;
  /** Those of the cluster file, those of the existing settings, and the installation directory. */
  readonly directories: readonly ServerDirectory[];
  /** Why `directories` is empty, if one of them hangs. Only a survey of the server's identity goes on then. */
  readonly silence?: string;
  /** The other nodes' ports, as seen from here. */
  readonly peers: readonly PortFacts[];
  /** The IP addresses of its interfaces. */
  readonly ownAddresses?: readonly string[] | undefined;
  /** What the host names in the cluster file and in its own files resolve to here. */
  readonly addressesByName?: ReadonlyMap<string, readonly string[]>;
  /** For a secured cluster, what each node's address resolves to here: a name's IP addresses, or an address's name. */
  readonly resolved: ReadonlyMap<string, readonly string[]>;
}

/** Of the further brokers, it has those that the cluster file asks for, and those that a deploy has set up. */
export type ByService<Value> = Readonly<Record<BaseService, Value> & Record<FurtherBroker, Value>>;

export interface UnitState {
  readonly isLoaded: boolean;
  readonly isEnabled: boolean;
  /** systemd's ActiveState. */
  readonly state: string;
  readonly restarts: number;
  /** ExecStart, with drop-ins applied. */
  readonly command: string;
}

/** What the existing properties files say. */
export interface Setup {
  /** A member's myid minus its node's id. */
  readonly myIdOffset: number;
  readonly errors: readonly string[];
  /** Whether they are those of `security: true`. */
  readonly isSecured: boolean;
  readonly directories: ByService<readonly string[]>;
  readonly brokerId: number | undefined;
  /** What the broker binds. */
  readonly listenerHosts: readonly string[];
  /** Those of the broker's zookeeper.connect. */
  readonly connectHosts: readonly string[];
  /** Those of its controller.quorum.bootstrap.servers. */
  readonly controllerHosts: readonly string[];
  /** The node's id, as the file myid has it. */
  readonly memberId: number | undefined;
  readonly memberListensOnAll: boolean;
  /** Empty for a standalone member, and undefined without a file. */
  readonly members: readonly MemberSpec[] | undefined;
  readonly ports: Readonly<Partial<Record<keyof PortsSpec, number>>>;
}

export interface ServerDirectory extends Omit<DirectoryFacts, "key" | "deniedUser"> {
  /** Some of its entries, always including those that tell what it holds. */
  readonly entries: readonly string[];
  /** It is there but can't be listed, so its lack of entries says nothing. */
  readonly isUnreadable?: boolean;
  /** Whether it has a partition with a log segment. */
  readonly hasSegments?: boolean;
  /** Replicas that are moving between log directories or are under repair. */
  readonly unsettled: readonly string[];
  /** From meta.properties. A controller's directory has the id of its host's broker. */
  readonly owner:
    | { readonly brokerId: number; readonly clusterId: string | undefined; readonly directoryId?: string | undefined }
    | undefined;
}

export interface ClusterView {
  /** By address. */
  readonly members: ReadonlyMap<string, MemberState>;
  /** By `brokerKey`, for the brokers that respond and have heard from a controller. */
  readonly brokers: ReadonlyMap<string, BrokerView>;
  /** Whether a broker has shown a certificate that has expired, which no client accepts. */
  readonly hasExpiredCertificate?: boolean;
  /** By address, for the KRaft controllers that respond. */
  readonly controllers?: ReadonlyMap<string, ControllerView>;
}

export interface ControllerView {
  /** Only the leader has it. */
  readonly quorum: Quorum | undefined;
  readonly metadataLevel: number | undefined;
}

export function quorumIn({ controllers }: ClusterView): Quorum | undefined {
  return [...(controllers?.values() ?? [])].find(({ quorum }) => quorum !== undefined)?.quorum;
}

/** What one broker says about the cluster. */
export interface BrokerView {
  /** Whether this broker has a log directory that takes no more records. */
  readonly isFull?: boolean;
  readonly clusterId?: string | undefined;
  readonly controllerId: number;
  readonly brokers: readonly { readonly id: number; readonly address: string }[];
  readonly topics: readonly TopicFacts[];
}

export function brokerKey({ address, service }: Pick<Broker, "address" | "service">): string {
  return service === undefined ? address : `${address} ${service}`;
}

const NO_UNIT: UnitState = { isLoaded: false, isEnabled: false, state: "inactive", restarts: 0, command: "" };

export function unitOf(facts: Pick<ServerFacts, "units"> | undefined, service: Service): UnitState {
  return facts?.units[service] ?? NO_UNIT;
}

/** The services that the survey of a server has read, whether or not it has them. */
export function servicesOn(facts: ServerFacts | undefined): Service[] {
  return ALL_SERVICES.filter((service) => !isFurther(service) || facts?.units[service] !== undefined);
}

/** The brokers that have a unit on the server. */
export function installedBrokers({ place, facts }: Visit): Broker[] {
  return brokersAmong(
    place,
    ALL_SERVICES.filter((service) => unitOf(facts, service).isLoaded),
  );
}

/** The ids of the brokers that are registered or have a replica. */
export function knownBrokerIds(cluster: ClusterView): number[] {
  const { brokers = [], topics = [] } = commonView(cluster) ?? {};
  const holders = topics.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas));
  return [...new Set([...brokers.map(({ id }) => id), ...holders])];
}

export function isStarted({ state }: UnitState): boolean {
  return state !== "inactive" && state !== "failed";
}

export function isBrokerListening({ setup: { ports }, listeningPorts }: ServerFacts): boolean {
  return listeningPorts.some((port) => port === ports.kafka || port === ports.secure);
}

/** The view that most brokers share. One that has lost ZooKeeper still responds, with what it last knew. */
export function commonView({ brokers }: ClusterView): BrokerView | undefined {
  const views = [...brokers.values()];
  const summary = (view: BrokerView): string => `${view.controllerId} ${view.brokers.map(({ id }) => id).join()}`;
  const summaries = views.map(summary);
  const votes = new Map<string, number>();
  for (const one of summaries) votes.set(one, (votes.get(one) ?? 0) + 1);
  const most = maxOf(votes.values());
  return views[summaries.findIndex((one) => votes.get(one) === most)];
}

export function isServing({ members }: ClusterView, { address }: MemberSpec): boolean {
  return members.get(address)?.kind === "serving";
}

/**
 * Whether clients may depend on the service, so that stopping it needs a gate. On a server that can be read, one that is
 * merely slow to respond counts as running.
 */
export function isRunning(cluster: ClusterView, { place, facts, failure }: Visit, service: Service): boolean {
  // What responds at its address is another node.
  if (failure?.kind === "reused" || failure?.kind === "left-alone") return false;
  if (service === CONTROLLER)
    return cluster.controllers?.has(place.address) === true && (facts === undefined || isStarted(facts.units[service]));
  if (facts === undefined)
    return service === "zookeeper"
      ? isServing(cluster, place)
      : cluster.brokers.has(brokerKey(brokerAt(place, service)));
  if (!isStarted(unitOf(facts, service))) return false;
  if (service === "zookeeper")
    return isServing(cluster, place) || cluster.members.get(place.address)?.kind === "silent";
  return commonView(cluster)?.brokers.some(({ id }) => id === brokerAt(place, service).id) === true;
}

export function skippedIds({ servers }: SiteFacts): number[] {
  return servers.filter(({ failure }) => failure?.kind === "skipped").map(({ place }) => place.id);
}

export function isSameNode(a: MemberSpec, b: MemberSpec): boolean {
  return a.id === b.id && a.address === b.address;
}
