import type { Decoded, Input } from "../../codec/schema.ts";
import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import { KDC_ACTION, KdcUnreachable } from "../../host/kerberos/errors.ts";
import type { Logger } from "../../host/log.ts";
import { scaledTo } from "../../host/memory.ts";
import { WORK_KINDS } from "../../host/scheduler/work-kinds.ts";
import { nextTurn, Sleeper } from "../../host/wait.ts";
import { AssertionFailure, assertNever } from "../../lib/assert.ts";
import { isOperational, toError } from "../../lib/error.ts";
import { Slots } from "../../lib/async/slots.ts";
import { TaskGroup } from "../../lib/async/task-group.ts";
import { batchesOf } from "../../lib/collections/lists.ts";
import type { Link, PeerLink } from "../client/connection/peer-link.ts";
import type { Api } from "../protocol/api.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { fetch } from "../protocol/messages/fetch.ts";
import { listOffsets } from "../protocol/messages/list-offsets.ts";
import { offsetForLeaderEpoch } from "../protocol/messages/offset-for-leader-epoch.ts";
import { refused } from "../records/validate.ts";
import {
  FetcherCore,
  type Followed,
  type FetcherConfig,
  type FetcherStep,
  type FollowerOutcome,
  type Truncation,
} from "./fetcher-core.ts";
import type { FollowedReplica, FollowerAppended, FollowerData } from "./ports.ts";

/** The API versions of inter.broker.protocol.version 2.7. */
const versions = { fetch: 12, listOffsets: 5, offsetForLeaderEpoch: 3 } as const;

/** A follower may learn of a leader before its address, and lose a leader before it learns of the next. */
const UNREACHABLE_GRACE_MS = 1000;
/**
 * A removal takes dozens of turns of the event loop, and its partition commits nothing meanwhile. More at once would
 * make other disk I/O, and the next LeaderAndIsr, wait too long behind them.
 */
const REMOVALS_AT_ONCE = { min: 32, max: 256 } as const;
/** A partition whose removal has ended joins the next fetch, so the current one must not wait for long. */
const FETCH_WAIT_MS_DURING_REMOVALS = 50;
const APPENDS_PER_TURN = WORK_KINDS.followerAppends.itemsEach;

type FetchedData = ReturnType<FetcherCore["fetched"]>;

export interface ReplicaFetcherOptions {
  readonly host: Host;
  readonly leader: number;
  readonly rules: FetcherConfig;
  readonly link: Link & Pick<PeerLink, "disconnect">;
  /** Asked before records are appended to a replica that lacks committed ones. On false, they are dropped. */
  readonly mayCatchUp?: ((replica: FollowedReplica, data: FollowerData) => boolean) | undefined;
}

/**
 * Replicates partitions from one leader by executing the steps of `FetcherCore` in sequence. A fetch offset
 * acknowledges everything before it, so the next fetch is sent only after the previous response has been written.
 * Steps that remove records wait for fsyncs, so they run in the background while the other partitions are fetched.
 * Source: AbstractFetcherThread.doWork, ReplicaFetcherBlockingSend.
 */
export class ReplicaFetcher {
  /** Resolves when `run` has ended. */
  readonly ended: Promise<void>;
  readonly #options: ReplicaFetcherOptions;
  readonly #log: Logger;
  readonly #core: FetcherCore;
  /** Truncations and appends in progress, by partition. */
  readonly #busy = new Map<string, Promise<void>>();
  readonly #removals: TaskGroup;
  readonly #removalTurns: Slots;
  readonly #unreachable: Condition;
  readonly #sleeper: Sleeper;
  #closed = false;
  #end: () => void = () => undefined;

  constructor(options: ReplicaFetcherOptions) {
    this.#options = options;
    this.#sleeper = new Sleeper(options.host.timers);
    this.#log = options.host.log.child("replica-fetcher");
    this.#unreachable = new Condition(options.host, this.#log, { graceMs: UNREACHABLE_GRACE_MS });
    this.#removals = new TaskGroup((error) => options.host.fail(error));
    // Each has buffers of its own.
    this.#removalTurns = new Slots(Math.max(REMOVALS_AT_ONCE.min, scaledTo(options.host.memory, REMOVALS_AT_ONCE.max)));
    this.#core = new FetcherCore(options.rules);
    this.ended = new Promise((resolve) => {
      this.#end = resolve;
    });
  }

  get size(): number {
    return this.#core.size;
  }

  get leader(): number {
    return this.#options.leader;
  }

  get followed(): readonly Followed[] {
    return this.#core.followed;
  }

  follow(name: string, replica: FollowedReplica, leaderEpoch: number): void {
    this.#core.follow(name, replica, leaderEpoch);
    this.#sleeper.wake();
  }

  /**
   * Stops fetching these partitions. No new truncation or append starts after the call; resolves when those in progress
   * have finished. Never waits for the leader.
   */
  async unfollow(names: Iterable<string>): Promise<void> {
    const busy: Promise<void>[] = [];
    for (const name of names) {
      this.#core.unfollow(name);
      const work = this.#busy.get(name);
      if (work !== undefined) busy.push(work);
    }
    // No wake-up is needed: if the session has partitions to forget, a fetch is already in flight.
    await Promise.all(busy);
  }

  /** Aborts the request in flight. Await `ended` for local work to finish. */
  close(): void {
    this.#closed = true;
    this.#unreachable.end("Stopped following the unreachable leader", { leader: this.#options.leader });
    this.#core.unfollowAll();
    this.#options.link.close();
    this.#sleeper.wake();
  }

  /** Runs until the fetcher is closed. */
  async run(): Promise<void> {
    try {
      while (!this.#closed) {
        const step = this.#core.next(this.#nowMs());
        this.#flushLog();
        await this.#execute(step);
        this.#flushLog();
        if (this.#core.shouldReconnect) this.#options.link.disconnect();
        this.#core.shouldReconnect = false;
      }
      await this.#removals.settled();
    } finally {
      this.#end();
    }
  }

  #nowMs(): number {
    return this.#options.host.clock.monotonicMs();
  }

  #execute(step: FetcherStep): Promise<unknown> {
    switch (step.kind) {
      case "idle":
        return this.#sleeper.sleep(Math.max(0, step.untilMs - this.#nowMs()));
      case "truncate":
        return this.#truncateAll(step.truncations);
      case "restart":
        this.#removeLater(step.followed, () => this.#restart(step.followed, step.offset));
        return Promise.resolve();
      case "epochs":
        return this.#exchange(offsetForLeaderEpoch, versions.offsetForLeaderEpoch, step.request, (response) =>
          this.#core.onEpochsResponse(step.requested, response, this.#nowMs()),
        );
      case "offsets":
        return this.#exchange(listOffsets, versions.listOffsets, step.request, (response) =>
          this.#core.onOffsetsResponse(step.requested, response, this.#nowMs()),
        );
      case "fetch":
        return this.#fetch(step.request);
      default:
        return assertNever(step);
    }
  }

  // ---- requests to the leader

  #fetch(request: Input<typeof fetch.request>): Promise<void> {
    const isShortened = this.#removals.size > 0 && request.maxWaitMs > FETCH_WAIT_MS_DURING_REMOVALS;
    const sent = isShortened ? { ...request, maxWaitMs: FETCH_WAIT_MS_DURING_REMOVALS } : request;
    return this.#exchange(fetch, versions.fetch, sent, (response) => this.#append(response));
  }

  /** After a failure, the next request reconnects to the leader's latest known address. */
  #exchange<A extends Api>(
    api: A,
    version: number,
    request: Input<A["request"]>,
    onResponse: (response: Decoded<A["response"]>) => void | Promise<void>,
  ): Promise<void> {
    return this.#options.link.send(api, version, request).then(
      (response) => {
        this.#unreachable.end("Leader is reachable again", { leader: this.#options.leader });
        return onResponse(response);
      },
      (thrown: unknown) => {
        if (!isOperational(thrown)) throw thrown;
        this.#reportUnreachable(api, toError(thrown));
        this.#core.unreachable(this.#nowMs());
      },
    );
  }

  #reportUnreachable(api: Api, error: Error): void {
    if (this.#closed) return;
    this.#unreachable.holds(() => ({
      message: "Leader is unreachable, retrying",
      reason: error.message,
      action:
        error instanceof KdcUnreachable
          ? KDC_ACTION
          : "Start that broker. If it is running, check its advertised.listeners and the firewall",
      fields: { leader: this.#options.leader, api: api.name },
    }));
  }

  // ---- local work

  /** Waits only for the truncations that remove no record, which is most of them. */
  async #truncateAll(truncations: readonly Truncation[]): Promise<void> {
    await this.#options.host.scheduler.background().map(truncations, (truncation) => {
      if (!this.#core.isCurrent(truncation.followed)) return undefined;
      if (truncation.offset >= truncation.endOffset) return this.#truncate(truncation);
      return this.#removeLater(truncation.followed, () => this.#truncate(truncation));
    });
  }

  #removeLater(followed: Followed, remove: () => Promise<void>): void {
    this.#removals.run(() =>
      this.#removalTurns.run(async () => {
        if (!this.#core.isCurrent(followed)) return;
        await remove();
        this.#flushLog();
        this.#sleeper.wake();
      }),
    );
  }

  #truncate(truncation: Truncation): Promise<void> {
    const { followed, offset } = truncation;
    return this.#work(followed, async () => {
      this.#core.truncated(
        truncation,
        await this.#outcome(followed, () => followed.replica.truncate(followed.leaderEpoch, offset)),
      );
    });
  }

  #restart(followed: Followed, offset: number): Promise<void> {
    return this.#work(followed, async () => {
      this.#core.restarted(
        followed,
        await this.#outcome(followed, () => followed.replica.restartAt(followed.leaderEpoch, offset)),
      );
    });
  }

  /**
   * Starts the appends synchronously, unless they are very many, and returns a promise if some are not written yet. The
   * logs retain any buffers they still need, so the response buffer is then released.
   */
  #append(response: Decoded<typeof fetch.response>): Promise<void> | void {
    const fetched = this.#core.fetched(response, this.#nowMs());
    const unwritten = fetched.length > APPENDS_PER_TURN ? [this.#appendInTurns(fetched)] : this.#startAppends(fetched);
    if (unwritten.length > 0) return Promise.all(unwritten).then(() => this.#release(response));
    return this.#release(response);
  }

  async #appendInTurns(fetched: FetchedData): Promise<void> {
    const unwritten: Promise<unknown>[] = [];
    for (const batch of batchesOf(fetched, APPENDS_PER_TURN)) {
      if (unwritten.length > 0) await nextTurn(this.#options.host.timers);
      unwritten.push(Promise.all(this.#startAppends(batch)));
    }
    await Promise.all(unwritten);
  }

  #startAppends(fetched: FetchedData): Promise<void>[] {
    const unwritten: Promise<void>[] = [];
    const nowMs = this.#nowMs();
    for (const { followed, data } of fetched) {
      // An earlier append may have failed and taken a whole log directory offline.
      if (!this.#core.isCurrent(followed)) continue;
      const admitted = this.#core.admit(followed, data, nowMs);
      const isCatchingUp = admitted.records.length > 0 && followed.offset < admitted.highWatermark;
      if (isCatchingUp && this.#options.mayCatchUp?.(followed.replica, admitted) === false) continue;
      const work = this.#appendOne(followed, admitted);
      if (work !== undefined) unwritten.push(this.#work(followed, () => work));
    }
    return unwritten;
  }

  #release(response: Decoded<typeof fetch.response>): void {
    const records = anyRecordsOf(response);
    if (records !== undefined) this.#options.host.buffers.release(records);
  }

  /** Returns undefined if the append completed synchronously, which is the usual case. */
  #appendOne(followed: Followed, data: FollowerData): Promise<void> | undefined {
    const { appended, written } = this.#tryAppend(followed, data);
    if (appended.kind === "restart") return this.#restartAndAppend(followed, data, appended.at);
    this.#reportAppend(followed, appended);
    return written;
  }

  /** Handles an empty log whose leader's log starts inside a batch, by restarting it at that batch's base offset. */
  async #restartAndAppend(followed: Followed, data: FollowerData, at: number): Promise<void> {
    const outcome = await this.#outcome(followed, () => followed.replica.restartAt(followed.leaderEpoch, at));
    if (!this.#core.isCurrent(followed)) return;
    if (outcome === "failed") {
      this.#reportAppend(followed, "failed");
      return;
    }
    const { appended, written } = this.#tryAppend(followed, data);
    this.#reportAppend(
      followed,
      appended.kind === "restart"
        ? refused(
            ErrorCode.UNKNOWN_SERVER_ERROR,
            `the log was reset to offset ${at} but still cannot append the batch at offset ${appended.at}`,
          )
        : appended,
    );
    await written;
  }

  /** `written` is undefined if no write is outstanding. A failed write is reported to the core. */
  #tryAppend(
    followed: Followed,
    data: FollowerData,
  ): { appended: FollowerAppended; written: Promise<void> | undefined } {
    let done = false;
    let resolve: (() => void) | undefined;
    let failure: Error | undefined;
    const appended = followed.replica.appendAsFollower(followed.leaderEpoch, data, (error) => {
      done = true;
      failure = error;
      resolve?.();
    });
    if (appended.kind !== "appended") return { appended, written: undefined };
    if (done && failure === undefined) return { appended, written: undefined };
    const written = async (): Promise<void> => {
      if (!done) await new Promise<void>((settle) => (resolve = settle));
      if (failure !== undefined) this.#failed(followed, failure);
    };
    return { appended, written: written() };
  }

  #failed(followed: Followed, error: Error): void {
    this.#log.error("Failed to update follower log", { partition: followed.name, error });
    this.#reportAppend(followed, "failed");
  }

  #reportAppend(followed: Followed, outcome: FollowerOutcome): void {
    this.#core.appended(followed, outcome, this.#nowMs());
  }

  async #outcome(followed: Followed, task: () => Promise<void>): Promise<"done" | "failed"> {
    try {
      await task();
      return "done";
    } catch (thrown) {
      if (thrown instanceof AssertionFailure) throw thrown;
      this.#log.error("Failed to update follower log", { partition: followed.name, error: toError(thrown) });
      return "failed";
    }
  }

  #work(followed: Followed, task: () => Promise<void>): Promise<void> {
    const work = task().finally(() => {
      // The partition's next task may start as soon as this one has reported to the core.
      if (this.#busy.get(followed.name) === work) this.#busy.delete(followed.name);
    });
    this.#busy.set(followed.name, work);
    return work;
  }

  #flushLog(): void {
    if (this.#core.messages.length === 0) return;
    for (const { level, message, fields } of this.#core.messages.splice(0))
      this.#log[level](message, { leader: this.#options.leader, ...fields });
  }
}

/** Returns any view of the response's frame, or undefined if the response has no records. */
function anyRecordsOf({ responses }: Decoded<typeof fetch.response>): Buffer | undefined {
  for (const { partitions } of responses) {
    for (const { records } of partitions) if (records?.[0] !== undefined && records[0].length > 0) return records[0];
  }
  return undefined;
}
