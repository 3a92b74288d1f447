import type { File } from "../../host/disk.ts";
import type { Host } from "../../host/host.ts";
import { nextTurn } from "../../host/wait.ts";
import { assert, must } from "../../lib/assert.ts";
import { toError } from "../../lib/error.ts";
import { TaskGroup } from "../../lib/async/task-group.ts";
import type { Zxid } from "../protocol/ids.ts";
import { OpCode } from "../protocol/op-codes.ts";
import type { Transaction } from "../protocol/transactions.ts";
import { fileName } from "./file-names.ts";
import { BATCH_BYTES_MAX, ENTRY_FRAMING_BYTES, LOG_HEADER_BYTES, logHeader, putEntry } from "./log-format.ts";

export interface TransactionLogOptions {
  /** Must exist. */
  readonly directory: string;
  /** Preallocation step; 0 disables preallocation. */
  readonly preallocateBytes: number;
  /** The log rolls, and a snapshot is due, after a random number of transactions between half of this and all of it. */
  readonly snapCount: number;
  /** If false, the log is not synced: faster, but `durable` no longer guarantees durability. */
  readonly forceSync: boolean;
  readonly syncWarningMs: number;
}

export interface TransactionLogListener {
  /** Every transaction up to `zxid` is on disk. Called in append order, at most once per batch. */
  durable(zxid: Zxid): void;
  /** The file is full; the next transaction starts a new one. */
  rolled(): void;
  /** Reports the duration of a sync. */
  synced?(elapsedMs: number): void;
  /** The on-disk state is now unknown, so the member must stop. */
  failed(error: Error): void;
}

const BATCH_TRANSACTIONS_MAX = 1000;
const REUSED_BUFFER_BYTES = 64 * 1024;
/** More space is preallocated when a write ends this close to the end of the file. Source: FilePadding. */
const PREALLOCATE_AHEAD_BYTES = 4096;

interface OpenLog {
  readonly file: File;
  position: number;
  /** File size, including preallocated space. */
  size: number;
  /** Changes written; see `changesIn`. */
  count: number;
  /** The directory has not been synced since the file was created. */
  fresh: boolean;
}

/**
 * Appends to the transaction log with group commit: transactions appended while one batch is being written form the
 * next batch, which takes one write and one sync. It always starts a new file, named after its first transaction, and
 * never appends to an existing one. Sources: SyncRequestProcessor, FileTxnLog.
 *
 * No disk call is synchronous: on a frozen file system it would stop the member, which can lead without its own disk.
 *
 * Invariants: a batch is written only after the previous one is durable; a batch never spans files.
 */
export class TransactionLog {
  readonly #host: Host;
  readonly #options: TransactionLogOptions;
  readonly #listener: TransactionLogListener;
  readonly #tasks: TaskGroup;
  #pending: Transaction[] = [];
  #last: Zxid | undefined;
  #log: OpenLog | undefined;
  #rollAt: number;
  #flushing = false;
  #closed = false;
  #batch = Buffer.allocUnsafeSlow(REUSED_BUFFER_BYTES);
  #slowSyncs = 0;
  #batchStartMs: number | undefined;

  constructor(host: Host, options: TransactionLogOptions, listener: TransactionLogListener) {
    assert(options.snapCount >= 2, "snapCount must be at least 2");
    this.#host = host;
    this.#options = options;
    this.#listener = listener;
    this.#tasks = new TaskGroup((error) => this.#fail(error));
    this.#rollAt = this.#randomRollCount();
  }

  /** Syncs over the warning threshold so far. */
  get slowSyncs(): number {
    return this.#slowSyncs;
  }

  /** How long the current batch has taken; 0 if there is none. */
  get writingForMs(): number {
    return this.#batchStartMs === undefined ? 0 : this.#host.clock.monotonicMs() - this.#batchStartMs;
  }

  /** Transactions appended and not durable yet. */
  get pending(): number {
    return this.#pending.length;
  }

  append(transaction: Transaction): void {
    const { zxid } = transaction.header;
    assert(!this.#closed, "the transaction log is closed");
    assert(this.#last === undefined || zxid > this.#last, "transactions must be appended in zxid order");
    this.#last = zxid;
    this.#pending.push(transaction);
    if (this.#flushing) return;
    this.#flushing = true;
    this.#host.timers.soon(() => this.#tasks.run(() => this.#flush()));
  }

  /** Resolves once everything appended is on disk. */
  async flushed(): Promise<void> {
    while (this.#flushing) {
      if (this.#tasks.size === 0) await nextTurn(this.#host.timers);
      await this.#tasks.settled();
    }
  }

  /** Flushes pending transactions and closes the file. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.flushed();
    await this.#closeFile();
  }

  async #flush(): Promise<void> {
    while (this.#pending.length > 0) {
      this.#batchStartMs = this.#host.clock.monotonicMs();
      const log = this.#log ?? (await this.#open(must(this.#pending[0], "first transaction").header.zxid));
      const { count, changes, bytes, last } = this.#fillBatch(log);
      await this.#write(log, bytes);
      log.count += changes;
      this.#pending = this.#pending.slice(count);
      const full = log.count >= this.#rollAt;
      if (full) {
        await this.#closeFile();
        this.#rollAt = this.#randomRollCount();
      }
      this.#batchStartMs = undefined;
      this.#listener.durable(last);
      if (full) this.#listener.rolled();
    }
    this.#flushing = false;
  }

  async #open(first: Zxid): Promise<OpenLog> {
    const file = await this.#host.disk.open(`${this.#options.directory}/${fileName("log", first)}`, "truncate");
    await file.write([logHeader()], 0);
    return (this.#log = { file, position: LOG_HEADER_BYTES, size: LOG_HEADER_BYTES, count: 0, fresh: true });
  }

  /** Encodes as many pending transactions as fit in one batch. */
  #fillBatch(log: OpenLog): { count: number; changes: number; bytes: Buffer; last: Zxid } {
    const countMax = Math.min(BATCH_TRANSACTIONS_MAX, this.#pending.length);
    let count = 0;
    let length = 0;
    let changes = 0;
    while (count < countMax && log.count + changes < this.#rollAt) {
      const transaction = must(this.#pending[count], "pending transaction");
      const next = length + ENTRY_FRAMING_BYTES + transaction.payload.length;
      if (count > 0 && next > BATCH_BYTES_MAX) break;
      length = next;
      count += 1;
      changes += changesIn(transaction);
    }
    const into = length <= this.#batch.length ? this.#batch : Buffer.allocUnsafeSlow(length);
    let end = 0;
    for (let at = 0; at < count; at++)
      end = putEntry(into, end, must(this.#pending[at], "pending transaction").payload);
    return {
      count,
      changes,
      bytes: into.subarray(0, end),
      last: must(this.#pending[count - 1], "last transaction").header.zxid,
    };
  }

  async #write(log: OpenLog, bytes: Buffer): Promise<void> {
    const { file } = log;
    await this.#preallocate(log, bytes.length);
    await file.write([bytes], log.position);
    log.position += bytes.length;
    if (this.#options.forceSync) await this.#sync(log);
  }

  async #sync(log: OpenLog): Promise<void> {
    const { clock, disk } = this.#host;
    const before = clock.monotonicMs();
    await log.file.dataSync();
    if (log.fresh) await disk.syncDirectory(this.#options.directory);
    log.fresh = false;
    const elapsedMs = clock.monotonicMs() - before;
    this.#listener.synced?.(elapsedMs);
    if (elapsedMs <= this.#options.syncWarningMs) return;
    this.#slowSyncs += 1;
    this.#host.log.warn("Slow fsync of the transaction log is delaying all writes", {
      elapsedMs: Math.round(elapsedMs),
      path: log.file.path,
    });
  }

  /** Extends the file by writing one zero byte at its new end, so that syncs rarely have to update the file size. */
  async #preallocate(log: OpenLog, bytes: number): Promise<void> {
    const { preallocateBytes } = this.#options;
    if (preallocateBytes <= 0) return;
    const before = log.size;
    while (log.position + bytes + PREALLOCATE_AHEAD_BYTES >= log.size) log.size += preallocateBytes;
    if (log.size !== before) await log.file.write([ZERO], log.size - 1);
  }

  async #closeFile(): Promise<void> {
    const log = this.#log;
    this.#log = undefined;
    await log?.file.close();
  }

  /** Randomized so that the members of an ensemble do not all snapshot at once. */
  #randomRollCount(): number {
    const half = Math.floor(this.#options.snapCount / 2);
    return half + 1 + this.#host.random.below(half);
  }

  #fail(error: Error): void {
    this.#closed = true;
    this.#flushing = false;
    this.#pending = [];
    this.#listener.failed(toError(error));
  }
}

const ZERO = Buffer.alloc(1);

/** A multi counts by its writes, since they decide how long it takes to replay. Apache ZooKeeper counts it as one. */
export function changesIn({ body }: Transaction): number {
  if (body.type !== OpCode.multi) return 1;
  return Math.max(1, body.record.txns.filter(({ type }) => type !== OpCode.check).length);
}
