import { adminOf, type Admin } from "../../admin/admin.ts";
import type { Host } from "../../host/host.ts";
import { KafkaClient, type Endpoint } from "../../kafka/client/kafka-client.ts";
import { ZooKeeperClient } from "../../zookeeper/client/client.ts";
import { parseConnectString, type ConnectString } from "../../zookeeper/client/connect-string.ts";
import type { NodeControl } from "./node-control.ts";

/** What the routes work with. One context serves all requests. */
export interface ConsoleContext {
  readonly host: Host;
  readonly admin: Admin;
  /** The addresses that the console was given, in the form that `surveyCluster` takes. */
  readonly target: { readonly bootstrap: readonly Endpoint[]; readonly zookeeper: ConnectString | undefined };
  /** Undefined unless the console belongs to `odradek up`. */
  readonly nodes: NodeControl | undefined;
  readonly readOnly: boolean;
  /** Aborted when the console closes. */
  readonly closed: AbortSignal;
  /** Connects at the first call. Undefined if no members were named. Requests wait while it is not connected. */
  zookeeper(): ZooKeeperClient | undefined;
  /** A client with its own connections, for fetches that wait. The caller closes it. */
  newClient(): KafkaClient;
  /** The result of `create`, which is called once for each console: for caches and samplers. */
  shared<T>(create: (context: ConsoleContext) => T): T;
}

export interface ContextOptions {
  readonly bootstrap: readonly Endpoint[];
  /** `host:port,host:port/chroot` */
  readonly zookeeper?: string | undefined;
  readonly nodes?: NodeControl | undefined;
  readonly readOnly?: boolean;
}

const REQUEST_TIMEOUT_MS = 10_000;
const SESSION_TIMEOUT_MS = 10_000;

export function openContext(host: Host, options: ContextOptions): ConsoleContext & { close(): Promise<void> } {
  const { bootstrap, zookeeper: connect } = options;
  const closing = new AbortController();
  const values = new Map<unknown, unknown>();
  const newClient = (): KafkaClient =>
    new KafkaClient({
      host,
      bootstrap,
      clientId: "odradek-console",
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
      retryTimeoutMs: REQUEST_TIMEOUT_MS,
      random: host.random,
    });
  let zookeeper: ZooKeeperClient | undefined;
  const context = {
    host,
    admin: adminOf(newClient(), REQUEST_TIMEOUT_MS),
    target: { bootstrap, zookeeper: connect === undefined ? undefined : parseConnectString(connect) },
    nodes: options.nodes,
    readOnly: options.readOnly ?? false,
    closed: closing.signal,
    newClient,
    zookeeper(): ZooKeeperClient | undefined {
      if (zookeeper === undefined && connect !== undefined && !closing.signal.aborted) {
        zookeeper = new ZooKeeperClient(host, { connect, sessionTimeoutMs: SESSION_TIMEOUT_MS });
        zookeeper.start();
      }
      return zookeeper;
    },
    shared<T>(create: (context: ConsoleContext) => T): T {
      if (!values.has(create)) values.set(create, create(context));
      return values.get(create) as T;
    },
    async close(): Promise<void> {
      closing.abort();
      await Promise.all([context.admin.client.close(), zookeeper?.close()]);
    },
  };
  return context;
}
