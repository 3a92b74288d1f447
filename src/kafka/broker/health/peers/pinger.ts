import type { Clock } from "../../../../host/clock.ts";
import type { TaskGroup } from "../../../../lib/async/task-group.ts";
import { responseOf, type Link } from "../../../client/connection/peer-link.ts";
import { apiVersions } from "../../../protocol/messages/api-versions.ts";
import type { HealthTiming } from "../timing.ts";

const PING = { clientSoftwareName: "", clientSoftwareVersion: "" };

/** Rejects unless the broker responds. */
export function sendPing(link: Link): Promise<unknown> {
  return link.send(apiVersions, 0, PING);
}

/** Whether the broker responds. */
export async function ping(link: Link): Promise<boolean> {
  return (await responseOf(sendPing(link))) !== undefined;
}

export interface PingerOptions {
  readonly clock: Clock;
  readonly tasks: TaskGroup;
  readonly timing: Pick<HealthTiming, "silentMs" | "lateMs">;
}

/** "unsure": there has been no response yet, or there was a gap lately. This process may be the cause. */
export type PeerState = "steady" | "unsure" | "silent";

/** Finds out whether another broker responds. */
export class Pinger {
  readonly #link: Link;
  readonly #options: PingerOptions;
  /** Since the first unanswered ping, counting only the time in which this process ran. */
  #silentMs: number | undefined;
  #isWaiting = false;
  #hasResponded = false;
  /** The time of the last response, or else that of the start. */
  #heardAtMs: number;
  #unsureUntilMs = -Infinity;

  constructor(link: Link, options: PingerOptions) {
    this.#link = link;
    this.#options = options;
    this.#heardAtMs = options.clock.monotonicMs();
  }

  /** As of the last tick. */
  get state(): PeerState {
    const { clock, timing } = this.#options;
    if ((this.#silentMs ?? 0) >= timing.silentMs) return "silent";
    const wasLate = clock.monotonicMs() < this.#unsureUntilMs;
    return this.#hasResponded && !wasLate ? "steady" : "unsure";
  }

  tick(elapsedMs: number): void {
    this.#silentMs = this.#silentMs === undefined ? 0 : this.#silentMs + elapsedMs;
    this.#noticeGap();
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    this.#options.tasks.run(async () => {
      if (await ping(this.#link)) this.#responded();
      this.#isWaiting = false;
    });
  }

  close(): void {
    this.#link.close();
  }

  #responded(): void {
    this.#noticeGap();
    this.#silentMs = undefined;
    this.#hasResponded = true;
    this.#heardAtMs = this.#options.clock.monotonicMs();
  }

  #noticeGap(): void {
    const { clock, timing } = this.#options;
    const nowMs = clock.monotonicMs();
    const gapMs = nowMs - this.#heardAtMs;
    // TCP's retransmissions back off, so the other brokers may need as long again to hear a returning peer.
    if (gapMs >= timing.lateMs) this.#unsureUntilMs = nowMs + Math.min(gapMs, timing.silentMs);
  }
}
