import { reportBackups, stopExpectingBackups } from "../../../kafka/znodes/backup.ts";
import type { Step } from "../../../kafka/znodes/requests.ts";
import { ZooKeeperSession } from "../../../kafka/znodes/zookeeper-session.ts";
import { must } from "../../../lib/assert.ts";
import { isOperational, toError } from "../../../lib/error.ts";
import { parseDuration } from "../../../lib/text/duration.ts";
import { withEnsemble } from "../security/znodes.ts";
import type { Reach } from "../survey/reach.ts";

type Warn = (line: string) => void;

/** Tells the cluster that backups are due, so that it warns even of a timer that never runs. */
export function expectBackups(cluster: Reach, warn: Warn): Promise<void> {
  const { maxAge, remote } = must(cluster.spec.backup, "backup section");
  const maxAgeMs = must(parseDuration(maxAge), "maxAge");
  const report = reportBackups({ nowMs: cluster.host.clock.wallMs(), maxAgeMs, hasRemote: remote !== undefined });
  return inZooKeeper(cluster, report, (reason) =>
    warn(`The cluster can't warn of missing backups until the timer has run once: ${reason}`),
  );
}

export function expectNoBackups(cluster: Reach, warn: Warn): Promise<void> {
  return inZooKeeper(cluster, stopExpectingBackups(), (reason) =>
    warn(`The cluster will warn of missing backups until you run odradek backup --stop-monitoring: ${reason}`),
  );
}

/** A failure only warns, because the deployer may lack the login for an adopted cluster's ZooKeeper. */
async function inZooKeeper(cluster: Reach, step: Step<unknown>, warn: Warn): Promise<void> {
  if (cluster.spec.kraft !== undefined) return;
  try {
    await withEnsemble(cluster, (client) => new ZooKeeperSession(client).run(step));
  } catch (error) {
    if (!isOperational(error)) throw error;
    warn(toError(error).message);
  }
}
