import type { Host } from "../../host/host.ts";
import { OperationalError } from "../../lib/error.ts";
import { ZooKeeperClient } from "../../zookeeper/client/client.ts";
import { parseConnectString } from "../../zookeeper/client/connect-string.ts";
import { usage } from "./script.ts";

/** The same as in kafka-topics.sh and kafka-configs.sh of Kafka 2.7.1. */
const SESSION_TIMEOUT_MS = 30_000;

/**
 * Runs `work` in a session at `connect` (`host:port,…/chroot`), which ends after `forMs` at the latest. Throws
 * ERR_USAGE for an invalid connect string, and ERR_UNREACHABLE if no member responds.
 */
export async function withZooKeeper<T>(
  connect: string,
  forMs: number,
  host: Host,
  work: (client: ZooKeeperClient) => Promise<T>,
): Promise<T> {
  try {
    parseConnectString(connect);
  } catch (error) {
    throw error instanceof OperationalError ? usage(`--zookeeper: ${error.message}`) : error;
  }
  const client = new ZooKeeperClient(host, { connect, sessionTimeoutMs: SESSION_TIMEOUT_MS });
  const limit = host.timers.after(forMs, () => void client.abandon());
  try {
    client.start();
    if (!(await client.whenConnected()))
      throw new OperationalError(
        "ERR_UNREACHABLE",
        `no ZooKeeper member reachable at ${connect} within ${forMs / 1000} s`,
      );
    return await work(client);
  } finally {
    limit.cancel();
    await client.close();
  }
}
