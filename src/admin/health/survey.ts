import { lossesInConfigs } from "./recent-losses.ts";
import type { Host } from "../../host/host.ts";
import { parsePressure, PRESSURE_CONFIG } from "../../host/memory-pressure.ts";
import { parseSaturation, SATURATION_CONFIG } from "../../host/saturation.ts";
import type { ClusterMetadata } from "../../kafka/client/kafka-client.ts";
import { protocolOf } from "../../kafka/client/connection/security.ts";
import type { BrokerRegistration } from "../../kafka/znodes/broker.ts";
import { BUILD_CONFIG, validBuild } from "../../lib/build.ts";
import { formatAddress, isLoopback, sameAddress, type Address } from "../../lib/network/address.ts";
import { OperationalError } from "../../lib/error.ts";
import { parseConnectString, type ConnectString } from "../../zookeeper/client/connect-string.ts";
import { memberState } from "../../zookeeper/client/four-letter-word.ts";
import {
  isUp,
  type BrokerFacts,
  type ClusterFacts,
  type MemberFacts,
  type PortFacts,
  type ServerLine,
} from "./facts.ts";
import {
  BrokerProbes,
  placementOf,
  probePort,
  replicationSettings,
  type BrokerResponse,
  type ProbeOptions,
} from "./survey-brokers.ts";
import { findMissingBrokers } from "./survey-missing.ts";
import { notingCertificates, plaintextPorts } from "./survey-security.ts";
import { withStateless } from "./survey-stateless.ts";
import { readZnodes, type Znodes } from "./survey-zookeeper.ts";
import type { ClusterTarget } from "./target.ts";
import { uncheckedAmong } from "./unchecked-members.ts";

export interface SurveyOptions extends ProbeOptions {
  /** For each connection and each request. */
  readonly timeoutMs: number;
  /** Also tries the quorum and election ports, which members may log, and reads the topics' configs and some offsets. */
  readonly thorough: boolean;
  /** Asks the leaders whether they serve their partitions, as a thorough survey does. */
  readonly asksLeaders?: boolean;
}

/** Gathers the state of any Kafka cluster over its wire protocols. It changes nothing, and never rejects. */
export async function surveyCluster(on: Host, target: ClusterTarget, options: SurveyOptions): Promise<ClusterFacts> {
  const { timeoutMs, thorough, asksLeaders = thorough } = options;
  const { host, certificates } = notingCertificates(on);
  const security = target.zookeeperSecurity;
  const probes = new BrokerProbes(host, timeoutMs, target.security, options);
  const { gaps } = probes;
  const states = new Map<string, Promise<MemberFacts["state"]>>();
  const askMembers = (addresses: readonly Address[]): Promise<Omit<MemberFacts, "id">[]> =>
    Promise.all(
      addresses.map(async (address) => {
        const state = states.get(formatAddress(address)) ?? memberState(host, address, timeoutMs, security);
        states.set(formatAddress(address), state);
        return { address, state: await state };
      }),
    );
  const askZooKeeper = async (connect: ConnectString | undefined): Promise<Znodes | undefined> => {
    const serving = (await askMembers(connect?.servers ?? [])).filter(({ state }) => state.kind === "serving");
    const addresses = serving.map(({ address }) => address);
    const found = await readZnodes(host, addresses, { chroot: connect?.chroot ?? "", timeoutMs, security, gaps });
    // The last member of a former ensemble still has that ensemble's lines in its snapshot.
    const isStandalone = serving.every(({ state }) => state.kind === "serving" && state.mode === "standalone");
    return found && isStandalone ? { ...found, servers: [] } : found;
  };
  const askBrokers = (addresses: readonly Address[]): Promise<BrokerResponse[]> =>
    Promise.all(addresses.map((address) => probes.ask(address)));

  const [bootstrap, given] = await Promise.all([askBrokers(target.bootstrap), askZooKeeper(target.zookeeper)]);
  const source =
    informed(bootstrap, given) ??
    informed(await askBrokers(given?.brokers.flatMap((one) => usableAddress(one, probes)) ?? []), given);
  const metadata = source?.metadata;
  const [listed, ofBrokers, kraft] = await Promise.all([
    source && probes.topics(source.address, { thorough, asksLeaders }),
    brokersConnect(probes, metadata),
    source && probes.kraft(source.address),
  ]);
  const znodes = target.zookeeper === undefined ? await askZooKeeper(ofBrokers) : given;
  const topics = listed && withStateless(listed, znodes?.stranded ?? new Map());
  const servers = znodes !== undefined && znodes.servers.length > 0 ? znodes.servers : (target.servers ?? []);
  const ids = new Set([
    ...(target.brokerIds ?? []),
    ...(znodes?.brokers.map(({ id }) => id) ?? []),
    ...(metadata?.brokers.map(({ nodeId }) => nodeId) ?? []),
    ...(topics?.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas)) ?? []),
  ]);
  // A KRaft broker names any broker as the controller.
  const controllerId = kraft === undefined ? metadata?.controllerId : kraft.quorum?.leaderId;
  const probe = (at: Address): Promise<PortFacts> => probePort(host, at, timeoutMs);
  const ofMembers = memberAddresses(target.zookeeper, ofBrokers, servers);
  const [members, presumed, ensemble, brokers] = await Promise.all([
    askMembers(ofMembers),
    findMissingBrokers(probes, {
      ids: [...ids].filter((id) => znodes?.brokers.every((broker) => broker.id !== id) === true),
      registered: znodes?.brokers ?? [],
      ports: metadata?.brokers.map(({ port }) => port) ?? [],
      bootstrap: target.bootstrap,
      members: ofMembers,
    }),
    Promise.all(
      servers.map(async (line) => {
        if (!thorough) return { ...line, ports: undefined };
        const at = (port: number): Promise<PortFacts> => probe({ host: line.host, port });
        const [quorum, election] = await Promise.all([at(line.quorumPort), at(line.electionPort)]);
        return { ...line, ports: { quorum, election } };
      }),
    ),
    Promise.all([...ids].toSorted((a, b) => a - b).map((id) => surveyBroker(id, { probes, probe, metadata, znodes }))),
  ]);
  const asked = members.map((member) => ({ id: idOf(member.address, servers), ...member }));
  const outOfReach = uncheckedAmong(asked, {
    isDiscovered: target.zookeeper === undefined,
    isBehindLoopback: ofBrokers?.isBehindLoopback === true,
    lacksTls: ofBrokers?.usesTls === true && security?.tls === undefined,
  });
  // Members that are down look the same from here, so a broker must show that they serve.
  const areServing = outOfReach.length > 0 && source !== undefined && (await probes.reachesZooKeeper(source.address));
  const uncheckedMembers = areServing ? outOfReach : [];
  const up = new Set(brokers.filter(isUp).map(({ id }) => id));
  const misplacedGroups = thorough
    ? source && (await probes.misplacedGroups(source.address, topics ?? [], up))
    : undefined;
  const absentRacks = await probes.absentRacks();
  return {
    members: asked.filter(({ address }) => !uncheckedMembers.some((one) => sameAddress(one.address, address))),
    uncheckedMembers,
    ensemble,
    memberRacks: target.memberRacks,
    registry: znodes && { clusterId: znodes.clusterId },
    bootstrap: bootstrap.map((response) => portOf(response, metadata ?? znodes)),
    reports: znodes?.reports,
    orders: znodes?.orders,
    deletions: znodes?.deletions,
    backup: znodes?.backup,
    standbys: znodes?.standbys,
    isBackupZnodeMalformed: znodes?.isBackupZnodeMalformed,
    brokers: brokers.map((broker) => ({
      ...broker,
      presumed: presumed.get(broker.id),
      rack: broker.rack ?? absentRacks.get(broker.id),
    })),
    clusterId: metadata?.clusterId ?? znodes?.clusterId,
    controllerId: controllerId === undefined || controllerId < 0 ? undefined : controllerId,
    kraft,
    topics,
    misplacedGroups,
    security: {
      plaintext: plaintextPorts(target, members, metadata, znodes),
      certificates: [...certificates(), ...(target.storedCertificates ?? [])],
      renewer: target.renewer,
    },
    // A broker that is down is reported as that.
    gaps: gaps.filter(({ broker }) => broker === undefined || brokers.some((one) => one.id === broker && isUp(one))),
  };
}

/** The response to rely on. A broker that has lost ZooKeeper still responds, with what it last knew. */
function informed(responses: readonly BrokerResponse[], znodes: Znodes | undefined): BrokerResponse | undefined {
  const usable = responses.filter(({ metadata }) => metadata !== undefined && !isOtherCluster(metadata, znodes));
  return usable.find(({ metadata }) => metadata?.brokers.length === znodes?.brokers.length) ?? usable[0];
}

type KnownCluster = { readonly clusterId: string | null | undefined } | undefined;

function portOf({ address, error, isHung, isBusy, metadata }: BrokerResponse, known: KnownCluster): PortFacts {
  return {
    address,
    error: metadata !== undefined && isOtherCluster(metadata, known) ? "ERR_OTHER_CLUSTER" : error,
    isHung,
    isBusy,
  };
}

function isOtherCluster({ clusterId }: ClusterMetadata, known: KnownCluster): boolean {
  return clusterId !== null && clusterId !== (known?.clusterId ?? clusterId);
}

function usableAddress({ endpoints }: BrokerRegistration, { security }: BrokerProbes): Address[] {
  return endpoints.filter(({ securityProtocol }) => securityProtocol === protocolOf(security)).slice(0, 1);
}

interface BrokersConnect extends ConnectString {
  readonly usesTls: boolean;
  readonly isBehindLoopback: boolean;
}

/** The longest zookeeper.connect among the brokers. A loopback address in it means that broker's machine. */
async function brokersConnect(
  probes: BrokerProbes,
  metadata: ClusterMetadata | undefined,
): Promise<BrokersConnect | undefined> {
  const found = await Promise.all(
    (metadata?.brokers ?? []).map(async (broker): Promise<BrokersConnect[]> => {
      if ((await probes.ask(broker)).error !== undefined) return [];
      const configs = await probes.configs(broker, broker.nodeId);
      const valueOf = (key: string): string => configs.find(({ name }) => name === key)?.value ?? "";
      try {
        const { servers, chroot } = parseConnectString(valueOf("zookeeper.connect"));
        const isRemote = (at: Address): boolean => isLoopback(at.host) && !isLoopback(broker.host);
        return [
          {
            chroot,
            servers: servers.map((at) => (isRemote(at) ? { host: broker.host, port: at.port } : at)),
            usesTls: valueOf("zookeeper.ssl.client.enable") === "true",
            isBehindLoopback: servers.every(isRemote),
          },
        ];
      } catch (error) {
        if (error instanceof OperationalError) return [];
        throw error;
      }
    }),
  );
  return found.flat().toSorted((a, b) => b.servers.length - a.servers.length)[0];
}

/**
 * The client addresses of all members. Lists are not merged, because one member may have a name in one list and an
 * address in another. Server lines rarely hold a client port, so they are the last resort.
 */
function memberAddresses(
  given: ConnectString | undefined,
  ofBrokers: ConnectString | undefined,
  servers: readonly ServerLine[],
): readonly Address[] {
  const [listed = []] = [given?.servers ?? [], ofBrokers?.servers ?? []].toSorted((a, b) => b.length - a.length);
  const [first] = listed;
  if (first === undefined || listed.length >= servers.length) return listed;
  const guessed = servers.map(({ host, clientPort }) => ({
    host,
    port: clientPort ?? (listed.find((at) => at.host === host) ?? first).port,
  }));
  return new Set(guessed.map(formatAddress)).size === guessed.length ? guessed : listed;
}

function idOf({ host, port }: Address, servers: readonly ServerLine[]): number | undefined {
  const fitting = servers.filter((line) => line.host === host && (line.clientPort ?? port) === port);
  return fitting.length === 1 ? fitting[0]?.id : undefined;
}

interface BrokerSources {
  readonly probes: BrokerProbes;
  readonly probe: (at: Address) => Promise<PortFacts>;
  readonly metadata: ClusterMetadata | undefined;
  readonly znodes: Znodes | undefined;
}

async function surveyBroker(id: number, { probes, probe, metadata, znodes }: BrokerSources): Promise<BrokerFacts> {
  const registration = znodes?.brokers.find((broker) => broker.id === id);
  const listed = metadata?.brokers.find(({ nodeId }) => nodeId === id);
  const usable = listed ?? (registration && usableAddress(registration, probes)[0]);
  const first = usable ?? registration?.endpoints[0];
  const others = registration?.endpoints.filter((at) => first === undefined || !sameAddress(at, first)) ?? [];
  const ask = async (at: Address): Promise<PortFacts> => portOf(await probes.ask(at), metadata ?? znodes);
  const [advertised, otherListeners] = await Promise.all([
    usable === undefined ? first && probe(first) : ask(usable),
    Promise.all(others.map(probe)),
  ]);
  const configs = usable !== undefined && advertised?.error === undefined ? await probes.configs(usable, id) : [];
  return {
    id,
    registered: (znodes === undefined ? listed : registration) !== undefined,
    advertised,
    otherListeners,
    build:
      configs.length === 0 ? undefined : (validBuild(configs.find(({ name }) => name === BUILD_CONFIG)?.value) ?? null),
    protocol: configs.find(({ name }) => name === "inter.broker.protocol.version")?.value ?? undefined,
    fullDirectories:
      usable !== undefined && advertised?.error === undefined ? await probes.fullDirectories(usable, id) : [],
    memory: parsePressure(configs.find(({ name }) => name === PRESSURE_CONFIG)?.value),
    saturation: parseSaturation(configs.find(({ name }) => name === SATURATION_CONFIG)?.value),
    ...lossesInConfigs(configs),
    rack: listed?.rack ?? undefined,
    ...placementOf(configs),
    dynamicSettings: replicationSettings(configs.filter(({ source }) => source.startsWith("DYNAMIC_"))),
    ownSettings: replicationSettings(configs.filter(({ source }) => source === "DYNAMIC_BROKER_CONFIG")),
  };
}
