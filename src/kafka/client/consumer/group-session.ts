import { errorCode } from "../../../lib/error.ts";
import type { GroupMetadata } from "../group-offsets.ts";
import type { GroupSource } from "./consumer-options.ts";
import type { ConsumerContext } from "./context.ts";
import { GroupMember, type Assignment } from "./group-member.ts";

/** Commit and heartbeat errors after which the member must rejoin. */
const REJOIN: ReadonlySet<string> = new Set(["REBALANCE_IN_PROGRESS", "ILLEGAL_GENERATION", "UNKNOWN_MEMBER_ID"]);

/** Decides when a consumer joins its group, sends heartbeats, commits and leaves. `GroupMember` sends the requests. */
export class GroupSession {
  readonly member: GroupMember;
  readonly #context: ConsumerContext;
  readonly #source: GroupSource;
  /** The subscribed topics (named or matched); `#shape` also encodes their partition counts. */
  #topics: readonly string[] = [];
  #shape = "";
  /** Set while this member owns an assignment. */
  #assignment: Assignment | undefined;
  #mustJoin = true;
  #polling = false;
  /** When it last sent a heartbeat, committed, and ended a poll. */
  #heartbeatMs = 0;
  #committedMs = 0;
  #polledMs = 0;

  constructor(context: ConsumerContext, source: GroupSource) {
    this.#context = context;
    this.#source = source;
    const { groupId, instanceId, sessionTimeoutMs, pollIntervalMsMax: rebalanceTimeoutMs, assignors } = source;
    this.member = new GroupMember(context.client, {
      groupId,
      topics: [],
      instanceId,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      ...(assignors !== undefined && { assignors }),
    });
  }

  get isAssigned(): boolean {
    return this.#assignment !== undefined;
  }

  get autoCommits(): boolean {
    return this.#source.autoCommitMs !== undefined;
  }

  get metadata(): GroupMetadata | undefined {
    if (this.#assignment === undefined) return undefined;
    const { groupId, instanceId } = this.#source;
    const { memberId, generation } = this.#assignment;
    return { groupId, memberId, generation, instanceId };
  }

  pollStarted(): void {
    this.#polling = true;
  }

  pollEnded(): void {
    this.#polling = false;
    this.#polledMs = this.#nowMs;
  }

  /** Any member rejoins when its topics change; the group leader also rejoins when a partition count changes. */
  subscribe(topics: readonly string[]): void {
    const shape = topics.map((topic) => `${topic} ${this.#context.client.partitionsOf(topic).length}`).join(",");
    const changed = topics.join(",") !== this.#topics.join(",");
    const grown =
      this.#assignment !== undefined &&
      this.#assignment.leaderId === this.#assignment.memberId &&
      shape !== this.#shape;
    this.#shape = shape;
    if (changed) {
      this.#topics = topics;
      this.member.subscribe(topics);
    }
    if (changed || grown) this.#mustJoin = true;
  }

  /** Starts the join, commit or heartbeat that is due. It joins only during a poll. */
  advance(nowMs: number): void {
    const { tasks, partitions } = this.#context;
    const { heartbeatMs, autoCommitMs } = this.#source;
    if (this.#mustJoin && this.#polling && this.#topics.length > 0) tasks.run("join", () => this.#join());
    const isStable = this.isAssigned && this.member.generation >= 0 && !tasks.isBusy("join");
    if (!isStable) return;
    const isTimeToCommit = autoCommitMs !== undefined && nowMs - this.#committedMs >= autoCommitMs;
    if (isTimeToCommit && partitions.hasUncommitted) tasks.run("commit", () => this.commit());
    if (nowMs - this.#heartbeatMs < heartbeatMs) return;
    this.#heartbeatMs = nowMs;
    tasks.run("heartbeat", () => this.#heartbeatOrLeave(nowMs));
  }

  async commit(): Promise<void> {
    const { partitions } = this.#context;
    const offsets = partitions.uncommitted;
    if (offsets.length === 0) return;
    this.#committedMs = this.#nowMs;
    try {
      await this.member.commit(offsets);
    } catch (error) {
      if (REJOIN.has(errorCode(error) ?? "")) this.#mustJoin = true;
      throw error;
    }
    partitions.markCommitted(offsets);
  }

  async close(): Promise<void> {
    const { tasks } = this.#context;
    if (this.isAssigned && this.autoCommits) await tasks.attempt(() => this.commit());
    await tasks.attempt(() => this.member.leave());
  }

  get #nowMs(): number {
    return this.#context.client.host.clock.monotonicMs();
  }

  async #join(): Promise<void> {
    const { tasks, partitions } = this.#context;
    // Try to commit before the partitions are reassigned.
    if (this.isAssigned && this.autoCommits) await tasks.attempt(() => this.commit());
    this.#revokeAll();
    const topics = this.#topics;
    const assignment = await this.member.join();
    if (tasks.isClosed) return tasks.attempt(() => this.member.leave());
    this.#assignment = assignment;
    // If the subscription changed during the join, join again.
    this.#mustJoin = this.#topics !== topics;
    const nowMs = this.#nowMs;
    this.#heartbeatMs = nowMs;
    this.#committedMs = nowMs;
    for (const owned of assignment.partitions) partitions.assign(owned, "committed");
    this.#tick();
  }

  async #heartbeatOrLeave(nowMs: number): Promise<void> {
    const hasStoppedPolling = !this.#polling && nowMs - this.#polledMs >= this.#source.pollIntervalMsMax;
    if (hasStoppedPolling) {
      this.#revokeAll();
      await this.member.leave();
    } else if ((await this.member.heartbeat()) === "rejoin") this.#mustJoin = true;
  }

  /** Keeps heartbeats and commits going between polls, with a single timer. */
  #tick(): void {
    this.#context.tasks.schedule("tick", this.#source.heartbeatMs, () => {
      if (!this.isAssigned) return;
      this.advance(this.#nowMs);
      this.#tick();
    });
  }

  #revokeAll(): void {
    this.#mustJoin = true;
    this.#context.partitions.revokeAll();
    this.#assignment = undefined;
  }
}
