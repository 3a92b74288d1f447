import { adminOf, type Admin } from "../../admin/admin.ts";
import type { ClusterTarget } from "../../admin/health/target.ts";
import type { Host } from "../../host/host.ts";
import { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { expectedAt, type ClusterHome } from "../../kafka/identity/expected-cluster.ts";
import type { Address } from "../../lib/network/address.ts";
import type { RegistryAddress } from "../../schemas/client.ts";
import { parseConnectString } from "../../zookeeper/client/connect-string.ts";
import type { FaultControl } from "./fault-control.ts";
import type { NodeControl } from "./node-control.ts";
import type { Security } from "./security.ts";

/** What the routes work with. One context serves all requests. */
export interface ConsoleContext {
  readonly host: Host;
  readonly admin: Admin;
  /** The addresses and credentials that the console was given. */
  readonly target: ClusterTarget;
  /** Undefined unless the console belongs to `odradek up`. */
  readonly nodes: NodeControl | undefined;
  /** Undefined unless it belongs to `odradek up --faults`. */
  readonly faults: FaultControl | undefined;
  readonly registry: RegistryAddress | undefined;
  readonly readOnly: boolean;
  /** Aborted when the console closes. */
  readonly closed: AbortSignal;
  /** A client with its own connections, for fetches that wait. The caller closes it. */
  newClient(bootstrap?: readonly Address[], timeoutMs?: number, options?: { keepsBroker?: boolean }): KafkaClient;
  /** The result of `create`, which is called once for each console: for caches and samplers. */
  shared<T>(create: (context: ConsoleContext) => T): T;
}

export interface ContextOptions extends Security {
  readonly bootstrap: readonly Address[];
  /** `host:port,host:port/chroot` */
  readonly zookeeper?: string | undefined;
  readonly home?: ClusterHome | undefined;
  readonly nodes?: NodeControl | undefined;
  readonly faults?: FaultControl | undefined;
  readonly registry?: RegistryAddress | undefined;
  readonly readOnly?: boolean;
}

const REQUEST_TIMEOUT_MS = 10_000;

export function openContext(host: Host, options: ContextOptions): ConsoleContext & { close(): Promise<void> } {
  const { bootstrap, zookeeper: connect, home } = options;
  const zookeeper = connect === undefined ? undefined : parseConnectString(connect);
  const { security = {}, zookeeperSecurity } =
    home === undefined ? options : expectedAt(host, home).guard(options, zookeeper?.chroot);
  const closing = new AbortController();
  const values = new Map<unknown, unknown>();
  const newClient = (to = bootstrap, timeoutMs = REQUEST_TIMEOUT_MS, { keepsBroker = false } = {}): KafkaClient =>
    new KafkaClient({
      host,
      bootstrap: to,
      security,
      clientId: "odradek-console",
      requestTimeoutMs: timeoutMs,
      retryTimeoutMs: timeoutMs,
      keepsBroker,
      random: host.random,
    });
  const context = {
    host,
    admin: adminOf(newClient(), REQUEST_TIMEOUT_MS),
    target: { bootstrap, zookeeper, security, zookeeperSecurity },
    nodes: options.nodes,
    faults: options.faults,
    registry: options.registry,
    readOnly: options.readOnly ?? false,
    closed: closing.signal,
    newClient,
    shared<T>(create: (context: ConsoleContext) => T): T {
      if (!values.has(create)) values.set(create, create(context));
      return values.get(create) as T;
    },
    async close(): Promise<void> {
      closing.abort();
      await context.admin.client.close();
    },
  };
  return context;
}
