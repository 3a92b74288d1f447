import { BrokerProbes } from "../../admin/health/survey-brokers.ts";
import { surveyCluster } from "../../admin/health/survey.ts";
import type { Brokers } from "../../cluster/readiness.ts";
import { costOfStopping } from "../../container/stop-safety.ts";
import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import { sleep, within } from "../../host/wait.ts";
import { connectToZooKeeper, openSession } from "../../kafka/broker/startup/zookeeper.ts";
import type { BrokerConfig } from "../../kafka/config/broker-config.ts";
import { create, exists, expectCode, listChildren, sendAll, sendOne, ZkCode } from "../../kafka/znodes/requests.ts";
import type { Step } from "../../kafka/znodes/requests.ts";
import type { ZooKeeperSession } from "../../kafka/znodes/zookeeper-session.ts";
import { must } from "../../lib/assert.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { parseConnectString } from "../../zookeeper/client/connect-string.ts";
import type { ZooKeeperSecurity } from "../../zookeeper/client/security.ts";

const REQUEST_MS_MAX = 3000;
const RETRY_MS = 1000;
/** Longer than an election. A cluster that is silent for this long has no quorum left to protect. */
const SILENCE_MS_MAX = 30_000;
const PARENT = "/admin";
const PREFIX = "odradek_stopping_";

interface StopOptions extends Brokers {
  readonly id: number;
  readonly waitMs: number;
  readonly zookeeperSecurity: ZooKeeperSecurity;
}

/**
 * Waits until the cluster can spare this node, for at most `waitMs`. The session is left to expire, so that the node
 * keeps its place among those that are stopping until its process has ended.
 */
export async function waitUntilSpare(
  host: Host,
  config: BrokerConfig,
  { id, waitMs, zookeeperSecurity, bootstrap, security }: StopOptions,
): Promise<void> {
  const log = host.log.child("container");
  const target = {
    bootstrap,
    ...(security && { security }),
    zookeeper: parseConnectString(config.zookeeperConnect),
    zookeeperSecurity,
  };
  const { client } = connectToZooKeeper(host, config, zookeeperSecurity);
  let session: ZooKeeperSession | undefined;
  const look = async (): Promise<{ cost: string | undefined } | undefined> => {
    session ??= await openSession(config, client);
    const stopping = await session.run(joinStopping(id));
    const facts = await surveyCluster(host, target, { timeoutMs: REQUEST_MS_MAX, thorough: false });
    const probes = new BrokerProbes(host, REQUEST_MS_MAX, security);
    const topics = await probes.topics(must(bootstrap[0], "the broker's address"), { withConfigs: true });
    if (topics === undefined || facts.registry === undefined) return undefined;
    return { cost: costOfStopping({ ...facts, topics }, id, stopping) };
  };

  const waiting = new Condition(host, log, { lasting: true });
  const now = (): number => host.clock.monotonicMs();
  const limit = now() + waitMs;
  let until = Math.min(limit, now() + SILENCE_MS_MAX);
  let reason = "";
  try {
    while (now() < until) {
      const seen = await within(host.timers, until - now(), look().catch(ignoreOperational));
      if (seen !== undefined && seen.cost === undefined) return;
      if (seen !== undefined) until = Math.min(limit, now() + SILENCE_MS_MAX);
      reason = seen?.cost ?? "the cluster does not respond";
      waiting.holds(() => ({
        message: "Waiting to stop until the cluster can spare this node",
        reason,
        action: "Bring back the nodes that odradek status names, or kill this one",
      }));
      await sleep(host.timers, RETRY_MS);
    }
    log.warn("Stopping without further waiting", { reason });
  } finally {
    waiting.close();
  }
}

/** Returns the nodes that are stopping, in the order of their arrival. */
function* joinStopping(id: number): Step<number[]> {
  const join = create(`${PARENT}/${PREFIX}${id}`, null, "ephemeral");
  expectCode(join, yield* sendOne(join), ZkCode.NODE_EXISTS);
  const names = (yield* listChildren(PARENT)).filter((name) => name.startsWith(PREFIX));
  const replies = yield* sendAll(names.map((name) => exists(`${PARENT}/${name}`)));
  return names
    .map((name, at) => ({ id: Number(name.slice(PREFIX.length)), zxid: replies[at]?.stat?.czxid ?? 0 }))
    .toSorted((a, b) => a.zxid - b.zxid)
    .map((each) => each.id);
}
