import { brokerError, type KafkaClient } from "../../../kafka/client/kafka-client.ts";
import { sendPause, type PauseReply } from "../../../kafka/client/admin/transaction-pause.ts";
import { SPECIAL_TIMESTAMPS } from "../../../kafka/client/partition-offsets.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { PAUSE_MS_MAX, PAUSE_REST_FACTOR } from "../../../kafka/protocol/extensions.ts";
import { TRANSACTION_STATE_TOPIC } from "../../../kafka/protocol/internal-topics.ts";
import { listOffsets } from "../../../kafka/protocol/messages/list-offsets.ts";
import { must } from "../../../lib/assert.ts";
import { someOf } from "../../../lib/text/wording.ts";
import type { Manifest } from "../format/manifest.ts";
import { NOT_ASKED } from "../transactions.ts";
import type { Transfer } from "../transfer.ts";
import { orFailure, readApart } from "./attempts.ts";
import { isComplete, takeCut, type Cut } from "./cut.ts";
import { findBehindOpen, hasOnlyOpenTransactions, type Unstable } from "./open-transactions.ts";
import { listGroupsToReread, rereadOffsets, type GroupsToReread } from "./paused-offsets.ts";
import { readTopology, type Topology } from "./topology.ts";

export interface WholeCut {
  readonly cut: Cut;
  /** Why the cut may hold a part of a transaction. Undefined if it holds only whole ones. */
  readonly doubt: string | undefined;
  /** A broker has no way to pause transactions. */
  readonly cannotPause?: boolean | undefined;
}

interface Means {
  readonly mayPause: boolean;
  /** Otherwise a moment without transactions will do too, which costs a second cut. */
  readonly needsPause: boolean;
}

interface Doubt {
  readonly doubt: string;
  readonly cannotPause?: boolean;
  /** Another attempt would end the same way. */
  readonly isLasting?: boolean;
}

/** Each attempt delays all transactional producers. */
const ATTEMPTS_MAX = 3;
const REST_MS = PAUSE_REST_FACTOR * PAUSE_MS_MAX;
const PAUSE_ID_MAX = 0x7fff_ffff;
/** Four for the last commit and its markers if the brokers are that far apart too, three to read and resume, and a spare one. */
const ROUND_TRIPS_AFTER_DRAINING = 8;
const NOT_PAUSED: Doubt = { doubt: NOT_ASKED, isLasting: true };
const CHANGED: Doubt = { doubt: "topics or leaders changed while transactions were paused" };

const REFUSALS: Record<Exclude<PauseReply["outcome"], "quiet">, string> = {
  unsupported: "cannot pause transactions, because it runs Apache Kafka",
  denied: "did not pause transactions, because this user lacks Alter on the cluster",
  busy: "had just paused transactions for another backup",
  moved: "was taking over or giving up transactions",
  expired: "had to resume transactions before the offsets were read",
};

/**
 * Takes an ordinary cut, and then moves it forward to a moment at which the coordinators have paused transactions, or at
 * which none was written. If both fail, the ordinary cut stands. docs/internals/transactions.md explains why the result is whole.
 */
export async function takeWholeCut(transfer: Transfer, manifest: Manifest, means: Means): Promise<WholeCut> {
  for (let attempt = 1; ; attempt++) {
    const cut = await takeCut(transfer, manifest);
    if (cut.blocked.length > 0) return { cut, doubt: "committed records wait behind an open transaction" };
    if (!isComplete(cut)) return { cut, doubt: "some partitions or groups are unavailable" };
    const moved = means.mayPause ? await orFailure(moveIntoPause(transfer, cut)) : NOT_PAUSED;
    const result: Cut | Doubt = moved instanceof Error ? { doubt: moved.message } : moved;
    if (!("doubt" in result)) return { cut: result, doubt: undefined };
    const { doubt, cannotPause } = result;
    if (result.isLasting === true || attempt === ATTEMPTS_MAX) {
      const quiet = means.needsPause ? undefined : await orFailure(repeatIfQuiet(transfer, manifest, cut));
      const isQuiet = quiet !== undefined && !(quiet instanceof Error);
      return isQuiet ? { cut: quiet, doubt: undefined, cannotPause } : { cut, doubt, cannotPause };
    }
    await transfer.admin.client.pause(REST_MS);
  }
}

/** A second cut, if no transaction has ended since the `earlier` one. It needs no more rights than a copy, and suits any engine. */
async function repeatIfQuiet(transfer: Transfer, manifest: Manifest, earlier: Cut): Promise<Cut | undefined> {
  if (earlier.topology.silent.length > 0) return undefined;
  const neverHadTransactions = await orFailure(coversAllIds(transfer.admin.client, earlier.topology, []));
  if (neverHadTransactions === true) return earlier;
  const leaders = leadersOf(transfer, earlier.topology);
  // Its offsets may reach their group later than its markers reached the records.
  const committing = await readApart(transfer, ({ transactions }) => transactions.list({ states: ["PrepareCommit"] }));
  if (!(committing instanceof Error) && committing.length > 0) return undefined;
  const cut = await takeCut(transfer, manifest);
  if (!isComplete(cut) || !(await hasOnlyOpenTransactions(transfer, partitionsOf(earlier)))) return undefined;
  const topology = await readTopology(transfer);
  return topology.silent.length === 0 && leadersOf(transfer, topology) === leaders ? cut : undefined;
}

function partitionsOf({ topics }: Cut): Unstable[] {
  return topics.flatMap(({ bounds }) => bounds);
}

async function moveIntoPause(transfer: Transfer, earlier: Cut): Promise<Cut | Doubt> {
  const { client } = transfer.admin;
  const { silent } = earlier.topology;
  if (silent.length > 0) return { doubt: `broker ${someOf(silent)} does not respond` };
  const leaders = leadersOf(transfer, earlier.topology);
  const groups = await listGroupsToReread(transfer);
  const paused = await whilePaused(client, () => reread(transfer, earlier, groups));
  if ("doubt" in paused) return paused;
  const { cut, replies } = paused;

  // A new partition is missing from the cut, and a replaced leader may have reported an old offset.
  const topology = await readTopology(transfer);
  if (topology.silent.length > 0 || leadersOf(transfer, topology) !== leaders) return CHANGED;
  if (!(await coversAllIds(client, topology, replies)))
    return { doubt: `a partition of ${TRANSACTION_STATE_TOPIC} has no coordinator` };
  const open = new Set(replies.flatMap(({ openProducers }) => openProducers));
  const behind = await findBehindOpen(transfer, partitionsOf(cut), open);
  if (behind.length === 0) return cut;
  const names = behind.map(({ topic, partition }) => `${topic}-${partition}`);
  return { doubt: `committed records follow a long transaction in ${someOf(names)}` };
}

async function whilePaused(
  client: KafkaClient,
  read: () => Promise<Cut>,
): Promise<{ cut: Cut; replies: PauseReply[] } | Doubt> {
  const { brokerIds } = client;
  const { clock, random } = client.host;
  const id = 1 + random.below(PAUSE_ID_MAX);
  const askAll = (action: Parameters<typeof sendPause>[2]): Promise<PauseReply[]> =>
    Promise.all(brokerIds.map((broker) => sendPause(client, broker, action)));
  const sinceMs = clock.monotonicMs();
  // Ending a pause that has not begun delays nobody, and shows whether every broker would take part.
  const probes = await askAll({ endPause: id });
  const reserveMs = Math.ceil(ROUND_TRIPS_AFTER_DRAINING * (clock.monotonicMs() - sinceMs));
  const unable = refusalOf(probes.filter(({ outcome }) => outcome === "unsupported" || outcome === "denied"));
  if (unable !== undefined) return { ...unable, isLasting: true };

  const beginAndRead = async () => {
    const replies = await askAll({ beginPause: id, reserveMs });
    return refusalOf(replies) ?? { cut: await read(), replies };
  };
  const result = await orFailure(beginAndRead());
  const ended = await askAll({ endPause: id });
  if (result instanceof Error) throw result;
  return "doubt" in result ? result : (refusalOf(ended) ?? result);
}

function refusalOf(replies: readonly PauseReply[]): Doubt | undefined {
  for (const { broker, outcome } of replies)
    if (outcome !== "quiet")
      return { doubt: `broker ${broker} ${REFUSALS[outcome]}`, cannotPause: outcome === "unsupported" };
  return undefined;
}

/**
 * Other producers and consumers go on, so the groups come before the ends. The two kinds of end are pipelined on one
 * connection. If the high watermark were read later, a record between the two would only make the cut fail.
 */
async function reread(transfer: Transfer, earlier: Cut, expected: GroupsToReread): Promise<Cut> {
  const partitions = partitionsOf(earlier);
  const latest = async (readCommitted: boolean): Promise<number[]> => {
    const options = { readCommitted, retryTimeoutMs: 0, hasFreshLeaders: true };
    const found = await transfer.admin.cluster.offsets(partitions, "latest", options);
    return found.map(({ topic, partition, code, offset }) => {
      if (code !== ErrorCode.NONE) throw brokerError(`failed to find the end of ${topic}-${partition}`, code);
      return offset;
    });
  };
  const groups = await rereadOffsets(transfer, earlier.groups, expected);
  const [uncommitted, committed] = await Promise.all([latest(false), latest(true)]);
  const [highWatermarks, ends] = [uncommitted.values(), committed.values()];
  const topics = earlier.topics.map((topic) => ({
    ...topic,
    bounds: topic.bounds.map((one) => ({
      ...one,
      highWatermark: must(highWatermarks.next().value, "the high watermark"),
      end: must(ends.next().value, "the last stable offset"),
      leaderEpoch: transfer.admin.client.partition(one)?.leaderEpoch,
    })),
  }));
  return { ...earlier, groups, topics };
}

/** The selected and internal topics with their newest known leader epochs, as text to compare. */
function leadersOf({ admin: { client }, options }: Transfer, { topics }: Topology): string {
  const relevant = [...topics.values()].filter(
    ({ name, internal }) => internal || options.topics?.includes(name) !== false,
  );
  const lines = relevant.map(({ name: topic, id, partitions }) => {
    const epochs = partitions.map((_, partition) => client.partition({ topic, partition })?.leaderEpoch);
    return `${topic} ${id} ${epochs.join()}`;
  });
  return lines.toSorted().join("\n");
}

async function coversAllIds(client: KafkaClient, topology: Topology, replies: readonly PauseReply[]): Promise<boolean> {
  const topic = TRANSACTION_STATE_TOPIC;
  const isPaused = (partition: number): boolean => {
    const leader = client.partition({ topic, partition })?.leader;
    return replies.some(({ broker, partitions }) => broker === leader && partitions.includes(partition));
  };
  const listed = topology.topics.get(topic);
  if (listed !== undefined) return listed.partitions.every(({ index }) => isPaused(index));
  // Either the cluster has never had a transaction, or the user may not see the topic. Metadata would create it.
  const topics = [{ name: topic, partitions: [{ partitionIndex: 0, timestamp: SPECIAL_TIMESTAMPS.latest }] }];
  const { response } = await client.send("any", listOffsets, () => ({ replicaId: -1, isolationLevel: 0, topics }));
  const code = response.topics[0]?.partitions[0]?.errorCode;
  if (code === ErrorCode.TOPIC_AUTHORIZATION_FAILED) throw brokerError(`failed to describe ${topic}`, code);
  return code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
}
