import { within } from "../../host/wait.ts";
import { Consumer, type ConsumedRecord, type ConsumerOptions } from "../../kafka/client/consumer.ts";
import { KafkaClient } from "../../kafka/client/kafka-client.ts";
import type { ClientSecurity } from "../../kafka/client/security.ts";
import { formatAddress, type Address } from "../../lib/network/address.ts";
import { errorCode, isOperational, toError } from "../../lib/error.ts";
import { errorReporter } from "../connection/bootstrap.ts";
import { waitReporter } from "../connection/wait-reporter.ts";
import { unlessAborted, type ToolIo } from "../io/tool-io.ts";

export interface ConsumeRequest {
  readonly bootstrap: readonly Address[];
  readonly security?: ClientSecurity | undefined;
  readonly clientId: string;
  readonly requestTimeoutMs: number;
  readonly consumer: Omit<ConsumerOptions, "onRetriableError">;
  /** Stop after this many records; Infinity for no limit. */
  readonly recordsMax: number;
  /** Stop if no record arrives for this long; undefined to wait forever. */
  readonly idleMs: number | undefined;
  /** Runs before these records are formatted. */
  readonly prepare?: ((records: readonly ConsumedRecord[]) => Promise<void>) | undefined;
  /** Returns the bytes to print. Throws ERR_FORMAT if the record can't be formatted. */
  readonly format: (record: ConsumedRecord) => Buffer;
  /** Report and skip records that can't be formatted, instead of stopping. */
  readonly skipErrors: boolean;
}

export interface ConsumeOutcome {
  /** `closed`: the reader has closed the output. */
  readonly ended: "max" | "idle" | "closed" | "interrupt" | "failure";
  readonly count: number;
}

const POLL_MS = 10_000;
/** Output is flushed once this many bytes are buffered. */
const WRITE_BYTES = 65_536;
/** Time limit for the final commit and for leaving the group. */
const CLOSE_MS_MAX = 5000;

/**
 * Prints records until the limit is reached or something else stops it. Only records written to the output count as
 * consumed, so a group commits only those. Errors are printed to `err`.
 */
export async function consume(request: ConsumeRequest, io: ToolIo): Promise<ConsumeOutcome> {
  const { bootstrap, security, clientId, requestTimeoutMs, recordsMax, idleMs } = request;
  const { host, interrupt, err } = io;
  const client = new KafkaClient({
    host,
    bootstrap,
    security,
    clientId,
    requestTimeoutMs,
    onWait: waitReporter(host, err),
    random: host.random,
  });
  const report = errorReporter(host, err);
  const where = bootstrap.map(formatAddress).join(", ");
  const onRetriableError = (error: Error): void => {
    const unreachable = errorCode(error)?.startsWith("E") === true && client.brokerIds.length === 0;
    report(unreachable ? new Error(`no broker reachable at ${where} yet: ${error.message}`) : error);
  };
  const consumer = new Consumer(client, { ...request.consumer, onRetriableError });
  const printer = new Printer(consumer, request, io);
  let ended: ConsumeOutcome["ended"] | undefined;
  try {
    while (ended === undefined) {
      if (printer.count >= recordsMax) {
        ended = "max";
        continue;
      }
      const records = await unlessAborted(consumer.poll(idleMs ?? POLL_MS), interrupt);
      if (records === undefined) ended = "interrupt";
      else if (records.length > 0) ended = await printer.print(records);
      else if (idleMs !== undefined) {
        err(`no records received for ${idleMs} ms`);
        ended = "idle";
      }
    }
  } catch (error) {
    if (!isOperational(error)) throw error;
    err(toError(error).message);
    ended = "failure";
  } finally {
    await within(client.host.timers, CLOSE_MS_MAX, consumer.close());
    await client.close();
  }
  return { ended, count: printer.count };
}

class Printer {
  readonly #consumer: Consumer;
  readonly #request: ConsumeRequest;
  readonly #io: ToolIo;
  #pieces: Buffer[] = [];
  #bytes = 0;
  #last: ConsumedRecord | undefined;
  /** Records processed, including those that could not be formatted. */
  count = 0;

  constructor(consumer: Consumer, request: ConsumeRequest, io: ToolIo) {
    this.#consumer = consumer;
    this.#request = request;
    this.#io = io;
  }

  /** Prints records of one partition. Returns the reason to stop, or undefined to continue. */
  async print(records: readonly ConsumedRecord[]): Promise<ConsumeOutcome["ended"] | undefined> {
    const { recordsMax, prepare, format, skipErrors } = this.#request;
    if (prepare !== undefined) {
      await unlessAborted(prepare(records.slice(0, recordsMax - this.count)), this.#io.interrupt);
      if (this.#io.interrupt.aborted) return "interrupt";
    }
    for (const record of records) {
      if (this.count >= recordsMax) break;
      this.count++;
      try {
        const piece = format(record);
        this.#pieces.push(piece);
        this.#bytes += piece.length;
      } catch (error) {
        if (errorCode(error) !== "ERR_FORMAT") throw error;
        this.#io.err(toError(error).message);
        if (!skipErrors) return (await this.#flush()) ?? "failure";
      }
      this.#last = record;
      if (this.#bytes < WRITE_BYTES) continue;
      const ended = await this.#flush();
      if (ended !== undefined) return ended;
    }
    return this.#flush();
  }

  async #flush(): Promise<"closed" | "interrupt" | undefined> {
    const last = this.#last;
    const bytes = Buffer.concat(this.#pieces);
    this.#pieces = [];
    this.#bytes = 0;
    this.#last = undefined;
    const written = bytes.length === 0 || (await unlessAborted(this.#io.output.write(bytes), this.#io.interrupt));
    if (written === undefined) return "interrupt";
    if (!written) {
      this.#io.err("output closed by the reader");
      return "closed";
    }
    if (last !== undefined) this.#consumer.consumed(last);
    return undefined;
  }
}
