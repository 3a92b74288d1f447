import { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { Producer, type ProducerOptions } from "../../kafka/client/producer/producer.ts";
import type { ClientSecurity } from "../../kafka/client/connection/security.ts";
import { TransactionalProducer } from "../../kafka/client/producer/transactional-producer.ts";
import { Codec } from "../../kafka/records/batch.ts";
import type { Address } from "../../lib/network/address.ts";
import { errorCode, toError } from "../../lib/error.ts";
import { waitForCluster, errorReporter } from "../connection/bootstrap.ts";
import { waitReporter } from "../connection/wait-reporter.ts";
import { inputRecords, type InputRules } from "./input-records.ts";
import { endTransaction } from "./produce-transaction.ts";
import type { LineRecord, NumberedRecord } from "./record-line.ts";
import { SendTally } from "./send-tally.ts";
import { unlessAborted, untilAborted, type ToolIo } from "../io/tool-io.ts";

export interface ProduceRequest extends InputRules {
  readonly bootstrap: readonly Address[];
  readonly security?: ClientSecurity | undefined;
  readonly clientId: string;
  readonly topic: string;
  /** Wait for each record's acknowledgement before sending the next, and stop at the first failure. */
  readonly sync: boolean;
  /** `metadataTimeoutMs` also limits the wait for the first broker to respond. */
  readonly producer: Omit<ProducerOptions, "onRetriableError">;
  /** Send all records in one transaction. The outcome is `input` only if it was committed. */
  readonly transaction?: { readonly transactionalId: string; readonly transactionTimeoutMs: number } | undefined;
}

export interface ProduceOutcome {
  readonly ended: "input" | "interrupt" | "failure";
  /** Records that were not acknowledged. */
  readonly failed: number;
  /** Why they were not. */
  readonly errorCodes?: readonly string[];
  /** With acks=0, a connection failed before it was known that its records had arrived. */
  readonly isUnconfirmed?: boolean;
}

/** The values of --compression. */
export const CODECS: ReadonlyMap<string, number> = new Map(Object.entries(Codec));

const PROMPT = Buffer.from(">");

/**
 * Sends each input line as a record. Outside a transaction, all lines read are sent however it stops. Errors are
 * printed to `err`. Rejects with ERR_UNREACHABLE if no broker responds, and also if the transaction cannot begin.
 */
export async function produce(request: ProduceRequest, io: ToolIo): Promise<ProduceOutcome> {
  const { bootstrap, clientId, producer: options, transaction } = request;
  const { host, interrupt, err } = io;
  const client = new KafkaClient({
    host,
    bootstrap,
    security: request.security,
    clientId,
    requestTimeoutMs: options.requestTimeoutMs,
    retryTimeoutMs: options.giveUpAfterMs,
    onWait: waitReporter(host, err),
    keepsBroker: true,
    random: host.random,
  });
  try {
    const reached = await unlessAborted(
      waitForCluster(client, bootstrap, options.metadataTimeoutMs, err).then(() => true),
      interrupt,
    );
    if (reached === undefined) return { ended: "interrupt", failed: 0 };
    const settings = { ...options, onRetriableError: errorReporter(host, err) };
    const tally = new SendTally(request.topic, io);
    if (transaction === undefined) {
      // A pipe that has worked, as from `tail -F`, must outlast an outage.
      let hasInputEnded = io.isInputComplete === true;
      const mayGiveUp = (): boolean => tally.acknowledged === 0 || hasInputEnded || interrupt.aborted;
      const producer = new Producer(client, { ...settings, mayGiveUp });
      const input = request.sync ? readAhead(io.input, () => (hasInputEnded = true)) : io.input;
      const ended = await sendLines(producer, request, tally, { ...io, input });
      hasInputEnded = true;
      await producer.close();
      tally.summarize();
      return {
        ended: interrupt.aborted ? "interrupt" : ended,
        failed: tally.failed,
        errorCodes: tally.errorCodes,
        isUnconfirmed: producer.isUnconfirmed,
      };
    }
    const producer = new TransactionalProducer(client, { ...settings, ...transaction });
    const begun = await unlessAborted(
      producer
        .init()
        .then(() => producer.begin())
        .then(() => true),
      interrupt,
    );
    if (begun === undefined) return { ended: "interrupt", failed: 0 };
    const ended = await sendLines(producer, request, tally, io).catch(async (error: unknown) => {
      await endTransaction(producer, false, io);
      throw error;
    });
    const committed = await endTransaction(producer, ended === "input", io);
    return {
      ended: committed ? "input" : interrupt.aborted ? "interrupt" : "failure",
      failed: tally.failed,
      errorCodes: tally.errorCodes,
    };
  } finally {
    await client.close();
  }
}

/** Resolves when it stops reading. The tally goes on counting until all records have completed. */
async function sendLines(
  producer: Pick<Producer, "send" | "bufferFull" | "drained"> & { readonly hasGivenUp?: boolean },
  request: ProduceRequest,
  tally: SendTally,
  io: ToolIo,
): Promise<"input" | "failure"> {
  const { topic, sync, transaction } = request;
  const { interrupt, err } = io;
  const doomed = new AbortController();
  const givenUp = new AbortController();
  const stop = AbortSignal.any([interrupt, doomed.signal, givenUp.signal]);
  const fail = (record: LineRecord, line: number, thrown: unknown): void => {
    // In a transaction, all later records fail because of the first.
    if (doomed.signal.aborted || errorCode(thrown) === "ERR_TRANSACTION_ABORTED") return;
    tally.fail(record, line, toError(thrown));
    if (transaction !== undefined) doomed.abort();
    if (givenUp.signal.aborted) return;
    const lacksPartition = record.partition !== undefined && errorCode(thrown) === "UNKNOWN_TOPIC_OR_PARTITION";
    if (lacksPartition)
      err(
        `${topic} has no partition ${record.partition}: add it, choose another --partition, or use --json --repartition`,
      );
    if (lacksPartition || producer.hasGivenUp === true) givenUp.abort();
  };
  const acknowledge = (): true => {
    tally.acknowledged++;
    return true;
  };
  const prompt = async (): Promise<void> => {
    if (io.interactive) await io.output.write(PROMPT);
  };
  const send = ({ record, number }: NumberedRecord): Promise<true | void> => {
    const { key, value, headers, partition, timestamp } = record;
    tally.sent++;
    return producer
      .send({ topic, partition, key, value, headers, timestamp })
      .then(acknowledge, (error: unknown) => fail(record, number, error));
  };
  await prompt();
  try {
    reading: for await (const records of inputRecords(untilAborted(io.input, stop), request, stop, err))
      for (const record of records) {
        const sent = send(record);
        if (sync && (await sent) !== true) return "failure";
        if (producer.bufferFull) await producer.drained();
        await prompt();
        if (stop.aborted) break reading;
      }
  } catch (error) {
    if (errorCode(error) !== "ERR_LINE" && errorCode(error) !== "ERR_SCHEMA") throw error;
    err(toError(error).message);
    return "failure";
  }
  if (givenUp.signal.aborted) err("gave up: the rest of the input was not sent");
  return "input";
}

/** Reads one chunk ahead, to notice the input's end while the caller waits for an acknowledgement. */
async function* readAhead(input: AsyncIterable<Buffer>, onEnd: () => void): AsyncGenerator<Buffer> {
  const chunks = input[Symbol.asyncIterator]();
  for (let current = await chunks.next(); current.done !== true;) {
    const next = chunks.next();
    next.then(({ done }) => (done === true ? onEnd() : undefined), onEnd);
    yield current.value;
    current = await next;
  }
}
