import type { Host } from "../../../host/host.ts";
import { assertNever } from "../../../lib/assert.ts";
import { errorCode, isOperational, OperationalError } from "../../../lib/error.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { Slots } from "../../../lib/async/slots.ts";
import { toHex, type Zxid } from "../../protocol/ids.ts";
import { SNAPSHOT_SIGNATURE, snapshotSignature } from "../../protocol/quorum.ts";
import type { CommittedTransaction } from "../../store/committed-window.ts";
import type { Database } from "../../store/database.ts";
import { TreeWriter } from "../../store/snapshot-format.ts";
import { nextSlice } from "../../store/snapshots.ts";
import type { LearnerLink, Output } from "./learner-link.ts";
import { encodeLeaderPacket, encodeProposed } from "./packets.ts";
import { logBytesMax, planSync, snapshotZxid, type SyncPlan } from "./sync-plan.ts";

export interface SynchronizerOptions {
  readonly database: Database;
  /** The config keys of the same names. */
  readonly snapshotSizeFactor: number;
  readonly forceSnapshotSync: boolean;
  readonly maxConcurrentSnapshots: number;
}

export interface LearnerPosition {
  /** The learner's last logged zxid. */
  readonly lastZxid: Zxid;
  readonly observer: boolean;
  /** The leader's new epoch. */
  readonly epoch: number;
}

const FLUSH_BYTES = 64 * 1024;
/** Also flush after this long: reading many small files or a slow disk can outlast the learner's read timeout. */
const FLUSH_MS = 100;
/** Nothing is sent while log files are being sized, so a learner more than this many files behind gets a snapshot. */
const SIZED_FILES_MAX = 64;

/** Sends learners the history they are missing. Sources: LearnerHandler.syncFollower, LearnerSnapshotThrottler. */
export class Synchronizer {
  readonly #host: Host;
  readonly #options: SynchronizerOptions;
  readonly #snapshots: Slots;
  readonly #readingLog = new Set<LearnerLink>();

  constructor(host: Host, options: SynchronizerOptions) {
    this.#host = host;
    this.#options = options;
    this.#snapshots = new Slots(options.maxConcurrentSnapshots);
  }

  /** Plans the sync and queues it on the link before returning. */
  synchronize(link: LearnerLink, position: LearnerPosition): void {
    const { lastZxid, observer } = position;
    const { database, forceSnapshotSync, snapshotSizeFactor } = this.#options;
    const { tree, window, logStart } = database;
    // A read that has outlasted its learner is hung. A snapshot is sent from memory.
    const isLogHung = [...this.#readingLog].some(({ isClosed }) => isClosed);
    const plan = planSync(lastZxid, {
      lastZxid: tree.lastZxid,
      window,
      logStart: snapshotSizeFactor < 0 || isLogHung ? undefined : logStart,
      forceSnapshot: forceSnapshotSync,
    });
    this.#host.log.info("Synchronizing learner", {
      from: link.remoteHost,
      its: `0x${toHex(lastZxid)}`,
      ours: `0x${toHex(tree.lastZxid)}`,
      by: plan.kind === "history" ? plan.head.kind : plan.kind,
    });
    switch (plan.kind) {
      case "snap":
        return link.stream((output) => this.#sendSnapshot(output, position));
      case "history":
        link.send(encodeLeaderPacket(plan.head));
        for (const transaction of plan.transactions) link.send(encodeCommitted(transaction, observer));
        return;
      case "log":
        this.#readingLog.add(link);
        return link.stream((output) =>
          this.#sendLog(output, plan, position).finally(() => this.#readingLog.delete(link)),
        );
      default:
        assertNever(plan);
    }
  }

  #sendSnapshot(output: Output, { lastZxid, epoch }: LearnerPosition): Promise<void> {
    return this.#snapshots.run(async () => {
      // The learner also receives all later commits. Those made while waiting for a snapshot slot reach it twice.
      const writer = new TreeWriter(this.#options.database.tree);
      try {
        await output(encodeLeaderPacket({ kind: "snap", zxid: snapshotZxid(lastZxid, writer.zxid, epoch) }));
        for (
          let slice = nextSlice(this.#host.clock, writer);
          slice !== undefined;
          slice = nextSlice(this.#host.clock, writer)
        )
          await output(slice);
        await output([snapshotSignature.encode({ text: SNAPSHOT_SIGNATURE })]);
      } finally {
        writer.close();
      }
    });
  }

  async #sendLog(output: Output, plan: SyncPlan & { readonly kind: "log" }, position: LearnerPosition): Promise<void> {
    const { lastZxid, observer } = position;
    const { database, snapshotSizeFactor } = this.#options;
    const { walk, until, rest } = plan;
    const { clock } = this.#host;
    const bytesMax = logBytesMax(snapshotSizeFactor, await database.newestSnapshotBytes());
    if (
      bytesMax === undefined ||
      (bytesMax !== Number.POSITIVE_INFINITY && (await database.logBytesFrom(lastZxid, SIZED_FILES_MAX)) > bytesMax)
    )
      return this.#sendSnapshot(output, position);
    let begun = false;
    let gathered: Buffer[] = [];
    let gatheredBytes = 0;
    let flushedMs = clock.monotonicMs();
    const take = (transaction: CommittedTransaction): void => {
      if (walk.next(transaction.zxid) !== "send") return;
      pushAll(gathered, encodeCommitted(transaction, observer));
      gatheredBytes += transaction.payload.length;
    };
    const flush = (): Promise<void> => {
      const chunks = begun || walk.head === undefined ? gathered : [...encodeLeaderPacket(walk.head), ...gathered];
      begun = true;
      gathered = [];
      gatheredBytes = 0;
      flushedMs = clock.monotonicMs();
      return output(chunks);
    };
    try {
      for await (const transactions of database.readLog(lastZxid, until)) {
        for (const { header, payload } of transactions) take({ zxid: header.zxid, payload });
        if (gatheredBytes >= FLUSH_BYTES || (gatheredBytes > 0 && clock.monotonicMs() - flushedMs >= FLUSH_MS))
          await flush();
      }
    } catch (error) {
      // A file was purged in the meantime or is corrupt, so what was read will not connect to the committed window.
      if (!isOperational(error) || errorCode(error) === "ECANCELED") throw error;
      this.#host.log.warn("Failed to read the transaction log to sync a learner", { error });
    }
    for (const transaction of rest) take(transaction);
    if (walk.end()) return flush();
    // The gap is before the window's first transaction. Record that, so the next sync does not try the log.
    database.logBrokenBefore(until);
    if (!begun) return this.#sendSnapshot(output, position);
    throw new OperationalError(
      "ZK_LOG",
      "the transaction log is missing transactions that the learner needs; it will get a snapshot when it reconnects",
    );
  }
}

function encodeCommitted({ zxid, payload }: CommittedTransaction, observer: boolean): Buffer[] {
  if (observer) return encodeProposed("inform", zxid, payload);
  return [...encodeProposed("proposal", zxid, payload), ...encodeLeaderPacket({ kind: "commit", zxid })];
}
