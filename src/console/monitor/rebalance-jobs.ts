import { adminOf } from "../../admin/admin.ts";
import { Mover, type Progress } from "../../admin/rebalance/execute.ts";
import type { Goal } from "../../admin/rebalance/plan.ts";
import { moveToGoal } from "../../admin/rebalance/reach.ts";
import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { OperationalError, toError } from "../../lib/error.ts";

export interface JobRequest {
  readonly goal: Goal;
  /** Per broker and direction. Undefined sets no throttle. */
  readonly bytesPerSecond: number | undefined;
  readonly ignoreRacks: boolean;
}

export interface JobStatus extends Progress {
  /** `waiting` is for moves that were in progress before. */
  readonly state: "planning" | "waiting" | "moving" | "done" | "cancelled" | "failed";
  readonly startedAtMs: number;
  readonly bytesPerSecond: number | null;
  readonly leadersElected: number;
  readonly notices: readonly string[];
  readonly error: string | null;
}

const TIMEOUT_MS = 15_000;
const NOTICES_MAX = 10;

/** Runs one rebalance at a time in the background, and keeps its status for whoever asks. */
export class RebalanceJobs {
  readonly #connect: (timeoutMs: number) => KafkaClient;
  #status: JobStatus | null = null;
  #running: { readonly client: KafkaClient; readonly ended: Promise<void> } | undefined;
  #cancelling = 0;

  constructor(connect: (timeoutMs: number) => KafkaClient) {
    this.#connect = connect;
  }

  /** Of the running job, or else of the last one. */
  get status(): JobStatus | null {
    return this.#status;
  }

  /** Throws ERR_REBALANCE_IN_PROGRESS while a job runs. */
  start(request: JobRequest): JobStatus {
    if (this.#running !== undefined || this.#cancelling > 0)
      throw new OperationalError(
        "ERR_REBALANCE_IN_PROGRESS",
        "a rebalance is already running: wait for it, or cancel it",
      );
    const client = this.#connect(TIMEOUT_MS);
    this.#status = {
      state: "planning",
      startedAtMs: client.host.clock.wallMs(),
      bytesPerSecond: request.bytesPerSecond ?? null,
      movesDone: 0,
      moves: 0,
      bytesDone: 0,
      bytes: 0,
      waitingFor: [],
      leadersElected: 0,
      notices: [],
      error: null,
    };
    this.#running = { client, ended: this.#run(client, request) };
    return this.#status;
  }

  /** Ends the job, cancels every move in progress, whoever started it, and removes the throttle. Returns their number. */
  async cancel(): Promise<number> {
    const client = this.#connect(TIMEOUT_MS);
    this.#cancelling++;
    try {
      await this.close();
      const moves = await this.#mover(client, undefined).cancel();
      if (this.#status?.state !== "done") this.#update({ state: "cancelled", error: null, waitingFor: [] });
      return moves.length;
    } catch (error) {
      if (this.#status?.state !== "done") this.#update({ state: "failed", error: toError(error).message });
      throw error;
    } finally {
      this.#cancelling--;
      await client.close();
    }
  }

  /** The moves go on, throttled. The next rebalance finishes them. */
  async close(): Promise<void> {
    const running = this.#running;
    await running?.client.close();
    await running?.ended;
  }

  async #run(client: KafkaClient, { goal, bytesPerSecond, ignoreRacks }: JobRequest): Promise<void> {
    try {
      const { leadersElected } = await moveToGoal(this.#mover(client, bytesPerSecond), goal, {
        ignoreRacks,
        onWaiting: (moves) => this.#update({ state: "waiting", moves: moves.length }),
        onPlan: ({ moves }) => this.#update({ state: "moving", moves: moves.length, movesDone: 0, bytesDone: 0 }),
        onMore: (moves) => this.#update({ moves: moves.length, movesDone: 0, bytesDone: 0 }),
      });
      this.#update({ state: "done", leadersElected });
    } catch (error) {
      if (this.#cancelling === 0) this.#update({ state: "failed", error: toError(error).message });
    } finally {
      this.#running = undefined;
      await client.close();
    }
  }

  #mover(client: KafkaClient, bytesPerSecond: number | undefined): Mover {
    return new Mover(adminOf(client, TIMEOUT_MS), {
      bytesPerSecond,
      timeoutMs: TIMEOUT_MS,
      onProgress: (progress) => this.#update(progress),
      onNotice: (text) => this.#update({ notices: [...new Set(this.#status?.notices).add(text)].slice(-NOTICES_MAX) }),
    });
  }

  #update(change: Partial<JobStatus>): void {
    if (this.#status !== null) this.#status = { ...this.#status, ...change };
  }
}
