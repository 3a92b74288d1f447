import type { ConsumedRecord } from "../../kafka/client/consumer/consumer.ts";
import { errorCode, toError } from "../../lib/error.ts";
import { decodedSlices, type SliceDecoder } from "../../schemas/slices.ts";
import { OutputError } from "../io/output.ts";
import { unlessAborted, untilAborted, type ToolIo } from "../io/tool-io.ts";
import type { RecordFormatter } from "../print/records.ts";

export interface PrintRules {
  /** Stop after this many records; Infinity for no limit. */
  readonly recordsMax: number;
  /** Decodes records before they are matched or formatted. */
  readonly decoder?: SliceDecoder<ConsumedRecord> | undefined;
  /** Other records are consumed, but neither printed nor counted. Throws ERR_FORMAT to stop at a record. */
  readonly matches?: ((record: ConsumedRecord) => boolean) | undefined;
  /** Throws ERR_FORMAT if the record can't be formatted. */
  readonly format: RecordFormatter;
  /** Report and skip records that can't be formatted, instead of stopping. */
  readonly skipErrors: boolean;
  /** Gives each record a write of its own. */
  readonly writesSingly?: boolean | undefined;
}

/** `closed`: the reader has closed the output. */
export type PrintEnd = "max" | "closed" | "interrupt" | "failure";

/** Output is flushed once this many bytes are buffered. */
const WRITE_BYTES = 65_536;

export class Printer {
  readonly #rules: PrintRules;
  readonly #io: ToolIo;
  #pieces: Buffer[] = [];
  #bytes = 0;
  /** The records since the last flush, and where the output of each ends. */
  #pending: { readonly record: ConsumedRecord; readonly end: number }[] = [];
  /** Records that matched, including those that could not be formatted. */
  count = 0;
  /** Told the last record that is wholly in the output, after each write. */
  onWritten: ((last: ConsumedRecord) => void) | undefined;
  /** Told of each record that `skipErrors` passes over, before `onWritten` covers it. */
  onSkipped: ((record: ConsumedRecord) => void) | undefined;

  constructor(rules: PrintRules, io: ToolIo) {
    this.#rules = rules;
    this.#io = io;
  }

  get isFull(): boolean {
    return this.count >= this.#rules.recordsMax;
  }

  /** Returns the reason to stop, or undefined to continue. Rejects with an OutputError. */
  async print(records: readonly ConsumedRecord[]): Promise<PrintEnd | undefined> {
    const { recordsMax, decoder, matches } = this.#rules;
    const { interrupt } = this.#io;
    if (decoder === undefined) return this.#printDecoded(records);
    const needed = matches === undefined ? records.slice(0, recordsMax - this.count) : records;
    const slices = decodedSlices(decoder, needed, () => interrupt.aborted);
    for await (const slice of untilAborted(slices, interrupt)) {
      const ended = await this.#printDecoded(slice);
      if (ended !== undefined) return ended;
    }
    return interrupt.aborted ? "interrupt" : undefined;
  }

  async #printDecoded(records: readonly ConsumedRecord[]): Promise<PrintEnd | undefined> {
    for (const record of records) {
      if (this.isFull) break;
      if (!this.#add(record)) return (await this.#flush()) ?? "failure";
      if (this.#bytes < WRITE_BYTES && this.#rules.writesSingly !== true) continue;
      const ended = await this.#flush();
      if (ended !== undefined) return ended;
    }
    return (await this.#flush()) ?? (this.isFull ? "max" : undefined);
  }

  /** Returns false if printing must stop before this record. */
  #add(record: ConsumedRecord): boolean {
    const { matches, format, skipErrors } = this.#rules;
    try {
      if (matches?.(record) ?? true) {
        this.count++;
        for (const piece of format(record)) {
          this.#pieces.push(piece);
          this.#bytes += piece.length;
        }
      }
    } catch (error) {
      if (errorCode(error) !== "ERR_FORMAT") throw error;
      this.#io.err(toError(error).message);
      if (!skipErrors) return false;
      this.onSkipped?.(record);
    }
    this.#pending.push({ record, end: this.#bytes });
    return true;
  }

  async #flush(): Promise<"closed" | "interrupt" | undefined> {
    const { output, interrupt, err } = this.#io;
    const bytes = Buffer.concat(this.#pieces, this.#bytes);
    let bytesWritten = 0;
    try {
      const isWritten = bytes.length === 0 || (await unlessAborted(output.write(bytes), interrupt));
      if (isWritten === undefined) return "interrupt";
      if (!isWritten) {
        err("output closed by the reader");
        return "closed";
      }
      bytesWritten = bytes.length;
      return undefined;
    } catch (error) {
      if (error instanceof OutputError) bytesWritten = error.bytesWritten;
      throw error;
    } finally {
      const last = this.#pending.findLast(({ end }) => end <= bytesWritten);
      if (last !== undefined) this.onWritten?.(last.record);
      this.#pieces = [];
      this.#pending = [];
      this.#bytes = 0;
    }
  }
}
