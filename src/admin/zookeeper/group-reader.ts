import { within } from "../../host/wait.ts";
import { RESOURCE_TYPES } from "../../kafka/client/admin/cluster-admin.ts";
import { brokerError } from "../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { describeConfigs } from "../../kafka/protocol/messages/describe-configs.ts";
import { inCluster } from "../../kafka/znodes/in-cluster.ts";
import type { Step } from "../../kafka/znodes/requests.ts";
import { ZooKeeperSession } from "../../kafka/znodes/zookeeper-session.ts";
import { ignoreOperational, OperationalError } from "../../lib/error.ts";
import { formatAddress, isLoopback } from "../../lib/network/address.ts";
import { parseConnectString, type ConnectString } from "../../zookeeper/client/connect-string.ts";
import type { Admin } from "../admin.ts";
import type { ClusterTarget } from "../health/target.ts";
import { OnDemandSession } from "./on-demand-session.ts";

interface ReaderOptions extends Pick<ClusterTarget, "zookeeper" | "zookeeperSecurity"> {
  /** For each response, so that a long read fails only if it makes no progress. */
  readonly timeoutMs: number;
}

const CONNECT_KEY = "zookeeper.connect";
const ROLES_KEY = "process.roles";

/** Runs steps that read /consumers, in the given ensemble or else in the one that the brokers name. */
export class ZooKeeperGroupReader {
  readonly #admin: Admin;
  readonly #options: ReaderOptions;
  #session: OnDemandSession | undefined;

  constructor(admin: Admin, options: ReaderOptions) {
    this.#admin = admin;
    this.#options = options;
  }

  /** Undefined if the cluster runs without ZooKeeper. */
  async read<T>(step: Step<T>): Promise<T | undefined> {
    const session = this.#session ?? (await this.#open());
    if (session === undefined) return undefined;
    const checked = inCluster((await this.#admin.client.metadata([])).clusterId, step);
    let result = checked.next();
    while (result.done !== true) {
      const batch = result.value;
      result = checked.next(await session.use((client) => new ZooKeeperSession(client).request(batch)));
    }
    return result.value;
  }

  async close(): Promise<void> {
    await this.#session?.close();
  }

  async #open(): Promise<OnDemandSession | undefined> {
    const { zookeeper, zookeeperSecurity: security, timeoutMs } = this.#options;
    const ensemble = zookeeper ?? (await brokersEnsemble(this.#admin, timeoutMs));
    if (ensemble === undefined) return undefined;
    const connect = ensemble.servers.map(formatAddress).join(",") + ensemble.chroot;
    return (this.#session ??= new OnDemandSession(this.#admin.client.host, { connect, security, waitMs: timeoutMs }));
  }
}

/**
 * The zookeeper.connect of the first broker that responds, or undefined in KRaft mode. A loopback address in it means that
 * broker's machine.
 */
export async function brokersEnsemble({ client }: Admin, timeoutMs: number): Promise<ConnectString | undefined> {
  for (const { nodeId, host } of (await client.metadata([])).brokers) {
    const resources = [
      {
        resourceType: RESOURCE_TYPES.broker,
        resourceName: String(nodeId),
        configurationKeys: [CONNECT_KEY, ROLES_KEY],
      },
    ];
    const request = { resources, includeSynonyms: false, includeDocumentation: false };
    // One attempt on a connection of its own, so that a hung broker delays no other request.
    const sent = client.send(nodeId, describeConfigs, () => request, { channel: CONNECT_KEY });
    const result = (await within(client.host.timers, timeoutMs, sent).catch(ignoreOperational))?.response.results[0];
    if (result === undefined) continue;
    if (result.errorCode !== ErrorCode.NONE)
      throw brokerError(
        `failed to ask broker ${nodeId} for ZooKeeper's address, which --zookeeper can give`,
        result.errorCode,
      );
    const valueOf = (key: string): string => result.configs.find(({ name }) => name === key)?.value ?? "";
    const connect = valueOf(CONNECT_KEY);
    if (connect === "" || valueOf(ROLES_KEY) !== "") return undefined;
    const { servers, chroot } = parseConnectString(connect);
    return { chroot, servers: servers.map((at) => (isLoopback(at.host) && !isLoopback(host) ? { ...at, host } : at)) };
  }
  throw new OperationalError(
    "ERR_UNREACHABLE",
    "no broker responded with ZooKeeper's address: give it with --zookeeper",
  );
}
