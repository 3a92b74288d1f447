import { nextTurn } from "../../host/wait.ts";
import { OperationalError } from "../../lib/error.ts";
import type { ToolIo } from "../io/tool-io.ts";

const FLUSH_BYTES = 65_536;

/** Buffered output of text and of record bytes, which pass through unchanged. */
export class DumpOutput {
  /** Whether any part of a file could not be dumped. */
  failed = false;

  readonly #io: ToolIo;
  /** One character per byte. */
  #pending = "";

  constructor(io: ToolIo) {
    this.#io = io;
  }

  /** Whether the caller should flush before writing more. */
  get full(): boolean {
    return this.#pending.length >= FLUSH_BYTES;
  }

  /** For text known to be ASCII. */
  ascii(text: string): void {
    this.#pending += text;
  }

  write(data: string | Buffer): void {
    this.#pending += (typeof data === "string" ? Buffer.from(data) : data).toString("latin1");
  }

  /** Rejects with ERR_STOPPED if the user has interrupted the command or the reader has closed the output. */
  async flush(): Promise<void> {
    const bytes = Buffer.from(this.#pending, "latin1");
    this.#pending = "";
    // Writes to a file or a pipe are synchronous, so nothing else lets the event loop deliver a signal.
    await nextTurn(this.#io.host.timers);
    if (this.#io.interrupt.aborted || (bytes.length > 0 && !(await this.#io.output.write(bytes))))
      throw new OperationalError("ERR_STOPPED", "the dump was stopped");
  }

  /** Prints to standard error, after the output so far. */
  async warn(line: string): Promise<void> {
    await this.flush();
    this.#io.err(line);
  }

  async fail(line: string): Promise<void> {
    this.failed = true;
    await this.warn(line);
  }
}

const FINDINGS_MAX = 1000;

/** Inconsistencies of one kind in one file. They are printed after all dumps, where they are not overlooked. */
export class Findings {
  readonly #heading: string;
  readonly #lines: string[] = [];
  #omitted = 0;

  constructor(heading: string) {
    this.#heading = heading;
  }

  add(line: string): void {
    if (this.#lines.length < FINDINGS_MAX) this.#lines.push(line);
    else this.#omitted++;
  }

  get lines(): string[] {
    if (this.#lines.length === 0) return [];
    return [this.#heading, ...this.#lines, ...(this.#omitted > 0 ? [`  and ${this.#omitted} more`] : [])];
  }
}
