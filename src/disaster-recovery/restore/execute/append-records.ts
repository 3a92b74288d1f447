import { partitionName } from "../../../admin/partitions.ts";
import { groupByLeader, type LeaderGroup } from "../../../kafka/client/by-leader.ts";
import { perTopic } from "../../../kafka/client/group-offsets.ts";
import { brokerError, isLeaderMoving, type KafkaClient } from "../../../kafka/client/kafka-client.ts";
import { produceVersions, readProduce, type ProduceResult } from "../../../kafka/client/producer/produce-request.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { produce } from "../../../kafka/protocol/messages/produce.ts";
import { batchRecordCount } from "../../../kafka/records/batch.ts";
import { assert } from "../../../lib/assert.ts";
import { sumOf } from "../../../lib/collections/lists.ts";
import { OperationalError, toError } from "../../../lib/error.ts";
import type { Contents } from "../../backup/check.ts";
import { locate } from "../../backup/cluster-reads.ts";
import { bytesIn } from "../../backup/format/snapshots.ts";
import { Meter, type Transfer } from "../../backup/transfer.ts";
import type { TargetPartition } from "../select/target-partition.ts";
import { batchesOf, filesFrom } from "./rebatcher.ts";

/**
 * Appends records to open partitions exactly once, with no state but the partitions themselves. Every run derives the same
 * producer ID and sequence numbers. So a broker appends a batch only in its place, even if it comes from a run that was killed.
 */

export interface Append extends TargetPartition {
  /** The sequence number that the partition is known to have reached. */
  position: number;
  /** A record's offset minus its sequence number. */
  shift: number | "any";
  /** After one, only the broker knows the partition's end. */
  failure?: Failure | undefined;
}

interface Failure {
  readonly error: Error;
  readonly isRetriable: boolean;
}

/** Finds out how far the partitions have come, and sets their positions. Returns those that may get further records. */
type Locator<T> = (appends: readonly T[], channel: string) => Promise<readonly T[]>;

interface PlacedBatch extends Pick<Append, "topic" | "partition" | "position"> {
  readonly append: Append;
  readonly batch: Buffer;
}

/** Brokers recognize a duplicate among a producer's last five batches. */
const IN_FLIGHT_MAX = 5;
/** How long the leader waits for its followers. */
const BROKER_TIMEOUT_MS = 30_000;
const RETRY_MS = 100;
/** Each partition of a request has a file open. */
const PARTITIONS_PER_REQUEST = 100;
/** The partition's end is not where the batch belongs. */
const MISPLACED: ReadonlySet<number> = new Set([
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.DUPLICATE_SEQUENCE_NUMBER,
  ErrorCode.UNKNOWN_PRODUCER_ID,
]);

export async function appendRecords<T extends Append>(
  transfer: Transfer,
  appends: readonly T[],
  locator: Locator<T>,
): Promise<Pick<Contents, "records" | "bytes">> {
  const { admin, host, options, requestBytes } = transfer;
  const lacking = (): number => sumOf(appends, ({ records, position }) => records - position);
  const total = lacking();
  const meter = new Meter("copying", appends.length, total, options.onProgress);
  // A large partition gets a lane of its own, and small ones share their requests.
  const bytesOf = (append: T): number =>
    Math.max(bytesIn(filesFrom(append, append.position).files), requestBytes / PARTITIONS_PER_REQUEST);
  let progressMs = host.clock.monotonicMs();
  for (let left = appends; left.length > 0; left = left.filter(({ failure }) => failure !== undefined)) {
    const before = lacking();
    await locate(transfer, left);
    const groups = groupByLeader(admin.client, left, { bytesOf, bytesMax: requestBytes });
    await transfer.inLanes(groups, async ({ leader, items }, channel) => {
      for (const append of items) append.failure = undefined;
      await sendGroup(transfer, { leader, items: [...(await locator(items, channel))] }, channel, meter);
    });
    const failure = left.find((append) => append.failure !== undefined)?.failure?.error;
    if (failure === undefined) break;
    if (lacking() < before) progressMs = host.clock.monotonicMs();
    if (host.clock.monotonicMs() - progressMs >= options.timeoutMs) throw failure;
    admin.client.reportWait(failure, progressMs, options.timeoutMs);
    await admin.client.pause(RETRY_MS);
  }
  return { records: total - lacking(), bytes: meter.bytes };
}

/** Stops each partition at its first failure. Throws if no retry can get past one. */
async function sendGroup(
  transfer: Transfer,
  { leader, items }: LeaderGroup<Append>,
  channel: string,
  meter: Meter,
): Promise<void> {
  const { client } = transfer.admin;
  const readers = items.map((append) => {
    assert(append.position <= append.records, "a partition has only selected records");
    return { append, next: append.position, batches: batchesOf(transfer, append, append.position) };
  });
  const inFlight: Promise<void>[] = [];
  try {
    for (let isFirst = true; ; isFirst = false) {
      // A request may have only one batch for each partition.
      const placed: PlacedBatch[] = [];
      for (const reader of readers.filter(({ append }) => append.failure === undefined)) {
        const { append, next: position, batches } = reader;
        const { value: batch } = await batches.next();
        if (batch === undefined) continue;
        client.host.buffers.retain(batch);
        placed.push({ topic: append.topic, partition: append.partition, position, append, batch });
        reader.next += batchRecordCount(batch, 0);
      }
      if (placed.length === 0) break;
      await transfer.pace(sumOf(placed, ({ batch }) => batch.length));
      inFlight.push(send(client, { leader, items: placed }, channel, meter));
      // A broker accepts any sequence number from a producer that it does not know, so the first batch goes alone.
      if (isFirst || inFlight.length === IN_FLIGHT_MAX) await inFlight.shift();
    }
  } finally {
    await Promise.all([...inFlight, ...readers.map(({ batches }) => batches.return(undefined))]);
  }
  for (const { failure } of items) if (failure?.isRetriable === false) throw failure.error;
}

async function send(
  client: KafkaClient,
  { leader, items }: LeaderGroup<PlacedBatch>,
  channel: string,
  meter: Meter,
): Promise<void> {
  const topics = perTopic(items, ({ partition, batch }) => ({ index: partition, records: [batch] }));
  const topicData = topics.map(({ name, partitions }) => ({ name, partitionData: partitions }));
  const request = { transactionalId: null, acks: -1, timeoutMs: BROKER_TIMEOUT_MS, topicData };
  const failureOf = await client
    .send(leader, produce, () => request, { channel, versions: produceVersions() })
    .then(
      ({ response }) =>
        (sent: PlacedBatch): Failure | undefined => {
          const responses = response.responses.filter(({ name }) => name === sent.topic);
          return failureIn(sent, readProduce({ ...response, responses })(sent.partition));
        },
      (error: unknown) => (): Failure => ({ error: toError(error), isRetriable: client.isRetriable(error) }),
    );
  for (const sent of items) {
    const { append, batch } = sent;
    // After a failure the connection may still hold the buffer.
    if ((append.failure ??= failureOf(sent)) !== undefined) continue;
    append.position = sent.position + batchRecordCount(batch, 0);
    meter.advance(batchRecordCount(batch, 0), batch.length, Number(append.position === append.records));
    client.host.buffers.release(batch);
  }
}

function failureIn(sent: PlacedBatch, { code, offset, message }: ProduceResult): Failure | undefined {
  const { position, append } = sent;
  const isInPlace = append.shift === "any" || offset === position + append.shift;
  if (code === ErrorCode.NONE && isInPlace) return undefined;
  const what = `failed to write record ${position} of ${partitionName(sent)}`;
  if (code === ErrorCode.NONE)
    return { error: new OperationalError("ERR_RESTORE", `${what}: it got offset ${offset}`), isRetriable: true };
  return { error: brokerError(what, code, message), isRetriable: isLeaderMoving(code) || MISPLACED.has(code) };
}
