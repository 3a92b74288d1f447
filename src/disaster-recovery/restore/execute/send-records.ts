import { partitionName } from "../../../admin/partitions.ts";
import { readRecordFile } from "../../backup/format/record-files.ts";
import type { Transfer } from "../../backup/transfer.ts";
import type { LeaderGroup } from "../../../kafka/client/by-leader.ts";
import { perTopic } from "../../../kafka/client/group-offsets.ts";
import { brokerError, isLeaderMoving, type KafkaClient } from "../../../kafka/client/kafka-client.ts";
import { produceVersions, readProduce, type ProduceResult } from "../../../kafka/client/producer/produce-request.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { produce } from "../../../kafka/protocol/messages/produce.ts";
import { batchRecordCount } from "../../../kafka/records/batch.ts";
import { OperationalError, toError } from "../../../lib/error.ts";
import type { TargetPartition } from "../select/target-partition.ts";
import { Rebatcher } from "./rebatcher.ts";

/** Brokers recognize a duplicate among a producer's last five batches. */
const IN_FLIGHT_MAX = 5;
/** How long the leader waits for its followers. */
const BROKER_TIMEOUT_MS = 30_000;
/** The partition's end is not where the batch belongs. */
const MISPLACED = new Set<number>([
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.DUPLICATE_SEQUENCE_NUMBER,
  ErrorCode.UNKNOWN_PRODUCER_ID,
]);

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
    const leader = client.partition(target)?.leader ?? -1;
    const items = [{ ...target, batch, position: offset }];
    const sending = produceBatches(client, { leader, items }, channel).then(([failed]) => {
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

export async function* batchesOf(transfer: Transfer, target: TargetPartition, from: number): AsyncGenerator<Buffer> {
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

interface PlacedBatch extends Pick<TargetPartition, "topic" | "partition" | "shift"> {
  readonly batch: Buffer;
  /** Of its first record. */
  readonly position: number;
}

/** Sends one request. The results are in the order of the batches. */
export async function produceBatches(
  client: KafkaClient,
  { leader, items }: LeaderGroup<PlacedBatch>,
  channel: string,
): Promise<(Failure | undefined)[]> {
  const topics = perTopic(items, ({ partition, batch }) => ({ index: partition, records: [batch] }));
  const topicData = topics.map(({ name, partitions }) => ({ name, partitionData: partitions }));
  const request = { transactionalId: null, acks: -1, timeoutMs: BROKER_TIMEOUT_MS, topicData };
  try {
    const { response } = await client.send(leader, produce, () => request, { channel, versions: produceVersions() });
    const byTopic = new Map(
      response.responses.map((one) => [one.name, readProduce({ ...response, responses: [one] })]),
    );
    const omitted = readProduce({ ...response, responses: [] });
    return items.map((item) => failureOf(item, (byTopic.get(item.topic) ?? omitted)(item.partition)));
  } catch (error) {
    return items.map(() => ({ error: toError(error), retriable: client.isRetriable(error) }));
  }
}

function failureOf(sent: PlacedBatch, { code, offset, message }: ProduceResult): Failure | undefined {
  const { position, shift } = sent;
  const isInPlace = shift === "any" || offset === position + shift;
  if (code === ErrorCode.NONE && isInPlace) return undefined;
  const what = `failed to write record ${position} of ${partitionName(sent)}`;
  if (code === ErrorCode.NONE)
    return { error: new OperationalError("ERR_RESTORE", `${what}: it got offset ${offset}`), retriable: true };
  return { error: brokerError(what, code, message), retriable: isLeaderMoving(code) || MISPLACED.has(code) };
}
