import { hostname } from "node:os";
import process from "node:process";
import { isWildcardAddress } from "../../../host/net.ts";
import { portsToTry } from "../../../host/real/sockets/served-port.ts";
import type { ClientSecurity } from "../../../kafka/client/connection/security.ts";
import { clientSecurityOf } from "../../../kafka/client/connection/security-properties.ts";
import { loadConnectionConfig } from "../../../kafka/config/load.ts";
import { isLoopback } from "../../../lib/network/address.ts";
import { OperationalError, UsageError } from "../../../lib/error.ts";
import { readIdentity } from "../../../registry/identity.ts";
import { listenForRegistry } from "../../../registry/listener.ts";
import { DEFAULT_REGISTRY_PORT, type Access, type RegistryIdentity } from "../../../registry/messages.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { listenerStores } from "../../../run/node/installed/client.ts";
import { INTERNAL_LISTENER, SECURE_LISTENER } from "../../../run/node/security/settings.ts";
import { nodePropertiesOf } from "../../../run/node/installed/files.ts";
import { ExitCode } from "../../io/command-io.ts";
import { consoleSecurityOf } from "../console/console-security.ts";
import { reportAbsence, servedCluster, whenSignalled, type ServedCluster } from "../console/console.ts";
import { requireTarget, subjectOf, type SubjectOptions } from "../subject.ts";
import { homeOf } from "../../connection/subject-home.ts";

export interface RegistryOptions extends SubjectOptions {
  readonly host?: string;
  readonly port?: number;
  readonly allowHost?: readonly string[];
  readonly topic: string;
  readonly replicationFactor?: number;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly anonymous?: Access;
  readonly json?: boolean;
}

/** `odradek registry`: runs until a signal. */
export async function serveRegistry(options: RegistryOptions, io: AdminIo): Promise<number> {
  const { host = "localhost", topic, replicationFactor, commandConfig, allowHost = [] } = options;
  const cluster = await brokersOf(options, io);
  const { bootstrap, nodeProperties, home } = cluster;
  const { properties, environment } = (await consoleSecurityOf({ commandConfig, nodeProperties }, io.err)).settings;
  const security = await clientSecurityOf(io.host, new Map(properties));
  const nodeIdentity = nodeProperties.get("security.protocol")?.endsWith("SSL") === true ? nodeProperties : undefined;
  const identity = await identityOf(options, cluster.presented ?? nodeIdentity, io);
  const anonymous = anonymousAccess(options.anonymous, security);
  if (anonymous !== "write" && security.sasl !== undefined && identity === undefined && !isLoopback(host))
    io.err("passwords will cross the network in clear: give --tls-cert, or put a proxy with TLS in front");
  const stopped = whenSignalled().then(() => false);
  await reportAbsence(cluster, io);
  const registry = await listenForRegistry({
    host,
    advertise: isWildcardAddress(host) ? hostname() : host,
    ports: portsToTry(options.port, DEFAULT_REGISTRY_PORT),
    warn: io.err,
    settings: {
      bootstrap,
      home,
      logLevel: "info",
      properties,
      environment,
      topic,
      replicationFactor,
      identity,
      anonymous,
      allowedHosts: isLoopback(host) && anonymous !== "none" ? allowHost : undefined,
    },
  });
  try {
    if (await Promise.race([registry.start().then(() => true), stopped]))
      io.out(options.json === true ? JSON.stringify({ registry: registry.url }) : `registry ${registry.url}`);
    await stopped;
  } finally {
    await registry.close();
  }
  return ExitCode.ok;
}

interface Brokers extends ServedCluster {
  /** The stores of the certificate that clients know, if the broker logs in with another. */
  readonly presented?: ReadonlyMap<string, string> | undefined;
}

/** A node's files may be those of Apache's broker. */
async function brokersOf(options: SubjectOptions, io: AdminIo): Promise<Brokers> {
  const subject = await subjectOf(options, io.host);
  const file = subject.kind === "node" ? subject.files.server : undefined;
  if (file === undefined) return servedCluster(options, io);
  const loaded = await loadConnectionConfig(io.host.disk, file, process.env);
  const node = { broker: { ...loaded, file, errors: [] }, member: undefined };
  const { bootstrap } = requireTarget(node);
  if (bootstrap.length === 0) throw new UsageError(`${file} has no listener to connect to: give --bootstrap`);
  return {
    bootstrap,
    zookeeper: undefined,
    nodeProperties: nodePropertiesOf([node]),
    presented:
      loaded.config?.interBrokerListenerName === INTERNAL_LISTENER
        ? listenerStores(loaded.config, SECURE_LISTENER)
        : undefined,
    home: await homeOf(subject, io.host),
  };
}

async function identityOf(
  { tlsCert, tlsKey }: RegistryOptions,
  nodeProperties: ReadonlyMap<string, string> | undefined,
  { host }: AdminIo,
): Promise<RegistryIdentity | undefined> {
  if (tlsCert === undefined) {
    if (tlsKey !== undefined) throw new UsageError("--tls-key needs --tls-cert");
    return nodeProperties && readIdentity(host, nodeProperties);
  }
  const files = new Map([["ssl.certificate.location", tlsCert]]);
  if (tlsKey !== undefined && tlsKey !== tlsCert) files.set("ssl.key.location", tlsKey);
  try {
    return await readIdentity(host, files);
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    const message = error.message.replaceAll("ssl.certificate.location", "--tls-cert");
    throw new UsageError(message.replaceAll("ssl.key.location", "--tls-key"));
  }
}

/** Whoever reaches the registry would otherwise act under its credentials. */
function anonymousAccess(given: Access | undefined, { sasl, tls }: ClientSecurity): Access {
  const access = given ?? (sasl === undefined && tls?.credentials.identity === undefined ? "write" : "none");
  if (access === "none" && sasl === undefined)
    throw new UsageError(
      "logins are checked at the brokers, so they need a listener with SASL: connect to one, or give --anonymous read or --anonymous write",
    );
  return access;
}
