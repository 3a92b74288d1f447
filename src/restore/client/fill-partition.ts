import type { Contents } from "../../backup/check.ts";
import { locate, readBounds, readLastWriter, type Bounds } from "../../backup/cluster-reads.ts";
import { readRecordFile } from "../../backup/format/record-files.ts";
import { Meter, type Transfer } from "../../backup/transfer.ts";
import { brokerError, isLeaderMoving, type KafkaClient } from "../../kafka/client/kafka-client.ts";
import { buildProduce, produceVersions, readProduce } from "../../kafka/client/producer/produce-request.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { produce } from "../../kafka/protocol/messages/produce.ts";
import { batchRecordCount } from "../../kafka/records/batch.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError, toError } from "../../lib/error.ts";
import type { StepOf } from "../plan/steps.ts";
import type { TargetPartition } from "../select/target-partition.ts";
import { Rebatcher } from "./rebatcher.ts";

/**
 * Writes a partition's records exactly once, with no state but the partition itself. Every run derives the same
 * producer ID, and gives each record its target offset as sequence number. So the broker appends a batch only at the
 * right place, even if it comes from a run that was killed, and the partition's end says where to go on.
 */

/** Brokers recognize a duplicate among a producer's last five batches. */
const IN_FLIGHT_MAX = 5;
export const RETRY_MS = 100;
/** How long the leader waits for its followers. */
const BROKER_TIMEOUT_MS = 30_000;
/** The partition's end is not where the batch belongs. */
const MISPLACED = new Set<number>([
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.DUPLICATE_SEQUENCE_NUMBER,
  ErrorCode.UNKNOWN_PRODUCER_ID,
]);

/** For a partition that has grown. If its last batch is this restore's and in its place, so are all before it. */
async function requireSoleWriter(
  { admin }: Transfer,
  target: TargetPartition,
  bounds: Bounds,
  channel: string,
): Promise<void> {
  const writer = await readLastWriter(admin, target, bounds, channel);
  if (writer === target.producerId || writer === "unknown") return;
  throw new OperationalError(
    "ERR_RESTORE",
    `another producer wrote to ${target.topic}-${target.partition} during the restore. To keep its records, restore the ` +
      "topic under another name with --as. Otherwise stop the producer, delete the topic and restore again",
  );
}

export async function fillPartitions(
  transfer: Transfer,
  steps: readonly StepOf<"fill">[],
): Promise<Pick<Contents, "records" | "bytes">> {
  const targets = steps.map(({ target, from }) => ({ ...target, from }));
  const located = await locate(transfer, targets);
  // A producer that was waiting for the topic writes as soon as it exists.
  const grown = located.filter(({ target, bounds }) => bounds.end > target.from);
  await transfer.inLanes(grown, ({ target, bounds }, channel) => requireSoleWriter(transfer, target, bounds, channel));
  const work = located
    .map(({ target, bounds }) => ({ target, from: Math.max(bounds.end, target.from) }))
    .filter(({ target, from }) => from < target.records);
  const records = work.reduce((sum, { target, from }) => sum + target.records - from, 0);
  const meter = new Meter("copying", work.length, records, transfer.options.onProgress);
  await transfer.inLanes(work, async ({ target, from }, channel) => {
    await fillPartition(transfer, target, { from, channel, meter });
    meter.advance(0, 0, 1);
  });
  return { records, bytes: meter.bytes };
}

async function fillPartition(
  transfer: Transfer,
  target: TargetPartition,
  { from, channel, meter }: { readonly from: number; readonly channel: string; readonly meter: Meter },
): Promise<void> {
  const { admin, options } = transfer;
  const { client } = admin;
  const { clock } = client.host;
  const name = `${target.topic}-${target.partition}`;
  let position = from;
  let progressMs = clock.monotonicMs();
  const reached = (offset: number, bytes: number): void => {
    if (offset > position) progressMs = clock.monotonicMs();
    meter.advance(offset - position, bytes);
    position = offset;
  };
  while (position < target.records) {
    const failure = await sendRecords(transfer, target, position, channel, reached);
    if (failure === undefined) return;
    await client.pause(RETRY_MS);
    const bounds = must((await readBounds(admin, [target], { readCommitted: false }))[0], "the partition's offsets");
    if (bounds.code !== ErrorCode.NONE) throw brokerError(`failed to find the end of ${name}`, bounds.code);
    if (bounds.end > from) await requireSoleWriter(transfer, target, bounds, channel);
    // A new leader can report an end below records that it has. Those before `from` may have another numbering.
    reached(Math.max(from, bounds.end), 0);
    if (clock.monotonicMs() - progressMs >= options.timeoutMs) throw failure;
    client.reportWait(failure, progressMs, options.timeoutMs);
  }
}

/** Sends the records from `from` on. Returns the first failure that a retry may get past, and throws any other. */
export async function sendRecords(
  transfer: Transfer,
  target: TargetPartition,
  from: number,
  channel: string,
  reached: (offset: number, bytes: number) => void,
): Promise<Error | undefined> {
  const { client } = transfer.admin;
  const inFlight: Promise<Failure | undefined>[] = [];
  let failure: Failure | undefined;
  let next = from;
  for await (const batch of batchesOf(transfer, target, from)) {
    await transfer.pace(batch.length);
    const offset = next;
    const end = (next += batchRecordCount(batch, 0));
    client.host.buffers.retain(batch);
    const sending = produceAt(client, target, batch, offset, channel).then((failed) => {
      // After a failure the connection may still hold the buffer.
      if (failed !== undefined) return failed;
      client.host.buffers.release(batch);
      reached(end, batch.length);
      return undefined;
    });
    inFlight.push(sending);
    // A broker accepts any sequence number from a producer that it does not know, so the first batch goes alone.
    if (offset === from || inFlight.length === IN_FLIGHT_MAX) failure = await inFlight.shift();
    if (failure !== undefined) break;
  }
  for (const failed of await Promise.all(inFlight)) failure ??= failed;
  if (failure?.retriable === false) throw failure.error;
  return failure?.error;
}

async function* batchesOf(transfer: Transfer, target: TargetPartition, from: number): AsyncGenerator<Buffer> {
  const { producerId, directory, files, records: to } = target;
  let position = target.firstSequence;
  const remaining = files.toReversed();
  while (position + (remaining.at(-1)?.records ?? Infinity) <= from) position += remaining.pop()?.records ?? 0;
  const mergedBytesMax = Math.min(target.mergedBytesMax, transfer.requestBytes);
  const rebatcher = new Rebatcher({ producerId, position, from, to, mergedBytesMax });
  for (let file = remaining.pop(); file !== undefined && !rebatcher.done; file = remaining.pop()) {
    for await (const chunk of readRecordFile(transfer.admin.client.host, directory, file)) {
      yield* rebatcher.push(chunk);
      if (rebatcher.done) break;
    }
  }
  yield* rebatcher.flush();
}

interface Failure {
  readonly error: Error;
  readonly retriable: boolean;
}

async function produceAt(
  client: KafkaClient,
  target: TargetPartition,
  batch: Buffer,
  position: number,
  channel: string,
): Promise<Failure | undefined> {
  const { topic, partition, shift } = target;
  const what = `failed to write record ${position} of ${topic}-${partition}`;
  const request = buildProduce(topic, [[partition, batch]], { acks: -1, timeoutMs: BROKER_TIMEOUT_MS });
  try {
    const leader = client.partition(target)?.leader ?? -1;
    const { response } = await client.send(leader, produce, () => request, { channel, versions: produceVersions() });
    const { code, offset: baseOffset, message } = readProduce(response)(partition);
    const isInPlace = shift === "any" || baseOffset === position + shift;
    if (code === ErrorCode.NONE && isInPlace) return undefined;
    if (code === ErrorCode.NONE)
      return { error: new OperationalError("ERR_RESTORE", `${what}: it got offset ${baseOffset}`), retriable: true };
    return { error: brokerError(what, code, message), retriable: isLeaderMoving(code) || MISPLACED.has(code) };
  } catch (error) {
    return { error: toError(error), retriable: client.isRetriable(error) };
  }
}
