import { takeSnapshot } from "../../admin/health/snapshot.ts";
import { listQuotas } from "../../admin/quotas.ts";
import { ClusterAdmin, type ConfigResult } from "../../kafka/client/cluster-admin.ts";
import { GroupAdmin } from "../../kafka/client/group-admin.ts";
import { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { fullDirectoriesOf } from "../../kafka/client/log-dirs.ts";
import type { Address } from "../../lib/address.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { memberState } from "../../zookeeper/client/four-letter-word.ts";
import type { StoredSettings } from "../engine/problems.ts";
import { viewControllers } from "../kraft/controllers.ts";
import { commonView, type BrokerView, type ClusterView } from "./facts.ts";
import type { Reach } from "./reach.ts";

const RESPONSE_MS_MAX = 5000;

/** Asks the member and the broker at each address once, in ways that both engines understand. Never rejects. */
export async function viewCluster(reach: Reach, addresses: readonly string[]): Promise<ClusterView> {
  const { ports, kraft } = reach.spec;
  const controllers = kraft && viewControllers(reach, addresses);
  const responses = await Promise.all(
    [...new Set(addresses)].map(async (address) => {
      const [member, broker] = await Promise.all([
        memberState(reach.host, { host: address, port: ports.zookeeper }, RESPONSE_MS_MAX, reach.access?.zookeeper),
        brokerView(reach, { host: address, port: ports.kafka }),
      ]);
      return { address, member, broker };
    }),
  );
  return {
    ...(controllers && { controllers: await controllers }),
    members: new Map(responses.map(({ address, member }) => [address, member])),
    brokers: new Map(responses.flatMap(({ address, broker }) => (broker === undefined ? [] : [[address, broker]]))),
  };
}

function clientOf({ host, access }: Reach, bootstrap: readonly Address[], retryTimeoutMs: number): KafkaClient {
  const options = { clientId: "odradek-deploy", requestTimeoutMs: RESPONSE_MS_MAX, random: host.random };
  return new KafkaClient({ host, bootstrap, retryTimeoutMs, security: access?.kafka, ...options });
}

async function brokerView(reach: Reach, at: Address): Promise<BrokerView | undefined> {
  const client = clientOf(reach, [at], 0);
  try {
    const { controllerId, brokers, topics } = await takeSnapshot(client);
    if (brokers.length === 0) return undefined;
    const lowestId = Math.min(...brokers.map(({ nodeId }) => nodeId));
    const own = reach.spec.nodes.find(({ address }) => address === at.host);
    const isListed = own !== undefined && brokers.some(({ nodeId }) => nodeId === own.id);
    return {
      isFull: isListed && (await fullDirectoriesOf(client, own.id)).length > 0,
      // Under KRaft a broker names one at random. The gates ask the real controllers.
      controllerId: reach.spec.kraft !== undefined && controllerId >= 0 ? lowestId : controllerId,
      brokers: brokers.map(({ nodeId: id, host: address }) => ({ id, address })).toSorted((a, b) => a.id - b.id),
      topics: topics.map(({ name, partitions }) => ({ name, minInsyncReplicas: undefined, partitions })),
    };
  } catch (error) {
    return ignoreOperational(error);
  } finally {
    await client.close();
  }
}

/** Empty if no broker responds. */
export async function topicMinIsr(reach: Reach, cluster: ClusterView): Promise<Map<string, number>> {
  const topics = commonView(cluster)?.topics.map(({ name }) => ({ type: "topic" as const, name })) ?? [];
  // A request can go to a broker that has just died and is still in the metadata.
  for (const address of topics.length === 0 ? [] : cluster.brokers.keys()) {
    const client = clientOf(reach, [{ host: address, port: reach.spec.ports.kafka }], 0);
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
  if (view === undefined) return { topics: [], brokers: new Map() };
  const bootstrap = [...cluster.brokers.keys()].map((address) => ({ host: address, port: reach.spec.ports.kafka }));
  const client = clientOf(reach, bootstrap, 4 * RESPONSE_MS_MAX);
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
    const [topics, [defaults, ...brokers], quotas, groups] = await Promise.all([
      describe(
        "topic",
        view.topics.map(({ name }) => name),
      ),
      describe("broker", ["", ...ids]),
      listQuotas(client),
      new GroupAdmin(client).list().catch(ignoreOperational),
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
      hasAddressQuotas: quotas.some(({ entity }) => entity.ip !== undefined),
      consumerProtocolGroups: groups?.filter(({ type }) => type === "consumer") ?? "unknown",
    };
  } finally {
    await client.close();
  }
}
