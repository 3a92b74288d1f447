import { hiddenRanges } from "../../admin/hidden-records.ts";
import { partitionName } from "../../admin/partitions.ts";
import type { TopicRange } from "../../admin/record-scan.ts";
import { UNDATED_TEXT, undatedBefore } from "../../admin/time-search.ts";
import { within } from "../../host/wait.ts";
import { Consumer, type ConsumerOptions, type ConsumerSource } from "../../kafka/client/consumer/consumer.ts";
import { recordsRemovedError } from "../../kafka/client/fetch/fetch-request.ts";
import { KafkaClient } from "../../kafka/client/kafka-client.ts";
import type { ClientSecurity } from "../../kafka/client/connection/security.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { formatAddress, type Address } from "../../lib/network/address.ts";
import { errorCode, ignoreOperational, isOperational, toError } from "../../lib/error.ts";
import { someOf } from "../../lib/text/wording.ts";
import { absenceReporter, errorReporter, waitForCluster } from "../connection/bootstrap.ts";
import { waitReporter } from "../connection/wait-reporter.ts";
import { takenOutput } from "../io/taken-output.ts";
import { unlessAborted, untilAborted, type ToolIo } from "../io/tool-io.ts";
import { EndNotice, type Start } from "./end-notice.ts";
import { HiddenNotice } from "./hidden-notice.ts";
import { IdleCheck, STALL_MS_MAX } from "./idle-check.ts";
import { lastRecords } from "./last-records.ts";
import { selectedPartitions, selectedRanges, type Selection } from "./offset-ranges.ts";
import { Printer, type PrintEnd, type PrintRules } from "./printer.ts";

export interface ConsumeRequest extends PrintRules {
  readonly bootstrap: readonly Address[];
  readonly security?: ClientSecurity | undefined;
  readonly clientId: string;
  readonly requestTimeoutMs: number;
  readonly consumer: Omit<ConsumerOptions, "onRetriableError">;
  /** Stop if no record arrives for this long; undefined to wait forever. */
  readonly idleMs: number | undefined;
  /** It is a failure if these records cannot be read after `idleMs`. Kafka's script has no such check. */
  readonly selection?: Selection;
}

/** `end`: all selected records were read. */
type ConsumeEnd = PrintEnd | "idle" | "end";

export interface ConsumeOutcome {
  readonly ended: ConsumeEnd;
  readonly count: number;
  readonly hasCommitFailed: boolean;
  /** Whether a start by time has passed over records whose age is unknown. */
  readonly hasPassedUndated?: boolean;
  /** The code of the error that ended the run. */
  readonly failureCode: string | undefined;
}

const POLL_MS = 10_000;
/** How soon a consumer that needed more time than `idleMs` is checked again. */
const RECHECK_MS = 250;
/** A new group's first rebalance takes 3 s by default, which needs no explanation. */
const USUAL_JOIN_MS = 4000;
/** Time limit for the final commit and for leaving the group. */
const CLOSE_MS_MAX = 5000;

/**
 * Prints records until the limit is reached or something else stops it. A group never commits beyond a record that is
 * still to be written. Errors are printed to `err`.
 */
export function consume(request: ConsumeRequest, io: ToolIo): Promise<ConsumeOutcome> {
  return new ConsumeRun(request, io).run();
}

function startOf({ offset, since }: Selection, source: ConsumerSource): Start {
  if (source.kind === "group") return { option: "--group", groupId: source.groupId };
  if (offset !== undefined) return { option: "--offset" };
  return { option: since === undefined ? undefined : "--since" };
}

class ConsumeRun {
  readonly #request: ConsumeRequest;
  readonly #io: ToolIo;
  readonly #client: KafkaClient;
  readonly #reportAbsence: (error: unknown) => void;
  readonly #printer: Printer;
  readonly #idleCheck: IdleCheck | undefined;
  readonly #hiddenNotice: HiddenNotice | undefined;
  readonly #lookupOptions: { readonly readCommitted: boolean; readonly retryTimeoutMs: number };
  readonly #startedMs: number;
  #consumer: Consumer | undefined;
  #endNotice: EndNotice | undefined;
  #isClosed = false;
  #hasReportedRebalance = false;
  #hasPassedUndated = false;

  constructor(request: ConsumeRequest, io: ToolIo) {
    const { bootstrap, security, clientId, requestTimeoutMs, selection, idleMs } = request;
    const { readCommitted } = request.consumer;
    const { host, err } = io;
    const reportWait = waitReporter(host, err);
    const onWait = (cause: Error, retryTimeoutMs: number): void => {
      this.#idleCheck?.noteFailure(cause);
      reportWait(cause, retryTimeoutMs);
    };
    this.#request = request;
    this.#io = io;
    this.#startedMs = host.clock.monotonicMs();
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
    this.#reportAbsence = absenceReporter(this.#client, err);
    // A group must not commit what its reader never took.
    const commits = selection !== undefined && request.consumer.source.kind === "group";
    const { readerState } = io;
    const output = commits && readerState !== undefined ? takenOutput(io, readerState, io.interrupt) : io.output;
    this.#printer = new Printer(request, { ...io, output });
    this.#idleCheck = selection && new IdleCheck(this.#client, selection, readCommitted);
    this.#hiddenNotice = selection !== undefined && readCommitted ? new HiddenNotice(io) : undefined;
    if (selection !== undefined) this.#client.pinTopics();
    this.#lookupOptions = { readCommitted, retryTimeoutMs: idleMs ?? requestTimeoutMs };
  }

  async run(): Promise<ConsumeOutcome> {
    const { host, err } = this.#io;
    let ended: ConsumeEnd;
    let failureCode: string | undefined;
    try {
      ended = this.#printer.isFull ? "max" : await this.#read();
    } catch (error) {
      if (!isOperational(error)) throw error;
      this.#reportAbsence(error);
      err(this.#explain(toError(error), ""));
      failureCode = this.#isUnreachable(error) ? "ERR_UNREACHABLE" : errorCode(error);
      ended = "failure";
    } finally {
      this.#endNotice?.cancel();
      if (this.#consumer !== undefined) await within(host.timers, CLOSE_MS_MAX, this.#consumer.close());
      this.#isClosed = true;
      await this.#client.close();
      await this.#endNotice?.ended;
    }
    const hasCommitFailed = this.#consumer?.isCommitDue ?? false;
    if (hasCommitFailed) err("the group's last offsets were not committed, so its next run may print records again");
    return {
      ended,
      count: this.#printer.count,
      hasCommitFailed,
      hasPassedUndated: this.#hasPassedUndated,
      failureCode,
    };
  }

  async #read(): Promise<ConsumeEnd> {
    const { selection } = this.#request;
    if (selection === undefined) return this.#poll({});
    const { since, last, stopsAtEnd } = selection;
    const hasStart = since !== undefined || last !== undefined;
    if (!hasStart && !stopsAtEnd) return this.#poll({});

    const ranges = await unlessAborted(this.#findRanges(selection), this.#io.interrupt);
    if (ranges === undefined) return "interrupt";
    const starts = new Map(ranges.map((range) => [partitionName(range), range.from]));
    const ends = new Map(ranges.map((range) => [partitionName(range), range.to]));
    if (last === undefined) return this.#poll(stopsAtEnd ? { starts, ends } : { starts });

    const ended = await this.#printLast(ranges, last);
    if (ended !== undefined) return ended;
    return stopsAtEnd ? "end" : this.#poll({ starts: ends });
  }

  async #findRanges(selection: Selection): Promise<TopicRange[]> {
    const { retryTimeoutMs } = this.#lookupOptions;
    await waitForCluster(this.#client, this.#request.bootstrap, retryTimeoutMs, this.#io.err, this.#reportAbsence);
    if (selection.stopsAtEnd) await this.#tellHidden(await selectedPartitions(this.#client, selection));
    const ranges = await selectedRanges(this.#client, selection, this.#lookupOptions);
    if (selection.since !== undefined) await this.#tellUndated(ranges);
    return ranges;
  }

  async #tellHidden(partitions: readonly TopicPartition[]): Promise<void> {
    this.#hiddenNotice?.tell((await hiddenRanges(this.#client, partitions).catch(ignoreOperational)) ?? []);
  }

  async #tellUndated(ranges: readonly TopicRange[]): Promise<void> {
    const undated = await undatedBefore(
      this.#client,
      ranges.map((range) => ({ ...range, offset: range.from })),
    );
    if (undated.length === 0) return;
    this.#hasPassedUndated = true;
    const places = undated.map((at) => `${partitionName(at)} before offset ${at.offset}`);
    this.#io.err(`--since leaves out ${someOf(places)}, which ${UNDATED_TEXT}. Use --offset or --last to see them`);
  }

  async #printLast(ranges: readonly TopicRange[], count: number): Promise<PrintEnd | undefined> {
    const { decoder, matches } = this.#request;
    const { interrupt } = this.#io;
    const search = matches === undefined ? { matches: (): boolean => true } : { decoder, matches };
    const options = { ...this.#lookupOptions, ...search, recordsMax: count, signal: interrupt };
    const found = lastRecords(this.#client, ranges, options);
    let isOrderKnown = true;
    const isMerged = ranges.filter(({ from, to }) => from < to).length > 1;
    for await (const records of untilAborted(found, interrupt)) {
      const undated = isMerged && isOrderKnown ? records.find(({ timestamp }) => timestamp < 0) : undefined;
      if (undated !== undefined) {
        isOrderKnown = false;
        this.#io.err(`${partitionName(undated)} ${UNDATED_TEXT}, so other partitions may have newer ones than these`);
      }
      const ended = await this.#printer.print(records);
      if (ended !== undefined) return ended;
    }
    return interrupt.aborted ? "interrupt" : undefined;
  }

  async #poll(bounds: Pick<ConsumerOptions, "starts" | "ends">): Promise<ConsumeEnd> {
    const { idleMs } = this.#request;
    const { interrupt } = this.#io;
    const consumer = this.#startConsumer(bounds);
    this.#endNotice = this.#startEndNotice(consumer);
    let waitMs = idleMs;
    while (!consumer.isAtEnd) {
      const records = await unlessAborted(consumer.poll(waitMs ?? POLL_MS), interrupt);
      if (records === undefined) return "interrupt";
      if (records.length > 0) {
        this.#endNotice?.cancel();
        const ended = await this.#printer.print(records);
        if (ended !== undefined) return ended;
        this.#idleCheck?.noteRecords();
        waitMs = idleMs;
      } else if (idleMs !== undefined && !consumer.isAtEnd) {
        const isQuiet =
          this.#idleCheck === undefined || (await unlessAborted(this.#idleCheck.isQuiet(consumer), interrupt));
        if (isQuiet === undefined) return "interrupt";
        if (isQuiet) {
          await this.#tellHidden(consumer.assignment);
          return this.#endQuietly(consumer);
        }
        if (!consumer.isAssigned) this.#reportRebalance();
        waitMs = RECHECK_MS;
      }
    }
    return "end";
  }

  /** Kafka's script, which has no selection, gets no notice. */
  #startEndNotice(consumer: Consumer): EndNotice | undefined {
    const { selection, consumer: options } = this.#request;
    if (selection === undefined || selection.stopsAtEnd || selection.last !== undefined) return undefined;
    return new EndNotice(
      this.#client,
      {
        start: startOf(selection, options.source),
        readCommitted: options.readCommitted,
        partitions: () => consumer.assignment,
        hasReached: (partition, end) => consumer.hasReached(partition, end),
      },
      this.#io,
    );
  }

  #reportRebalance(): void {
    const { source } = this.#request.consumer;
    const waitedMs = this.#io.host.clock.monotonicMs() - this.#startedMs;
    if (source.kind !== "group" || this.#hasReportedRebalance || waitedMs < USUAL_JOIN_MS) return;
    this.#hasReportedRebalance = true;
    this.#io.err(
      `waiting up to ${STALL_MS_MAX / 1000} s beyond --timeout for a rebalance of group ${source.groupId}, because there may be records. ` +
        "A member that was killed holds it up until its session times out",
    );
  }

  /** There is nothing more to read. That is a failure if the partitions had more when the command began. */
  #endQuietly(consumer: Consumer): ConsumeEnd {
    const { selection, idleMs } = this.#request;
    if (consumer.isAtEnd) return "end";
    if (selection?.stopsAtEnd === true) {
      const unfinished = consumer.assignment.find((partition) => !consumer.hasReached(partition));
      throw recordsRemovedError(unfinished === undefined ? selection.topics.join(", ") : partitionName(unfinished));
    }
    this.#io.err(`no records received for ${idleMs} ms`);
    return "idle";
  }

  #startConsumer(bounds: Pick<ConsumerOptions, "starts" | "ends">): Consumer {
    const report = errorReporter(this.#io.host, this.#io.err);
    const consumer = new Consumer(this.#client, {
      ...this.#request.consumer,
      ...bounds,
      commitsPositions: true,
      onHeldBack: (hidden) => this.#hiddenNotice?.noteHeld(hidden),
      onRetriableError: (error) => {
        if (this.#isClosed) return;
        this.#reportAbsence(error);
        report(new Error(this.#explain(error, " yet")));
      },
    });
    this.#printer.onWritten = (last) => consumer.consumed(last);
    this.#consumer = consumer;
    return consumer;
  }

  #isUnreachable(error: unknown): boolean {
    const isNetworkError = /^E(?!RR_)/.test(errorCode(error) ?? "");
    return isNetworkError && this.#client.brokerIds.length === 0;
  }

  #explain(error: Error, when: "" | " yet"): string {
    if (!this.#isUnreachable(error)) return error.message;
    return `no broker reachable at ${this.#request.bootstrap.map(formatAddress).join(", ")}${when}: ${error.message}`;
  }
}
