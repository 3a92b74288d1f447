import { adminOf, type Admin } from "../../admin/admin.ts";
import { partitionName } from "../../admin/partitions.ts";
import { orFailure } from "../backup/save/attempts.ts";
import { selectorOf, type TopicSelection } from "../backup/selection.ts";
import { readUserNames } from "../backup/user-names.ts";
import { within } from "../../host/wait.ts";
import { describedTopics } from "../../kafka/client/admin/cluster-admin.ts";
import { isLeaderMoving } from "../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC } from "../../kafka/protocol/internal-topics.ts";
import { someOf } from "../../lib/text/wording.ts";
import type { Source } from "./site.ts";

/** Parts of a command's timeout: for each request, and for the whole check. */
const REQUEST_SHARE = 0.4;
const CHECK_SHARE = 0.5;

/** Why a source that responds cannot deliver a last cut. A backup run would take many timeouts to find that out. */
export async function findOutage(
  { admin }: Source,
  selection: TopicSelection,
  timeoutMs: number,
): Promise<string | undefined> {
  const requestMs = Math.ceil(REQUEST_SHARE * timeoutMs);
  // A broker holds all of a connection's requests while one waits for ZooKeeper.
  const [forLeaders, forZooKeeper] = [admin.client.fork(requestMs), admin.client.fork(timeoutMs)];
  const checkMs = Math.ceil(CHECK_SHARE * timeoutMs);
  const { timers } = admin.client.host;
  try {
    const [offline, users] = await Promise.all([
      within(timers, checkMs, orFailure(offlinePartitions(adminOf(forLeaders, requestMs), selection, requestMs))),
      // Brokers read the users from ZooKeeper. A refusal shows no outage.
      within(timers, checkMs, orFailure(readUserNames(forZooKeeper))),
    ]);
    if (offline === undefined) return `some of its brokers have not responded in ${checkMs} ms`;
    if (offline instanceof Error) return `it does not deliver everything: ${offline.message}`;
    if (offline.length > 0) return `no leader responds for ${someOf(offline)}`;
    return users === undefined ? `its brokers have not reached ZooKeeper in ${checkMs} ms` : undefined;
  } finally {
    await Promise.all([forLeaders.close(), forZooKeeper.close()]);
  }
}

async function offlinePartitions(
  { client, cluster }: Admin,
  selection: TopicSelection,
  retryTimeoutMs: number,
): Promise<string[]> {
  const isSelected = selectorOf(selection);
  const topics = describedTopics(await client.metadata(null), []).filter(({ name, internal }) =>
    internal ? name === GROUP_METADATA_TOPIC : isSelected(name),
  );
  const partitions = topics.flatMap(({ name: topic, partitions: all }) =>
    all.map(({ index: partition }) => ({ topic, partition })),
  );
  const ends = await cluster.offsets(partitions, "latest", { retryTimeoutMs });
  return ends.filter(({ code }) => showsOutage(code)).map(partitionName);
}

/** A topic may just have been deleted, and a managed source may refuse to say anything about an internal one. */
function showsOutage(code: number): boolean {
  if (code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return false;
  return isLeaderMoving(code) || code === ErrorCode.NETWORK_EXCEPTION;
}
