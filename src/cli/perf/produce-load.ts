import { nextTurn } from "../../host/wait.ts";
import {
  brokerError,
  isCoordinatorMoving,
  isLeaderMoving,
  retryCause,
  type KafkaClient,
} from "../../kafka/client/kafka-client.ts";
import { TransactionalProducer } from "../../kafka/client/producer/transactional-producer.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { initProducerId } from "../../kafka/protocol/messages/init-producer-id.ts";
import type { Host } from "../../host/host.ts";
import type { LoadProducer, LoadSettings, ProducerIdentity } from "./load-producer.ts";

export interface Load {
  readonly records: number;
  /** Records per second; Infinity for no limit. */
  readonly rate: number;
  /** Each record's value is one of these, picked at random. Must not be empty. */
  readonly payloads: readonly Buffer[];
}

export interface Transactions {
  /** A transaction is committed with the first record that is sent when it has this age. */
  readonly durationMs: number;
  begin(): Promise<ProducerIdentity>;
  commit(): Promise<void>;
}

/** How many batches are filled before responses get their turn. */
const BURST_BATCHES = 32;
const WAIT_MS_MAX = 1000;

/** Hands the records to the producer as they become due, and resolves when all are acknowledged. */
export async function produceLoad(
  { clock, timers, random }: Host,
  producer: LoadProducer,
  { records, rate, payloads }: Load,
  transactions: Transactions | undefined,
): Promise<void> {
  const startMs = clock.monotonicMs();
  const pick = (): Buffer => payloads[payloads.length === 1 ? 0 : random.below(payloads.length)] as Buffer;
  let value = pick();
  let commitAtMs: number | undefined;
  for (let sent = 0; sent < records;) {
    if (transactions !== undefined && commitAtMs === undefined) {
      producer.identify(await transactions.begin());
      commitAtMs = clock.monotonicMs() + transactions.durationMs;
    }
    const sentBefore = sent;
    const nowMs = clock.monotonicMs();
    const sentMs = Math.floor(nowMs);
    const due = rate === Infinity ? records : Math.min(records, 1 + Math.floor(((nowMs - startMs) * rate) / 1000));
    for (let opened = 0; sent < due; sent++, value = pick()) {
      if (producer.append(value, sentMs)) continue;
      if (!producer.hasRoom || opened++ === BURST_BATCHES) break;
      producer.openBatch(value, sentMs);
    }
    producer.send();
    if (sent === records) break;
    if (commitAtMs !== undefined && nowMs >= commitAtMs && sent > sentBefore) {
      await producer.flush();
      await transactions?.commit();
      commitAtMs = undefined;
    } else if (sent === due)
      await producer.progress(Math.min(WAIT_MS_MAX, Math.max(1, startMs + (1000 * sent) / rate - nowMs)));
    else if (!producer.hasRoom) await producer.progress(WAIT_MS_MAX);
    else await nextTurn(timers);
  }
  await producer.flush();
  await transactions?.commit();
}

/** Each transaction includes all of the topic's partitions, since the producer takes them in turn. */
export async function initTransactions(
  client: KafkaClient,
  settings: LoadSettings,
  { durationMs, timeoutMs }: { readonly durationMs: number; readonly timeoutMs: number },
): Promise<Transactions | undefined> {
  const { topic, transactionalId } = settings;
  if (transactionalId === null) return undefined;
  // It sends no records, so only the options of transactions matter.
  const control = new TransactionalProducer(client, {
    ...settings,
    transactionalId,
    transactionTimeoutMs: timeoutMs,
    recordBytesMax: 0,
    metadataTimeoutMs: 0,
    metadataMaxAgeMs: 0,
  });
  await control.init();
  const partitions = client.partitionsOf(topic).map((partition) => ({ topic, partition }));
  return {
    durationMs,
    begin: () => control.begin().then(() => control.addPartitions(partitions)),
    commit: () => control.commit(),
  };
}

/** Loads the topic's metadata into the client. A broker that creates topics on demand creates this one. */
export async function awaitTopic(client: KafkaClient, topic: string, retryTimeoutMs: number): Promise<void> {
  const code = await client.retry(
    { again: (last: number) => retryCause(`cannot write to topic ${topic}`, [last], isLeaderMoving), retryTimeoutMs },
    async () => {
      const { topics } = await client.metadata([topic], { create: true });
      const reported = topics[0]?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
      return reported || (client.partitionsOf(topic).length === 0 ? ErrorCode.LEADER_NOT_AVAILABLE : ErrorCode.NONE);
    },
  );
  if (code !== ErrorCode.NONE) throw brokerError(`cannot write to topic ${topic}`, code);
}

export async function newProducerIdentity(client: KafkaClient): Promise<ProducerIdentity> {
  const { response } = await client.retry(
    { again: (reply) => retryCause("failed to get a producer ID", [reply.response.errorCode], isCoordinatorMoving) },
    () => client.send("any", initProducerId, () => ({ transactionalId: null, transactionTimeoutMs: 0 })),
  );
  if (response.errorCode !== ErrorCode.NONE) throw brokerError("failed to get a producer ID", response.errorCode);
  return response;
}
