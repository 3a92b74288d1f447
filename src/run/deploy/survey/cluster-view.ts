import { aclsThroughBrokers } from "../../../admin/acls.ts";
import { withMoves } from "../../../admin/health/snapshot.ts";
import { listQuotas } from "../../../admin/quotas.ts";
import { ClusterAdmin, type ConfigResult } from "../../../kafka/client/admin/cluster-admin.ts";
import { KafkaClient } from "../../../kafka/client/kafka-client.ts";
import { fullDirectoriesOf } from "../../../kafka/client/admin/log-dirs.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import type { Address } from "../../../lib/network/address.ts";
import { errorCode, ignoreOperational, OperationalError } from "../../../lib/error.ts";
import { minOf } from "../../../lib/collections/lists.ts";
import { memberState, type MemberState } from "../../../zookeeper/client/four-letter-word.ts";
import { brokerAt, brokersOf, deployerPort, portOf, type Broker } from "../cluster-file/brokers.ts";
import { isHost } from "../cluster-file/schema.ts";
import type { StoredSettings } from "../engine/problems.ts";
import { viewControllers } from "../kraft/controllers.ts";
import { brokerKey, commonView, type BrokerView, type ClusterView } from "./facts.ts";
import type { Reach } from "./reach.ts";

const RESPONSE_MS_MAX = 5000;

/**
 * Asks the member and the first broker at each address once, and the further ones among `brokers`, in ways that both
 * engines understand. Never rejects.
 */
export async function viewCluster(
  reach: Reach,
  addresses: readonly string[],
  brokers: readonly Broker[] = [],
): Promise<ClusterView> {
  const { ports, kraft } = reach.spec;
  const controllers = kraft && viewControllers(reach, addresses);
  const askMember = (host: string): Promise<MemberState> =>
    memberState(reach.host, { host, port: ports.zookeeper }, RESPONSE_MS_MAX, reach.access?.zookeeper);
  const brokerless = reach.spec.nodes.filter((node) => node.brokers === 0).map(({ address }) => address);
  const first = addresses.filter((address) => !brokerless.includes(address)).map((address) => ({ address }));
  const asked = new Map([...first, ...brokers].map((one) => [brokerKey(one), one]));
  const [members, views] = await Promise.all([
    Promise.all([...new Set(addresses)].map(async (address) => [address, await askMember(address)] as const)),
    Promise.all([...asked].map(async ([key, broker]) => ({ key, view: await brokerView(reach, broker) }))),
  ]);
  return {
    ...(controllers && { controllers: await controllers }),
    members: new Map(members),
    brokers: new Map(views.flatMap(({ key, view }) => (typeof view === "object" ? [[key, view]] : []))),
    ...(views.some(({ view }) => view === "expired") && { hasExpiredCertificate: true }),
  };
}

function clientOf(
  { host, access }: Reach,
  bootstrap: readonly Address[],
  retryTimeoutMs: number,
  clientId = "odradek-deploy",
): KafkaClient {
  const options = { clientId, requestTimeoutMs: RESPONSE_MS_MAX, random: host.random };
  return new KafkaClient({ host, bootstrap, retryTimeoutMs, security: access?.kafka, ...options });
}

/** The addresses of the brokers that have responded. A further broker counts if the cluster file has it. */
function responding({ spec }: Reach, { brokers }: ClusterView): Address[] {
  const further = new Map(brokersOf(spec).map((broker) => [brokerKey(broker), broker]));
  return [...brokers.keys()].flatMap((key) => {
    const { address: host = key, service } = further.get(key) ?? {};
    return isHost(host) ? { host, port: portOf(deployerPort(spec), service) } : [];
  });
}

/** Runs `work` with a client of the brokers that have responded. */
export async function withBrokers<T>(
  reach: Reach,
  cluster: ClusterView,
  work: (client: KafkaClient) => Promise<T>,
  clientId?: string,
): Promise<T> {
  const bootstrap = responding(reach, cluster);
  if (bootstrap.length === 0) throw new OperationalError("ERR_DEPLOY", "no broker responds");
  const client = clientOf(reach, bootstrap, 4 * RESPONSE_MS_MAX, clientId);
  try {
    return await work(client);
  } finally {
    await client.close();
  }
}

async function brokerView(
  reach: Reach,
  { address, service }: Omit<Broker, "id">,
): Promise<BrokerView | "expired" | undefined> {
  const at = { host: address, port: portOf(deployerPort(reach.spec), service) };
  const client = clientOf(reach, [at], 0);
  try {
    const metadata = await client.metadata(null);
    const { controllerId, brokers, topics } = await withMoves(client, metadata);
    if (brokers.length === 0) return undefined;
    const lowestId = minOf(brokers.map(({ nodeId }) => nodeId));
    const node = reach.spec.nodes.find((one) => one.address === address);
    const own = node && brokerAt(node, service ?? "kafka");
    const isListed = own !== undefined && brokers.some(({ nodeId }) => nodeId === own.id);
    return {
      isFull: isListed && (await fullDirectoriesOf(client, own.id)).length > 0,
      clusterId: metadata.clusterId ?? undefined,
      // Under KRaft a broker names one at random. The gates ask the real controllers.
      controllerId: reach.spec.kraft !== undefined && controllerId >= 0 ? lowestId : controllerId,
      brokers: brokers.map(({ nodeId: id, host }) => ({ id, address: host })).toSorted((a, b) => a.id - b.id),
      topics: topics.map(({ name, partitions }) => ({ name, minInsyncReplicas: undefined, partitions })),
    };
  } catch (error) {
    return errorCode(error) === "ERR_TLS_EXPIRED" ? "expired" : ignoreOperational(error);
  } finally {
    await client.close();
  }
}

/** Empty if no broker responds. */
export async function topicMinIsr(reach: Reach, cluster: ClusterView): Promise<Map<string, number>> {
  const topics = commonView(cluster)?.topics.map(({ name }) => ({ type: "topic" as const, name })) ?? [];
  // A request can go to a broker that has just died and is still in the metadata.
  for (const at of topics.length === 0 ? [] : responding(reach, cluster)) {
    const client = clientOf(reach, [at], 0);
    try {
      const described = await new ClusterAdmin(client)
        .describeConfigs(topics, { synonyms: false })
        .catch(ignoreOperational);
      if (described === undefined) continue;
      return new Map(
        described.flatMap(({ resource, entries }) =>
          entries
            .filter(({ name, source }) => name === "min.insync.replicas" && source.startsWith("DYNAMIC_"))
            .map(({ value }) => [resource.name, Number(value)] as const),
        ),
      );
    } finally {
      await client.close();
    }
  }
  return new Map();
}

/** The configs that the cluster keeps in ZooKeeper. None are known if no broker responds. */
export async function storedSettings(reach: Reach, cluster: ClusterView): Promise<StoredSettings> {
  const view = commonView(cluster);
  if (view === undefined) return { topics: [], brokers: new Map(), lacksConfigs: true };
  const client = clientOf(reach, responding(reach, cluster), 4 * RESPONSE_MS_MAX);
  const describe = (type: "topic" | "broker", names: readonly string[]): Promise<ConfigResult[]> =>
    new ClusterAdmin(client).describeConfigs(
      names.map((name) => ({ type, name })),
      { synonyms: false },
    );
  const from = (source: string, result: ConfigResult | undefined): Record<string, string> =>
    Object.fromEntries(
      (result?.entries ?? []).filter((entry) => entry.source === source).map(({ name, value }) => [name, value ?? ""]),
    );
  try {
    const ids = view.brokers.filter(({ address }) => cluster.brokers.has(address)).map(({ id }) => String(id));
    const [topics, [defaults, ...brokers], quotas, acls] = await Promise.all([
      describe(
        "topic",
        view.topics.map(({ name }) => name),
      ),
      describe("broker", ["", ...ids]),
      listQuotas(client),
      // Without an authorizer this fails. The preflight reports unknown ACLs where they matter.
      aclsThroughBrokers(client).find({}).catch(ignoreOperational),
    ]);
    return {
      topics: view.topics.map(({ name, partitions }, index) => ({
        name,
        replicationFactor: partitions.reduce((fewest, { replicas }) => Math.min(fewest, replicas.length), Infinity),
        config: from("DYNAMIC_TOPIC_CONFIG", topics[index]),
      })),
      brokers: new Map([
        ["<default>", from("DYNAMIC_DEFAULT_BROKER_CONFIG", defaults)],
        ...brokers.map((result) => [result.resource.name, from("DYNAMIC_BROKER_CONFIG", result)] as const),
      ]),
      lacksConfigs: [...topics, defaults, ...brokers].some((result) => result?.code !== ErrorCode.NONE),
      acls: acls ?? "unknown",
      hasAddressQuotas: quotas.some(({ entity }) => entity.ip !== undefined),
    };
  } finally {
    await client.close();
  }
}
