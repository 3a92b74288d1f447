import { nextTurn, Sleeper } from "../../../host/wait.ts";
import { must } from "../../../lib/assert.ts";
import type { ShareGroupSettings } from "../../config/share-group-config.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import type { RecordsLease } from "../../replication/fetch.ts";
import { FILE_READS_MAX } from "../../replication/response-reads.ts";
import type { Delivery, DeliveryRequest, SharePartition } from "../../share/share-partition.ts";
import type { SessionPartition, ShareSession } from "./share-session.ts";
import type { ShareView } from "./share-view.ts";

/** How long a fetch waits for the coordinator, whatever its own time limit. After that it is empty, and has no error. */
const SAVE_TIMEOUT_MS = 5000;
/** Only a write shows that an operator has changed the offsets, so even a partition with no records gets one this often. */
const IDLE_SAVE_MS = 60_000;
/** While the memory for client state is used up, windows shrink to this width, and queues go on more slowly. */
const SCARCE_RECORD_LOCKS = 100;

export interface FetchLimits {
  readonly recordsMax: number;
  readonly finishesBatch: boolean;
  readonly bytesMin: number;
  readonly bytesMax: number;
  readonly waitMsMax: number;
  readonly lease: RecordsLease;
  readonly settings: ShareGroupSettings;
}

interface Target {
  readonly entry: SessionPartition;
  /** Its place in the session. */
  readonly index: number;
  readonly share: SharePartition;
}

/** What one partition may add to the response. */
interface Read {
  readonly target: Target;
  readonly recordsMax: number;
  readonly bytesMax: number;
}

/** One fetch of a share session, which waits until it has acquired records. Source: DelayedShareFetch at 4.4.0. */
export class SessionFetch {
  readonly results = new Map<SessionPartition, Delivery | ErrorCode>();
  readonly #view: ShareView;
  readonly #session: ShareSession;
  readonly #epoch: number;
  readonly #arrivedAt: number;
  readonly #deadlineMs: number;
  readonly #sleeper: Sleeper;
  #limits: FetchLimits;
  #targets: Target[] = [];
  #hasNews = false;
  #hasAnswer = false;

  constructor(view: ShareView, session: ShareSession, limits: FetchLimits, arrivedAt: number) {
    const { clock, timers } = view.services.host;
    this.#view = view;
    this.#session = session;
    this.#limits = limits;
    this.#epoch = session.epoch;
    this.#arrivedAt = arrivedAt;
    this.#deadlineMs = clock.monotonicMs() + limits.waitMsMax;
    this.#sleeper = new Sleeper(timers);
  }

  /** No lock starts before `acknowledging` has settled, because the response waits for that too. */
  async run(acknowledging: Promise<unknown>): Promise<void> {
    this.#fitToMemory();
    await this.#findTargets();
    const wake = (): void => {
      this.#hasNews = true;
      this.#sleeper.wake();
    };
    const stops = this.#targets.map(({ share }) => share.watch(wake));
    if (this.#isWanted()) this.#session.wake = wake;
    try {
      if (this.#targets.length > 0) await this.#acquireOrWait(acknowledging);
    } finally {
      for (const stop of stops) stop();
      if (this.#session.wake === wake) this.#session.wake = undefined;
    }
  }

  async #acquireOrWait(acknowledging: Promise<unknown>): Promise<void> {
    const { clock, timers } = this.#view.services.host;
    const isCoordinatorAway = !(await this.#save(this.#targets.filter((target) => this.#mayBeStale(target))));
    if (isCoordinatorAway && clock.monotonicMs() >= this.#deadlineMs) return;
    while (this.#isWanted()) {
      this.#hasNews = false;
      const isDue = clock.monotonicMs() >= this.#deadlineMs;
      const chosen = isDue || this.#hasEnoughBytes() ? await this.#choose() : [];
      const isSaved = await this.#save(chosen);
      await acknowledging;
      await this.#acquireFrom(chosen);
      for (const target of this.#targets)
        if (target.share.isClosed) this.#fail(target, ErrorCode.NOT_LEADER_OR_FOLLOWER);
      if (isDue || this.#hasAnswer) return;
      const leftMs = this.#deadlineMs - clock.monotonicMs();
      if (!isSaved && leftMs <= 0) return;
      if (this.#mustWait(chosen)) await this.#sleeper.sleep(Math.max(0, leftMs));
      await nextTurn(timers);
    }
  }

  /** If other members were first to the chosen partitions, those that were not chosen may still have records. */
  #mustWait(chosen: readonly Target[]): boolean {
    return !this.#hasNews && chosen.every(({ share }) => share.availableRecords(this.#limits.settings) > 0);
  }

  /** False once the session has ended, or has had a later request on another connection. */
  readonly #isWanted = (): boolean => this.#session.isOpen && this.#session.epoch === this.#epoch;

  readonly #fitToMemory = (): FetchLimits => {
    const { services, context } = this.#view;
    if (!services.limit.admits(context, "ongoing")) {
      const settings = { ...this.#limits.settings, recordLocksMax: SCARCE_RECORD_LOCKS };
      this.#limits = { ...this.#limits, finishesBatch: false, settings };
    }
    return this.#limits;
  };

  async #findTargets(): Promise<void> {
    const { services, context } = this.#view;
    const { groupId, partitions, nextIndex } = this.#session;
    const [first, last]: [Target[], Target[]] = [[], []];
    await context.pace.map(partitions.values(), (entry, index) => {
      if (!this.#isWanted()) return;
      const partition = this.#view.findLed(entry);
      if (typeof partition === "number") {
        this.#fail({ entry }, partition);
        return;
      }
      if (entry.share === undefined || entry.share.isClosed) {
        entry.share = services.partitions.open(
          { groupId, topicId: entry.topicId, partition: entry.partition },
          partition,
        );
        entry.share.addSession();
      }
      (index >= nextIndex ? first : last).push({ entry, index, share: entry.share });
    });
    this.#targets = first.concat(last);
  }

  #mayBeStale({ entry, share: { saved } }: Target): boolean {
    const idleMs = this.#view.services.host.clock.monotonicMs() - saved.savedMs;
    return !saved.isSavedSince(entry.addedAt) || idleMs >= IDLE_SAVE_MS;
  }

  #hasEnoughBytes(): boolean {
    const { bytesMin, settings } = this.#limits;
    return (
      bytesMin <= 1 || this.#targets.reduce((sum, { share }) => sum + share.availableBytes(settings), 0) >= bytesMin
    );
  }

  /** Each partition costs a write, so no more are chosen than the fetch needs. */
  async #choose(): Promise<Target[]> {
    let wanted = this.#limits.recordsMax;
    const chosen = await this.#view.context.pace.filter(this.#targets, ({ entry, share }) => {
      if (wanted <= 0 || this.results.has(entry)) return false;
      const available = share.availableRecords(this.#limits.settings);
      wanted -= available;
      return available > 0;
    });
    // A last attempt gets a response to itself, after the partitions whose turn comes first.
    const failing = chosen.findIndex(({ share }) => share.saved.window?.needsOwnResponse(this.#limits.settings));
    return failing < 0 ? chosen : chosen.slice(0, Math.max(1, failing));
  }

  /** Resolves with false if the coordinator has answered for none of them in time. */
  async #save(targets: readonly Target[]): Promise<boolean> {
    if (targets.length === 0) return true;
    const errors = await this.#view.context.pace.map(targets, async (target) => {
      const { saved } = target.share;
      let error = await saved.save(this.#arrivedAt, SAVE_TIMEOUT_MS);
      // The second attempt loads what someone else has written.
      if (error === ErrorCode.FENCED_STATE_EPOCH) error = await saved.save(this.#arrivedAt, SAVE_TIMEOUT_MS);
      if (error === ErrorCode.FENCED_LEADER_EPOCH) this.#fail(target, ErrorCode.NOT_LEADER_OR_FOLLOWER);
      return error;
    });
    return errors.some((error) => error !== ErrorCode.COORDINATOR_NOT_AVAILABLE);
  }

  async #acquireFrom(targets: readonly Target[]): Promise<void> {
    const { pace } = this.#view.context;
    const { lease } = this.#limits;
    let { recordsMax } = this.#limits;
    let heldBytes = 0;
    for (let at = 0; at < targets.length;) {
      const bytesMax = Math.min(this.#limits.bytesMax, lease.room) - heldBytes;
      if (recordsMax <= 0 || bytesMax <= 0) return;
      // Other fetches go on while this one reads a file.
      lease.hold(heldBytes + bytesMax);
      const minOneMessage = heldBytes === 0;
      const together = minOneMessage ? [] : this.#smallBacklogs(targets, at, { recordsMax, bytesMax });
      const reads = together.length > 1 ? together : [{ target: must(targets[at], "a target"), recordsMax, bytesMax }];
      const place = { minOneMessage, sharesResponse: targets.length > 1 };
      for (const delivery of await Promise.all(reads.map((read) => this.#deliver(read, place)))) {
        heldBytes += delivery?.readBytes ?? 0;
        for (const { firstOffset, lastOffset } of delivery?.acquired ?? []) recordsMax -= lastOffset - firstOffset + 1;
      }
      lease.hold(heldBytes);
      at += reads.length;
      if (pace.spend(reads.length)) await pace.pause();
    }
  }

  /**
   * The next partitions whose records are in files, as far as all of those fit the fetch. They are read at the same
   * time, because each read takes a turn of the event loop.
   */
  #smallBacklogs(targets: readonly Target[], from: number, room: Omit<Read, "target">): Read[] {
    const { lease, settings } = this.#limits;
    const countMax = Math.max(0, FILE_READS_MAX - lease.fileReads.count);
    const left = { ...room };
    const reads: Read[] = [];
    for (const target of targets.slice(from, from + countMax)) {
      const bytesMax = target.share.fileBytesMax(settings);
      if (bytesMax === undefined || bytesMax > left.bytesMax) break;
      const recordsMax = target.share.availableRecords(settings);
      if (recordsMax > left.recordsMax) break;
      reads.push({ target, recordsMax, bytesMax });
      left.recordsMax -= recordsMax;
      left.bytesMax -= bytesMax;
    }
    return reads;
  }

  /** Resolves with undefined if no record was acquired. */
  async #deliver(
    { target, recordsMax, bytesMax }: Read,
    { minOneMessage, sharesResponse }: Pick<DeliveryRequest, "minOneMessage" | "sharesResponse">,
  ): Promise<Delivery | undefined> {
    const { lease, settings } = this.#limits;
    this.#session.nextIndex = target.index + 1;
    lease.fileReads.count++;
    const delivery = await target.share
      .deliver({
        memberId: this.#session.memberId,
        recordsMax,
        bytesMax,
        minOneMessage,
        sharesResponse,
        settings,
        arrivedAt: this.#arrivedAt,
        isWanted: this.#isWanted,
        fitToMemory: this.#fitToMemory,
      })
      .finally(() => lease.fileReads.count--);
    if (typeof delivery === "number") this.#fail(target, delivery);
    if (typeof delivery === "number" || delivery.acquired.length === 0) return undefined;
    this.results.set(target.entry, delivery);
    this.#hasAnswer = true;
    const bytes = delivery.chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    target.share.partition.traffic.fetched(bytes, false);
    return delivery;
  }

  #fail({ entry }: Pick<Target, "entry">, error: ErrorCode): void {
    if (error === ErrorCode.NONE || this.results.has(entry)) return;
    this.results.set(entry, error);
    // A lasting error does not end the wait, or the client would fetch without a pause.
    if (!entry.mustReport) this.#hasAnswer = true;
  }
}
