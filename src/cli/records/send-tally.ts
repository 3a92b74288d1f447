import { errorCode } from "../../lib/error.ts";
import type { ToolIo } from "../io/tool-io.ts";
import type { LineRecord } from "./record-line.ts";

const LARGE_VALUE_BYTES = 1 << 20;
const DISCONNECTED: ReadonlySet<string> = new Set(["EPIPE", "ECONNRESET"]);

/** Counts a producer's records. It prints the first failure of each kind, or every failure for someone who types. */
export class SendTally {
  readonly #topic: string;
  readonly #io: ToolIo;
  readonly #countByCode = new Map<string, number>();
  #firstFailedLine = Infinity;
  sent = 0;
  acknowledged = 0;
  failed = 0;

  constructor(topic: string, io: ToolIo) {
    this.#topic = topic;
    this.#io = io;
  }

  get errorCodes(): string[] {
    return [...this.#countByCode.keys()];
  }

  fail({ key, value }: LineRecord, line: number, error: Error): void {
    const code = errorCode(error) ?? error.name;
    const before = this.#countByCode.get(code) ?? 0;
    this.#countByCode.set(code, before + 1);
    this.#firstFailedLine = Math.min(this.#firstFailedLine, line);
    this.failed++;
    if (before > 0 && !this.#io.interactive) return;
    const record = `key: ${sizeOf(key)}, value: ${sizeOf(value)}`;
    this.#io.err(`Error when sending message to topic ${this.#topic} with ${record} with error: ${error.message}`);
    const isLarge = (value?.length ?? 0) > LARGE_VALUE_BYTES;
    if (isLarge && DISCONNECTED.has(code))
      this.#io.err(
        "The record may exceed the broker's socket.request.max.bytes. To fail only such records, set the client's max.request.size.",
      );
  }

  summarize(): void {
    if (this.failed <= 1) return;
    const causes = [...this.#countByCode].map(([code, count]) => `${count} with ${code}`).join(", ");
    this.#io.err(
      `${this.failed} of ${this.sent} records failed, the first on line ${this.#firstFailedLine}: ${causes}`,
    );
  }
}

function sizeOf(bytes: Buffer | null): string {
  return bytes === null ? "null" : `${bytes.length} bytes`;
}
