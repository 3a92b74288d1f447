import type { Admin } from "../../admin/admin.ts";
import type { Host } from "../../host/host.ts";
import { sleep } from "../../host/wait.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import type { Step } from "../../kafka/znodes/requests.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import type { Unread } from "./format/manifest.ts";

export interface Progress {
  readonly phase: "checking" | "copying";
  readonly fraction: number;
  readonly partitionsDone: number;
  readonly partitions: number;
  readonly bytes: number;
}

export interface ZooKeeperAccess {
  readonly run: <T>(step: Step<T>) => Promise<T>;
}

/** What a backup and a restore have in common. */
export interface TransferOptions {
  readonly directory: string;
  /** Default: all. */
  readonly topics?: readonly string[] | undefined;
  /** For a backup run, the cluster has only these topics and the internal ones. */
  readonly isSelected?: (topic: string) => boolean;
  /** Default: no limit. */
  readonly bytesPerSecond?: number | undefined;
  /** How long a partition may make no progress. */
  readonly timeoutMs: number;
  readonly zookeeper?: ZooKeeperAccess | undefined;
  /** A standby judges cuts and missed tombstones by itself, and its runs are too frequent to read the source twice. */
  readonly feedsStandby?: boolean;
  /** A managed cluster gives out no users, and perhaps no ACLs or quotas. With this, that is only a warning. */
  readonly mayLackRights?: boolean;
  /** What to do about passwords that were not copied, for a command with other options than `backup`. */
  readonly passwordAdvice?: string;
  /** A standby has its own rules for groups, so what a restore would do with them is beside the point. */
  readonly omitsRestoreAdvice?: boolean;
  /** The numbers of the copies that a backup retires, to copy their topics from the start. */
  readonly abandonedCopies?: ReadonlySet<number>;
  /** By partition name, the offset of an open transaction that outlasted a run's wait. Later runs do not wait for it. */
  readonly blockedAt?: Map<string, number>;
  /** A backup has copied records of committed transactions, which end before the offset `end`. */
  readonly onTransactions?: (partition: TopicPartition, end: number) => void;
  readonly onProgress?: ((progress: Progress) => void) | undefined;
  /** A restore has dealt with `done` of its groups. */
  readonly onGroups?: (done: number, groups: number) => void;
  readonly onNotice?: (line: string) => void;
}

/** What the user is told. A problem makes the command fail, and a notice does not. */
export interface Findings {
  readonly notices: string[];
  readonly problems: string[];
}

/** What reading a backup needs. It involves no cluster. */
export interface BackupReader {
  readonly host: Host;
  notice(line: string): void;
}

/** Partitions that are copied at once. Each lane has its own connections and a few buffers. */
export const LANES = 6;
/** Admin requests that are sent at once. */
export const REQUESTS_AT_ONCE = 8;
/** After one request has timed out, the others get this long, so that a dead broker costs one timeout. */
export const SHORT_TIMEOUT_MS = 1000;
const REQUEST_BYTES_MAX = 4 * 1024 * 1024;
/** A throttled run sends about this many requests a second, so that its load is even. */
const THROTTLED_REQUESTS_PER_SECOND = 10;

/** Counts what one phase has done, and reports it. */
export class Meter {
  bytes = 0;
  #done = 0;
  #partitionsDone = 0;
  readonly #goal: { readonly phase: Progress["phase"]; readonly partitions: number; readonly total: number };
  readonly #onProgress: TransferOptions["onProgress"];

  /** `total` is in any unit that `advance` also uses. */
  constructor(phase: Progress["phase"], partitions: number, total: number, onProgress: TransferOptions["onProgress"]) {
    this.#goal = { phase, partitions, total };
    this.#onProgress = onProgress;
  }

  advance(done: number, bytes: number, partitionsDone = 0): void {
    this.#done += done;
    this.bytes += bytes;
    this.#partitionsDone += partitionsDone;
    const { phase, partitions, total } = this.#goal;
    const fraction = this.#partitionsDone === partitions || total === 0 ? 1 : Math.min(1, this.#done / total);
    this.#onProgress?.({ phase, fraction, partitionsDone: this.#partitionsDone, partitions, bytes: this.bytes });
  }
}

/** One run of a backup or restore: its clients, its throttle, and what it has to tell the user. */
export class Transfer implements BackupReader {
  readonly admin: Admin;
  readonly options: TransferOptions;
  readonly notices: string[] = [];
  /** What the run should have copied and did not. */
  readonly problems: string[] = [];
  /** The notices of possible loss that a backup stores as text. */
  readonly warnings: string[] = [];
  readonly unread: Unread = {};
  #throttledUntilMs = -Infinity;
  #failure: { readonly error: unknown } | undefined;

  constructor(admin: Admin, options: TransferOptions) {
    this.admin = admin;
    this.options = options;
  }

  get host(): Host {
    return this.admin.client.host;
  }

  get requestBytes(): number {
    const { bytesPerSecond = Infinity } = this.options;
    return Math.min(REQUEST_BYTES_MAX, Math.ceil(bytesPerSecond / THROTTLED_REQUESTS_PER_SECOND));
  }

  notice(line: string): void {
    this.notices.push(line);
    this.options.onNotice?.(line);
  }

  report({ notices, problems }: Findings): void {
    for (const line of notices) this.notice(line);
    pushAll(this.problems, problems);
  }

  /** Reports that a backup has failed to read all metadata of one kind. */
  reportUnread(kind: keyof Unread, problem: string): void {
    this.problems.push(problem);
    this.unread[kind] = problem;
  }

  warn(line: string): void {
    this.warnings.push(line);
    this.notice(line);
  }

  /** Waits until the throttle allows `bytes`. Rejects if another lane has failed. */
  async pace(bytes: number): Promise<void> {
    const { bytesPerSecond } = this.options;
    if (bytesPerSecond !== undefined) {
      const { clock, timers } = this.admin.client.host;
      const nowMs = clock.monotonicMs();
      // The time since the last request counts, but idle time does not add up to a burst.
      const earliestMs = nowMs - 1000 / THROTTLED_REQUESTS_PER_SECOND;
      this.#throttledUntilMs = Math.max(this.#throttledUntilMs, earliestMs) + (1000 * bytes) / bytesPerSecond;
      if (this.#throttledUntilMs > nowMs) await sleep(timers, this.#throttledUntilMs - nowMs);
    }
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  /** Runs `task` for each item, a few at a time. After a failure, waits for the running tasks and then rejects. */
  async inLanes<T>(items: readonly T[], task: (item: T, channel: string) => Promise<void>): Promise<void> {
    const waiting = items.toReversed();
    const lane = async (channel: string): Promise<void> => {
      try {
        for (let item = waiting.pop(); item !== undefined; item = waiting.pop()) await task(item, channel);
      } catch (error) {
        this.#failure ??= { error };
        waiting.length = 0;
      }
    };
    await Promise.all(Array.from({ length: LANES }, (_, index) => lane(`lane ${index}`)));
    if (this.#failure !== undefined) throw this.#failure.error;
  }
}
