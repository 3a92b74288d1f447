import { withToolSession, type ToolSession } from "../../admin/zookeeper/tool-session.ts";
import type { Host } from "../../host/host.ts";
import { secureAcl } from "../../kafka/znodes/security.ts";
import { ZooKeeperSession } from "../../kafka/znodes/zookeeper-session.ts";
import { OperationalError, UsageError } from "../../lib/error.ts";
import type { ZooKeeperClient, ZooKeeperClientOptions } from "../../zookeeper/client/client.ts";
import { parseConnectString } from "../../zookeeper/client/connect-string.ts";
import { hasIdentity, type ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import { ensembleSecurityOf } from "../connection/client-security.ts";
import { zookeeperSecurityOf } from "../zookeeper/security.ts";
import type { GivenOptions, OptionSpec } from "./jopt.ts";

/** The same as in kafka-topics.sh and kafka-configs.sh of Kafka 2.7.1. */
const SESSION_TIMEOUT_MS = 30_000;

/** How long a script may work on the znodes. */
const WORK_MS_MAX = 30_000;

export const ZK_TLS_SPEC: OptionSpec = {
  name: "zk-tls-config-file",
  arg: "required",
  help: "Properties file with the zookeeper.ssl.* configs for connecting to ZooKeeper.",
};

/** By --zk-tls-config-file, or else by the same keys in --command-config; and by KAFKA_OPTS. */
export function scriptSecurity(options: GivenOptions, host: Host): Promise<ZooKeeperSecurity> {
  const path = options.one(ZK_TLS_SPEC.name);
  return path === undefined
    ? ensembleSecurityOf({ commandConfig: options.one("command-config") }, host)
    : zookeeperSecurityOf(host, `--${ZK_TLS_SPEC.name}`, path);
}

/** As in Kafka's scripts, a client with an identity protects the znodes that it creates. */
export function scriptSessionOptions(
  connect: string,
  security: ZooKeeperSecurity,
  sessionTimeoutMs: number,
): ZooKeeperClientOptions {
  return { connect, sessionTimeoutMs, security, aclFor: hasIdentity(security) ? secureAcl : undefined };
}

/** Throws ERR_OTHER_CLUSTER, or ERR_UNREACHABLE if no member grants a session within its limit, `timeoutMs`. */
export async function requireConnection(session: ToolSession, connect: string, timeoutMs: number): Promise<void> {
  const silence = await session.connect();
  if (silence === undefined) return;
  throw (
    silence.refusal ??
    new OperationalError("ERR_UNREACHABLE", `no ZooKeeper member reachable at ${connect} within ${timeoutMs / 1000} s`)
  );
}

/**
 * Runs `work` in a session at `connect` (`host:port,…/chroot`), which ends after `forMs` at the latest. Throws
 * ERR_USAGE for an invalid connect string, and ERR_UNREACHABLE if no member responds.
 */
export async function withZooKeeper<T>(
  connect: string,
  forMs: number,
  host: Host,
  work: (client: ZooKeeperClient) => Promise<T>,
  security: ZooKeeperSecurity = {},
): Promise<T> {
  try {
    parseConnectString(connect);
  } catch (error) {
    throw error instanceof OperationalError ? new UsageError(`--zookeeper: ${error.message}`) : error;
  }
  const options = { ...scriptSessionOptions(connect, security, SESSION_TIMEOUT_MS), timeoutMs: forMs };
  return withToolSession(host, options, async (session) => {
    await requireConnection(session, connect, forMs);
    return work(session.client);
  });
}

/** Like `withZooKeeper`, with the security that the script's options give. */
export async function inZooKeeper<T>(
  connect: string,
  options: GivenOptions,
  host: Host,
  work: (zookeeper: ZooKeeperSession) => Promise<T>,
): Promise<T> {
  const security = await scriptSecurity(options, host);
  return withZooKeeper(connect, WORK_MS_MAX, host, (client) => work(new ZooKeeperSession(client)), security);
}
