import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";
import type { Logger } from "../../host/log.ts";
import { Slots } from "../../lib/async/slots.ts";
import type { ShareGroupSettings } from "../config/share-group-config.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import {
  EPOCH_STARTS_MAX,
  type SharePartitionKey,
  type ShareStateStore,
  type StateWriter,
} from "../protocol/share-state.ts";
import { refused, type Refusal } from "../records/validate.ts";
import type { Partition } from "../replication/partition.ts";
import type { PartitionChange } from "../replication/ports.ts";
import type { AcknowledgementBatch } from "./acknowledgements.ts";
import { DeadLetterOutbox, type LetterWriter } from "./dead-letter-outbox.ts";
import { openWindow } from "./open-window.ts";
import { ReadBatches } from "./read-batches.ts";
import { SavedWindow, type Sequence } from "./saved-window.ts";
import type { Demand } from "./selection.ts";
import type { AcquiredRecords, RecordEvent } from "./share-window.ts";
import { SharedRead } from "./shared-read.ts";
import type { OffsetRange } from "./spans.ts";
import { readBoundOf, WindowReader, type ReadDemand } from "./window-reader.ts";

/** Longer than a coordinator's failover, and shorter than the 30 s for which clients wait by default. */
const ACKNOWLEDGE_TIMEOUT_MS = 20_000;

export const NOTHING_HELD = refused(
  ErrorCode.INVALID_RECORD_STATE,
  "The member holds no record of this partition here. Its locks have expired, or the leader has changed.",
);

/** What the share partitions of a broker have in common. */
export interface ShareEnvironment {
  readonly host: Host;
  readonly logger: Logger;
  readonly store: ShareStateStore;
  readonly letters: LetterWriter;
  readonly sequence: Sequence;
  settingsOf(groupId: string): ShareGroupSettings;
  onEvent(share: SharePartition, event: RecordEvent, offsets: OffsetRange): void;
  onResized(addedBytes: number): void;
  onClosed(share: SharePartition): void;
}

export interface DeliveryRequest extends Omit<Demand, "finishesBatch">, ReadDemand {
  readonly settings: ShareGroupSettings;
  /** Where in the `Sequence` the fetch arrived. */
  readonly arrivedAt: number;
  /** False once the member has disconnected. */
  isWanted(): boolean;
  /** The limits that apply now. Other deliveries may have used up the memory since the fetch arrived. */
  fitToMemory(): { readonly finishesBatch: boolean; readonly settings: ShareGroupSettings };
}

export interface Delivery {
  readonly acquired: readonly AcquiredRecords[];
  /** The receiver holds a BufferPool reference to each. */
  readonly chunks: readonly Buffer[];
  /** The memory that the chunks keep in use. */
  readonly readBytes: number;
}

/** Drives one group's window of a partition, while this broker leads the partition and the group uses it. */
export class SharePartition {
  readonly key: SharePartitionKey;
  readonly partition: Partition;
  readonly saved: SavedWindow;
  readonly #environment: ShareEnvironment;
  readonly #sharedRead: SharedRead;
  readonly #reader: WindowReader;
  /** Fetches at the same time would all read the same records. */
  readonly #readSlot = new Slots(1);
  readonly #watchers = new Set<() => void>();
  readonly #unwatch: () => void;
  /** As of the last moment at which this broker led the partition. */
  #writer: StateWriter;
  #expiry: { readonly atMs: number; readonly timer: Timer } | undefined;
  #outbox: DeadLetterOutbox | undefined;
  #sessions = 0;
  #countedBytes = 0;
  #isClosed = false;

  constructor(environment: ShareEnvironment, key: SharePartitionKey, partition: Partition) {
    const { host, logger, store, sequence } = environment;
    const { groupId } = key;
    this.key = key;
    this.partition = partition;
    this.#environment = environment;
    this.#sharedRead = new SharedRead(partition, host.buffers);
    this.#reader = new WindowReader(partition, this.#sharedRead);
    this.#writer = writerOf(partition);
    this.#unwatch = partition.watch((change) => this.#onPartitionChange(change));
    this.saved = new SavedWindow({
      host,
      key,
      store,
      sequence,
      writer: () => this.#writer,
      open: (stored) => {
        const { offsetReset } = this.#settings();
        return openWindow(stored, { groupId, partition, offsetReset, wallMs: host.clock.wallMs(), logger });
      },
      onProgress: () => this.#afterChange(),
    });
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  addSession(): void {
    this.#sessions++;
  }

  removeSession(): void {
    this.#sessions--;
    this.#afterChange();
  }

  /** Calls `wake` when records may have become available, and on closing. Returns an unsubscribe function. */
  watch(wake: () => void): () => void {
    this.#watchers.add(wake);
    return () => this.#watchers.delete(wake);
  }

  availableRecords(settings: ShareGroupSettings): number {
    return this.saved.window?.countAvailable({ from: 0, to: this.#endOffset(settings) }, settings) ?? 0;
  }

  availableBytes(settings: ShareGroupSettings): number {
    const [from, to] = [this.#nextAvailable(settings), this.#endOffset(settings)];
    return from < to ? this.partition.log.availableBytes(from, to) : 0;
  }

  /** The most that a read of the next available records can return. Undefined if that needs no file. */
  fileBytesMax(settings: ShareGroupSettings): number | undefined {
    if (this.availableBytes(settings) < Infinity) return undefined;
    return this.partition.log.readBytesMax(this.#nextAvailable(settings));
  }

  /** Resolves with NONE if there was nothing to read. A delivery is empty if all that was read had to be skipped. */
  deliver(request: DeliveryRequest): Promise<Delivery | ErrorCode> {
    this.#sharedRead.addDelivery();
    return this.#readSlot.run(async () => {
      // Lets the other fetches that waited for the same write arrive, so that they share the read.
      await Promise.resolve();
      const batches = new ReadBatches(this.#environment.host.buffers);
      try {
        return await this.#readAndAcquire(request, batches);
      } finally {
        batches.release();
        this.#sharedRead.removeDelivery();
      }
    });
  }

  /** The batches must be well-formed. They take effect at once, and are confirmed when that is durable. */
  async acknowledge(memberId: string, batches: readonly AcknowledgementBatch[]): Promise<Refusal | undefined> {
    const { host, sequence } = this.#environment;
    const { window } = this.saved;
    if (window === undefined) return NOTHING_HELD;
    const refusal = window.acknowledge(memberId, batches, this.#settings(), host.clock.monotonicMs());
    if (refusal !== undefined) return refusal;
    const saving = this.saved.save(sequence.next(), ACKNOWLEDGE_TIMEOUT_MS);
    this.#afterChange();
    return refusalOfSave(await saving);
  }

  releaseAll(memberId: string): void {
    if (this.#isClosed) return;
    this.saved.window?.releaseAll(memberId, this.#settings());
    this.#afterChange();
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#unwatch();
    this.#expiry?.timer.cancel();
    this.#outbox?.close();
    this.saved.close();
    this.#countBytes(0);
    this.#environment.onClosed(this);
    for (const wake of this.#watchers) wake();
  }

  async #readAndAcquire(request: DeliveryRequest, batches: ReadBatches): Promise<Delivery | ErrorCode> {
    const { window } = this.saved;
    // Without that write, another leader could have confirmed acknowledgements that this window knows nothing of.
    if (window === undefined || !this.saved.isSavedSince(request.arrivedAt)) return ErrorCode.NONE;
    const error = await this.#reader.read(window, request, request.settings, batches);
    if (batches.pieces.length === 0) return error;
    await batches.skipToFirstRecord(this.partition.log.work);
    const isCurrent = !this.#isClosed && this.saved.window === window;
    if (!isCurrent || !request.isWanted()) return ErrorCode.NONE;
    const { memberId, recordsMax, sharesResponse } = request;
    const { finishesBatch, settings } = request.fitToMemory();
    const acquired = window.acquire(
      batches.pieces,
      { memberId, recordsMax, finishesBatch, sharesResponse },
      settings,
      this.#environment.host.clock.monotonicMs(),
    );
    this.#afterChange();
    return { acquired, chunks: batches.chunksOf(acquired), readBytes: batches.bytes };
  }

  #onPartitionChange(change: PartitionChange): void {
    if (!this.partition.isLeader) {
      this.close();
      return;
    }
    if (!hasSameEpochs(this.#writer, this.partition)) this.#writer = writerOf(this.partition);
    if (change === "highWatermark") this.#wakeIfAvailable();
    if (change === "logStart") this.#afterChange();
  }

  #afterChange(): void {
    if (this.#isClosed) return;
    const { window } = this.saved;
    window?.dropBelow(this.partition.log.startOffset);
    for (const { event, offsets } of window?.events.splice(0) ?? []) this.#environment.onEvent(this, event, offsets);
    this.#countBytes(window?.bytes ?? 0);
    const expiryMs = window?.nextExpiryMs ?? Infinity;
    this.#expireAt(expiryMs);
    this.saved.saveChanges();
    this.#wakeIfAvailable();
    const awaitsLetters = window?.awaitsLetters === true;
    if (awaitsLetters) (this.#outbox ??= this.#newOutbox()).start(window);
    const isUsed = this.#sessions > 0 || expiryMs < Infinity || awaitsLetters;
    if (!isUsed && !this.saved.isBusy) this.close();
  }

  #newOutbox(): DeadLetterOutbox {
    const { host, sequence, letters: writer } = this.#environment;
    const source = { groupId: this.key.groupId, partition: this.partition };
    return new DeadLetterOutbox({
      host,
      source,
      saved: this.saved,
      sequence,
      writer,
      onProgress: () => this.#afterChange(),
    });
  }

  /** A timer that fires too early sets the next one, so most acknowledgements leave it alone. */
  #expireAt(atMs: number): void {
    if (atMs >= (this.#expiry?.atMs ?? Infinity)) return;
    const { clock, timers } = this.#environment.host;
    this.#expiry?.timer.cancel();
    const timer = timers.after(Math.max(1, atMs - clock.monotonicMs()), () => {
      this.#expiry = undefined;
      this.saved.window?.expireLocks(clock.monotonicMs(), this.#settings());
      this.#afterChange();
    });
    this.#expiry = { atMs, timer };
  }

  #wakeIfAvailable(): void {
    if (this.#watchers.size === 0) return;
    const settings = this.#settings();
    if (this.#nextAvailable(settings) < this.#endOffset(settings)) for (const wake of this.#watchers) wake();
  }

  #countBytes(bytes: number): void {
    this.#environment.onResized(bytes - this.#countedBytes);
    this.#countedBytes = bytes;
  }

  #nextAvailable(settings: ShareGroupSettings): number {
    return this.saved.window?.nextAvailable(0, settings) ?? Infinity;
  }

  #endOffset(settings: ShareGroupSettings): number {
    return this.partition.boundOf(readBoundOf(settings));
  }

  #settings(): ShareGroupSettings {
    return this.#environment.settingsOf(this.key.groupId);
  }
}

function writerOf({ leaderEpoch, log }: Partition): StateWriter {
  return { leaderEpoch, epochStarts: log.epochs.slice(-EPOCH_STARTS_MAX) };
}

function hasSameEpochs(writer: StateWriter, { leaderEpoch, log }: Partition): boolean {
  return writer.leaderEpoch === leaderEpoch && writer.epochStarts.at(-1)?.epoch === log.latestEpoch;
}

function refusalOfSave(error: ErrorCode): Refusal | undefined {
  if (error === ErrorCode.NONE) return undefined;
  if (error === ErrorCode.COORDINATOR_NOT_AVAILABLE)
    return refused(
      error,
      "The group's coordinator has not stored the acknowledgement in time. The records may be delivered again.",
    );
  return refused(
    ErrorCode.NOT_LEADER_OR_FOLLOWER,
    "The partition has a new leader, or the group's offsets were changed. The records may be delivered again.",
  );
}
