import { partitionName } from "../../admin/partitions.ts";
import type { Timer } from "../../host/clock.ts";
import { within } from "../../host/wait.ts";
import type { ConsumedRecord } from "../../kafka/client/consumer/consumer.ts";
import { KafkaClient } from "../../kafka/client/kafka-client.ts";
import {
  ShareConsumer,
  type AcknowledgeOutcome,
  type ShareConsumerOptions,
  type ShareRecord,
} from "../../kafka/client/share/share-consumer.ts";
import { errorCode, isOperational, OperationalError, settled, toError } from "../../lib/error.ts";
import { counted } from "../../lib/text/wording.ts";
import { errorReporter, waitForCluster } from "../connection/bootstrap.ts";
import { waitReporter } from "../connection/wait-reporter.ts";
import { takenOutput } from "../io/taken-output.ts";
import { unlessAborted, type ToolIo } from "../io/tool-io.ts";
import type { ConsumeOutcome, ConsumeRequest } from "./consume.ts";
import { EndNotice } from "./end-notice.ts";
import type { JobDecoder } from "./job-decoder.ts";
import { selectedPartitions } from "./offset-ranges.ts";
import { Printer, type PrintEnd, type PrintRules } from "./printer.ts";
import { startAtBeginning } from "./share-start.ts";

/** With `skipErrors`, a record that can't be formatted is rejected. */
export interface ShareConsumeRequest extends Omit<ConsumeRequest, "consumer" | "selection" | "matches" | "decoder"> {
  readonly consumer: Omit<ShareConsumerOptions, "fetchesInTurn" | "onAcknowledged" | "onRetriableError">;
  /** What becomes of a record once it is in the output. */
  readonly acknowledgeAs: "accept" | "release" | "reject";
  readonly fromBeginning: boolean;
  readonly jobDecoder?: JobDecoder | undefined;
  /** Whether to tell a terminal that it waits at the end of the queue. */
  readonly reportsEnd?: boolean;
  /** In a pipe, a record counts as printed only when the reader has taken it. So at most one waits there. */
  readonly awaitsReader?: boolean;
  /** The most records to acquire at once. */
  readonly portionMax?: number | undefined;
}

const POLL_MS = 100;
const PORTION_MAX = 500;
/** A slower write shows that the reader is busy, and that other members should get the next records. */
const QUICK_WRITE_MS = 100;
/** After an interrupt, the records that are already acquired have this long to reach the output. */
const FINISH_MS_MAX = 2000;
/** Time limit for the last acknowledgements and for leaving the group. */
const CLOSE_MS_MAX = 5000;
/** How long beyond `idleMs` the consumer may take to join and to reach every leader. */
const STALL_MS_MAX = 15_000;
const RENEWALS_PER_LOCK = 3;
const RENEW_MS_MIN = 100;

/**
 * Prints a share group's records, and acknowledges each once it is in the output. A record that is acquired and not printed
 * has used up one of its deliveries. So this acquires one portion at a time, and the portions start small.
 */
export function consumeShared(request: ShareConsumeRequest, io: ToolIo): Promise<ConsumeOutcome> {
  return new ShareConsumeRun(request, io).run();
}

function printRulesOf(request: ShareConsumeRequest): PrintRules {
  const { jobDecoder, format } = request;
  if (jobDecoder === undefined) return request;
  return {
    ...request,
    decoder: jobDecoder,
    format: (record) => {
      jobDecoder.requireDecoded(record);
      return format(record);
    },
  };
}

class ShareConsumeRun {
  readonly #request: ShareConsumeRequest;
  readonly #io: ToolIo;
  readonly #client: KafkaClient;
  readonly #consumer: ShareConsumer;
  readonly #printer: Printer;
  /** Aborts `FINISH_MS_MAX` after an interrupt. */
  readonly #giveUp = new AbortController();
  readonly #unformatted = new WeakSet<ConsumedRecord>();
  /** The current portion's records that are not in the output yet. */
  #unwritten: ShareRecord[] = [];
  /** How many of the last portion's records are in the output without a confirmed acknowledgement. */
  #unconfirmed = 0;
  #lastError: Error | undefined;
  #endNotice: EndNotice | undefined;

  constructor(request: ShareConsumeRequest, io: ToolIo) {
    const { bootstrap, security, clientId, requestTimeoutMs } = request;
    const { host, err } = io;
    const onWait = waitReporter(host, err);
    const report = errorReporter(host, err);
    this.#request = request;
    this.#io = io;
    this.#client = new KafkaClient({
      host,
      bootstrap,
      security,
      clientId,
      requestTimeoutMs,
      onWait,
      keepsBroker: true,
      random: host.random,
    });
    this.#consumer = new ShareConsumer(this.#client, {
      acquireMode: "recordLimit",
      requestTimeoutMs,
      ...request.consumer,
      fetchesInTurn: true,
      onAcknowledged: (outcome) => this.#noteOutcome(outcome),
      onRetriableError: (error) => {
        this.#lastError = error;
        report(error);
      },
    });
    const { signal } = this.#giveUp;
    const readerState = request.awaitsReader === true ? io.readerState : undefined;
    const output = readerState === undefined ? io.output : takenOutput(io, readerState, signal);
    const rules = { ...printRulesOf(request), writesSingly: readerState !== undefined };
    this.#printer = new Printer(rules, { ...io, output, interrupt: signal });
    this.#printer.onSkipped = (record) => this.#unformatted.add(record);
    this.#printer.onWritten = (last) => this.#acknowledgeThrough(last);
  }

  async run(): Promise<ConsumeOutcome> {
    const { host, err, interrupt } = this.#io;
    let ended: ConsumeOutcome["ended"];
    let failureCode: string | undefined;
    let timer: Timer | undefined;
    const onInterrupt = (): void => void (timer = host.timers.after(FINISH_MS_MAX, () => this.#giveUp.abort()));
    interrupt.addEventListener("abort", onInterrupt);
    try {
      ended = this.#printer.isFull ? "max" : await this.#read();
    } catch (error) {
      if (!isOperational(error)) throw error;
      err(toError(error).message);
      failureCode = errorCode(error);
      ended = "failure";
    } finally {
      interrupt.removeEventListener("abort", onInterrupt);
      timer?.cancel();
      this.#endNotice?.cancel();
      const closing = this.#consumer.close();
      await within(host.timers, CLOSE_MS_MAX, closing);
      await this.#client.close();
      await closing;
      await this.#endNotice?.ended;
    }
    return { ended, count: this.#printer.count, hasCommitFailed: this.#unconfirmed > 0, failureCode };
  }

  async #read(): Promise<ConsumeOutcome["ended"]> {
    const { recordsMax, portionMax = PORTION_MAX } = this.#request;
    const { host, interrupt } = this.#io;
    await unlessAborted(this.#prepare(), interrupt);
    if (this.#request.reportsEnd === true) this.#endNotice = this.#startEndNotice();
    let portion = 1;
    let idleSinceMs = host.clock.monotonicMs();
    while (!interrupt.aborted) {
      const wanted = Math.min(portion, recordsMax - this.#printer.count);
      const records = await unlessAborted(this.#consumer.poll(POLL_MS, wanted), this.#giveUp.signal);
      if (records === undefined) break;
      const polledMs = host.clock.monotonicMs();
      if (records.length === 0) {
        portion = 1;
        if (await unlessAborted(this.#hasTimedOut(polledMs - idleSinceMs), interrupt)) return "idle";
        continue;
      }
      this.#endNotice?.cancel();
      const ended = await this.#print(records);
      // An interrupt also ends the wait for a registry, which leaves jobs undecoded.
      if (ended === "failure" && interrupt.aborted) break;
      if (ended !== undefined) return ended;
      const wasQuick = host.clock.monotonicMs() - polledMs < QUICK_WRITE_MS;
      portion = wasQuick ? Math.min(2 * portion, portionMax) : 1;
      await unlessAborted(this.#consumer.commit(), this.#giveUp.signal);
      idleSinceMs = host.clock.monotonicMs();
      this.#lastError = undefined;
    }
    return "interrupt";
  }

  async #prepare(): Promise<void> {
    const { bootstrap, idleMs, requestTimeoutMs, fromBeginning, consumer } = this.#request;
    await waitForCluster(this.#client, bootstrap, idleMs ?? requestTimeoutMs, this.#io.err);
    if (fromBeginning) await startAtBeginning(this.#client, consumer.groupId, consumer.topics);
    await this.#request.jobDecoder?.awaitRegistry(this.#client, consumer.groupId, consumer.topics);
  }

  #startEndNotice(): EndNotice {
    const { groupId, topics } = this.#request.consumer;
    return new EndNotice(
      this.#client,
      {
        start: { option: "--share-group", groupId },
        readCommitted: false,
        partitions: () => selectedPartitions(this.#client, { topics, partition: undefined }),
        hasReached: () => this.#consumer.isDrained,
      },
      this.#io,
    );
  }

  /** Rejects if no record has arrived because the topics cannot be read. */
  async #hasTimedOut(waitedMs: number): Promise<boolean> {
    const { idleMs = Infinity, consumer } = this.#request;
    const { groupId, topics, createTopics = false } = consumer;
    if (waitedMs < idleMs) return false;
    if (!createTopics) await selectedPartitions(this.#client, { topics, partition: undefined });
    if (this.#consumer.isDrained) {
      this.#io.err(`no records received for ${idleMs} ms`);
      return true;
    }
    const wasBusy = this.#io.host.clock.monotonicMs() - this.#consumer.busyUntilMs < STALL_MS_MAX;
    if (wasBusy || waitedMs < idleMs + STALL_MS_MAX) return false;
    throw (
      this.#lastError ??
      new OperationalError("REQUEST_TIMED_OUT", `share group ${groupId} has not assigned its partitions`)
    );
  }

  /** While a slow reader blocks the output, this renews the locks. Otherwise other members would print the same records. */
  async #print(records: readonly ShareRecord[]): Promise<PrintEnd | undefined> {
    const renewMs = Math.max(RENEW_MS_MIN, Math.floor(this.#consumer.lockDurationMs / RENEWALS_PER_LOCK));
    this.#unwritten = [...records];
    this.#unconfirmed = 0;
    const printing = this.#printer.print(records);
    const hasEnded = settled(printing).then(() => true);
    while (!(await within(this.#io.host.timers, renewMs, hasEnded)))
      await unlessAborted(this.#renew(), this.#giveUp.signal);
    return printing;
  }

  /** The renewals get a request of their own, because a group may refuse them. */
  async #renew(): Promise<void> {
    const written = this.#consumer.commit();
    for (const record of this.#unwritten) this.#consumer.acknowledge(record, "renew");
    await Promise.all([written, this.#consumer.commit()]);
  }

  #acknowledgeThrough(last: ConsumedRecord): void {
    const count = this.#unwritten.findIndex((record) => record === last) + 1;
    for (const record of this.#unwritten.splice(0, count))
      this.#consumer.acknowledge(record, this.#unformatted.has(record) ? "reject" : this.#request.acknowledgeAs);
    this.#unconfirmed += count;
  }

  #noteOutcome(outcome: AcknowledgeOutcome): void {
    const count = outcome.acknowledgements.filter(({ type }) => type !== "renew").length;
    if (outcome.error === undefined) this.#unconfirmed -= count;
    else if (count > 0)
      this.#io.err(
        `${counted(count, "printed record")} of ${partitionName(outcome)} may be delivered again: ${outcome.error.message}`,
      );
  }
}
