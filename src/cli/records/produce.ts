import { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { Producer, type ProducerOptions, type RecordToSend } from "../../kafka/client/producer/producer.ts";
import type { ClientSecurity } from "../../kafka/client/connection/security.ts";
import { TransactionalProducer } from "../../kafka/client/producer/transactional-producer.ts";
import { Codec } from "../../kafka/records/batch.ts";
import type { Address } from "../../lib/network/address.ts";
import { errorCode, toError } from "../../lib/error.ts";
import { textLayout } from "../../lib/text/text-file.ts";
import { waitForCluster, errorReporter } from "../connection/bootstrap.ts";
import { waitReporter } from "../connection/wait-reporter.ts";
import { asUtf8, splitLines } from "../io/lines.ts";
import { endTransaction } from "./produce-transaction.ts";
import { parseLine, type LineRecord, type LineRules } from "./record-line.ts";
import { SendTally } from "./send-tally.ts";
import { unlessAborted, untilAborted, type ToolIo } from "../io/tool-io.ts";

export interface ProduceRequest {
  readonly bootstrap: readonly Address[];
  readonly security?: ClientSecurity | undefined;
  readonly clientId: string;
  readonly topic: string;
  readonly rules: LineRules;
  /** Replaces `parseLine`. */
  readonly parse?: (line: Buffer, number: number) => LineRecord;
  /** Converts each line's record, or throws ERR_LINE. */
  readonly encode?: ((record: LineRecord, number: number) => Promise<LineRecord>) | undefined;
  /** The input is text in any Unicode encoding, and blank lines are skipped. */
  readonly isText?: boolean;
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
  { topic, rules, parse, encode, isText = false, sync, transaction }: ProduceRequest,
  tally: SendTally,
  io: ToolIo,
): Promise<"input" | "failure"> {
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
  const prompt = async (): Promise<void> => {
    if (io.interactive) await io.output.write(PROMPT);
  };
  let lineCount = 0;
  await prompt();
  const input = untilAborted(io.input, stop);
  for await (const line of splitLines(isText ? asUtf8(input) : input)) {
    if (stop.aborted) break;
    const number = ++lineCount;
    if (number === 1) warnOfWideText(line, err);
    let record: LineRecord;
    try {
      if (isText && isBlank(line, rules)) continue;
      record = parse?.(line, number) ?? parseLine(line, number, rules);
      if (encode !== undefined) record = await encode(record, number);
    } catch (error) {
      if (errorCode(error) !== "ERR_LINE" && errorCode(error) !== "ERR_SCHEMA") throw error;
      err(toError(error).message);
      return "failure";
    }
    const toSend: RecordToSend = { topic, ...record };
    tally.sent++;
    const sent = producer.send(toSend).then(
      () => {
        tally.acknowledged++;
        return true;
      },
      (error: unknown) => fail(record, number, error),
    );
    if (sync && (await sent) !== true) return "failure";
    if (producer.bufferFull) await producer.drained();
    await prompt();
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

function isBlank(line: Buffer, { nullMarker }: LineRules): boolean {
  return line.every((byte) => [0x09, 0x1a, 0x20].includes(byte)) && line.toString() !== nullMarker;
}

function warnOfWideText(firstLine: Buffer, err: ToolIo["err"]): void {
  const { wide } = textLayout(firstLine);
  if (wide !== undefined)
    err(`the input seems to be ${wide}, whose lines can't be told apart byte by byte: convert it with iconv -t UTF-8`);
}
