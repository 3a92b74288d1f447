import { OperationalError } from "../../lib/error.ts";
import type { ErrorBody } from "./errors.ts";
import type { Download } from "./route.ts";

export type DownloadOutcome<Summary = unknown> =
  | { readonly state: "unknown" | "running" }
  | { readonly state: "done"; readonly summary: Summary }
  | ({ readonly state: "failed" } & ErrorBody);

const OUTCOMES_MAX = 1000;

/** How the latest downloads have ended, by their tickets. A browser tells a page nothing about a file that it saves. */
export class DownloadOutcomes {
  readonly #outcomes = new Map<string, DownloadOutcome>();

  of(ticket: string): DownloadOutcome {
    return this.#outcomes.get(ticket) ?? { state: "unknown" };
  }

  /** The download that `start` returns, with a body that records its end. */
  async follow(
    ticket: string,
    start: () => Promise<Download>,
    describe: (error: unknown) => ErrorBody,
  ): Promise<Download> {
    const record = (outcome: DownloadOutcome): void => void this.#outcomes.set(ticket, outcome);
    const fail = (error: unknown): never => {
      record({ state: "failed", ...describe(error) });
      throw error;
    };
    record({ state: "running" });
    const [oldest] = this.#outcomes.keys();
    if (oldest !== undefined && this.#outcomes.size > OUTCOMES_MAX) this.#outcomes.delete(oldest);
    const download = await start().catch(fail);
    const isRunning = (): boolean => this.of(ticket).state === "running";
    async function* body(): Download["body"] {
      try {
        yield* download.body;
        record({ state: "done", summary: download.summary?.() });
      } catch (error) {
        fail(error);
      } finally {
        const cancelled = new OperationalError("ECANCELED", "the browser has cancelled the download");
        if (isRunning()) record({ state: "failed", ...describe(cancelled) });
      }
    }
    return { ...download, body: body() };
  }
}
