import { once } from "node:events";
import { BrokerProbes } from "../../admin/health/survey-brokers.ts";
import { surveyCluster } from "../../admin/health/survey.ts";
import type { Brokers } from "../../run/local-cluster/readiness.ts";
import { costOfStopping, type StopRequest } from "../../run/container/stop-safety.ts";
import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import { withLevels } from "../../host/log-levels.ts";
import { sleep, within } from "../../host/wait.ts";
import { connectToZooKeeper, openSession } from "../../kafka/broker/startup/zookeeper.ts";
import type { BrokerConfig } from "../../kafka/config/broker-config.ts";
import { paths } from "../../kafka/znodes/paths.ts";
import { create, exists, expectCode, listChildren, remove, sendAll, sendOne } from "../../kafka/znodes/requests.ts";
import type { Step } from "../../kafka/znodes/requests.ts";
import type { ZooKeeperSession } from "../../kafka/znodes/zookeeper-session.ts";
import type { Address } from "../../lib/network/address.ts";
import { must } from "../../lib/assert.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { parseConnectString } from "../../zookeeper/client/connect-string.ts";
import { memberState } from "../../zookeeper/client/four-letter-word.ts";
import type { ZooKeeperSecurity } from "../../zookeeper/client/security.ts";

const REQUEST_MS_MAX = 3000;
const RETRY_MS = 1000;
/** Longer than an election. A cluster that is silent for this long has no quorum left to protect. */
const SILENCE_MS_MAX = 30_000;
const PARENT = "/admin";
const PREFIX = "odradek_stopping_";
const pathOf = (id: number): string => `${PARENT}/${PREFIX}${id}`;

interface StopOptions extends Brokers {
  readonly id: number;
  readonly waitMs: number;
  readonly zookeeperSecurity: ZooKeeperSecurity;
}

/**
 * Waits until the cluster can spare this node, for at most `waitMs` or until `askedAgain`. The session is left to expire,
 * so that the node keeps its place among those that are stopping until its process has ended.
 */
export async function waitUntilSpare(
  host: Host,
  config: BrokerConfig,
  { id, waitMs, zookeeperSecurity, bootstrap, security }: StopOptions,
  askedAgain: AbortSignal,
): Promise<void> {
  if (askedAgain.aborted) return;
  const log = host.log.child("container");
  const target = {
    bootstrap,
    ...(security && { security }),
    zookeeper: parseConnectString(config.zookeeperConnect),
    zookeeperSecurity,
  };
  const { client } = connectToZooKeeper(host, config, zookeeperSecurity);
  let session: ZooKeeperSession | undefined;
  // Each survey opens a session, and would log that.
  const quietHost = { ...host, log: withLevels(host.log, "WARN") };
  const look = async (): Promise<{ cost: string | undefined } | undefined> => {
    session ??= await openSession(config, client);
    const stopping = await session.run(joinStopping(id));
    const facts = await surveyCluster(quietHost, target, { timeoutMs: REQUEST_MS_MAX, thorough: false });
    const probes = new BrokerProbes(host, REQUEST_MS_MAX, security);
    const topics = await probes.topics(must(bootstrap[0], "the broker's address"), { thorough: true });
    if (topics === undefined || facts.registry === undefined) return undefined;
    return { cost: costOfStopping({ ...facts, topics }, id, stopping) };
  };

  const ended = new AbortController();
  const removed = untilMembersAreRemoved(host, target.zookeeper.servers, zookeeperSecurity, ended.signal).then(() => {
    if (!ended.signal.aborted) log.info("Stopping at once: too few members' names exist for a quorum");
    return { cost: undefined };
  });
  const interrupted = once(askedAgain, "abort").then(() => {
    if (!ended.signal.aborted) log.warn("Stopping at once: a second signal has ended the wait");
    return { cost: undefined };
  });
  const waiting = new Condition(host, log, { lasting: true });
  const now = (): number => host.clock.monotonicMs();
  const limit = now() + waitMs;
  let until = Math.min(limit, now() + SILENCE_MS_MAX);
  let reason = "";
  try {
    while (now() < until) {
      const seen = await within(
        host.timers,
        until - now(),
        Promise.race([interrupted, removed, look().catch(ignoreOperational)]),
      );
      if (seen !== undefined && seen.cost === undefined) return;
      if (seen !== undefined) until = Math.min(limit, now() + SILENCE_MS_MAX);
      reason = seen?.cost ?? "the cluster does not respond";
      waiting.holds(() => ({
        message: "Waiting to stop until the cluster can spare this node",
        reason,
        action:
          "Bring back the nodes that odradek status names, or end the wait with a second signal: run kill 1 in this container",
      }));
      await sleep(host.timers, RETRY_MS);
    }
    log.warn("Stopping without further waiting", { reason });
  } finally {
    ended.abort();
    waiting.close();
  }
}

/** A name goes with its pod, and all go with an uninstalled chart. A DNS that fails gives another error. */
async function untilMembersAreRemoved(
  host: Host,
  members: readonly Address[],
  security: ZooKeeperSecurity,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const states = await Promise.all(members.map((at) => memberState(host, at, REQUEST_MS_MAX, security)));
    const removed = states.filter((state) => state.kind === "unreachable" && state.code === "ENOTFOUND");
    if (removed.length * 2 > members.length) return;
    await sleep(host.timers, RETRY_MS, signal);
  }
}

/** Returns the nodes that are stopping, in the order of their arrival. */
function* joinStopping(id: number): Step<StopRequest[]> {
  const stopping = yield* readStopping();
  if (stopping.some((each) => each.id === id)) return stopping;
  const join = create(pathOf(id), null, "ephemeral");
  yield* sendOne(remove(pathOf(id)));
  expectCode(join, yield* sendOne(join));
  return yield* readStopping();
}

/** Leaves out the nodes that have started again, whose brokers registered after the request. */
function* readStopping(): Step<StopRequest[]> {
  const names = (yield* listChildren(PARENT)).filter((name) => name.startsWith(PREFIX));
  const ids = names.map((name) => Number(name.slice(PREFIX.length)));
  const requests = yield* sendAll(ids.map((id) => exists(pathOf(id))));
  const registrations = yield* sendAll(ids.map((id) => exists(paths.broker(id))));
  return ids
    .map((id, at) => ({ id, zxid: requests[at]?.stat?.czxid ?? 0, atMs: requests[at]?.stat?.ctime ?? 0 }))
    .filter(({ zxid }, at) => zxid > (registrations[at]?.stat?.czxid ?? 0))
    .toSorted((a, b) => a.zxid - b.zxid);
}
