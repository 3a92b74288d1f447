import { withToolSession, type ToolSessionOptions } from "../../admin/zookeeper/tool-session.ts";
import type { Host } from "../../host/host.ts";
import { secureAcl } from "../../kafka/znodes/security.ts";
import { ZooKeeperSession } from "../../kafka/znodes/zookeeper-session.ts";
import { OperationalError, UsageError } from "../../lib/error.ts";
import type { ZooKeeperClient } from "../../zookeeper/client/client.ts";
import { parseConnectString } from "../../zookeeper/client/connect-string.ts";
import { hasIdentity, type ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import { ensembleSecurityOf } from "../connection/client-security.ts";
import { zookeeperSecurityOf } from "../zookeeper/security.ts";
import type { GivenOptions, OptionSpec } from "./jopt.ts";

/** The same as in kafka-configs.sh of Kafka 2.7.1. */
const SCRIPT_WAIT_MS = 30_000;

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
export function scriptSessionOptions(connect: string, security: ZooKeeperSecurity, waitMs: number): ToolSessionOptions {
  return { connect, waitMs, security, aclFor: hasIdentity(security) ? secureAcl : undefined };
}

/**
 * Runs `work` in a session at `connect` (`host:port,…/chroot`). Throws ERR_USAGE for an invalid connect string, and
 * ERR_UNREACHABLE if no member responds for `waitMs`.
 */
export async function withZooKeeper<T>(
  connect: string,
  waitMs: number,
  host: Host,
  work: (client: ZooKeeperClient) => Promise<T>,
  security: ZooKeeperSecurity = {},
): Promise<T> {
  try {
    parseConnectString(connect);
  } catch (error) {
    throw error instanceof OperationalError ? new UsageError(`--zookeeper: ${error.message}`) : error;
  }
  return withToolSession(host, scriptSessionOptions(connect, security, waitMs), async (session) => {
    await session.connect();
    return work(session);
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
  return withZooKeeper(connect, SCRIPT_WAIT_MS, host, (client) => work(new ZooKeeperSession(client)), security);
}
