import type { BackupResult } from "../backup/save/backup.ts";
import type { Progress } from "../backup/transfer.ts";
import type { Host } from "../../host/host.ts";
import { Sleeper } from "../../host/wait.ts";
import type { StandbyRecord } from "../../kafka/znodes/standby.ts";
import { ignoreOperational, toError } from "../../lib/error.ts";
import { sizeText } from "../../lib/text/wording.ts";
import { changeRecord, type Link, type Standby } from "./site.ts";

interface ReporterOptions {
  readonly host: Host;
  readonly directory: string;
  readonly maxLagMs: number;
  readonly log: (line: string) => void;
}

const HEARTBEAT_MS = 5000;

/** Tells the standby and the log how the follower is doing. A line that holds for many cycles is logged once. */
export class Reporter {
  readonly #options: ReporterOptions;
  readonly #standby: Link<Standby>;
  readonly #id: string;
  readonly #sleeper: Sleeper;
  readonly #beating: Promise<void>;
  #logged = new Set<string>();
  #progress: { readonly text: string; readonly sinceMs: number } | undefined;
  #storedMs = -Infinity;
  #isClosed = false;

  constructor(options: ReporterOptions, standby: Link<Standby>, id: string) {
    this.#id = id;
    this.#options = options;
    this.#standby = standby;
    this.#sleeper = new Sleeper(options.host.timers);
    this.#beating = this.#beat().catch((error: unknown) => options.host.fail(toError(error)));
  }

  progress(what: string, { fraction, partitionsDone, partitions, bytes }: Progress): void {
    this.#progress = {
      text: `${what}: ${Math.floor(100 * fraction)} %, ${partitionsDone} of ${partitions} partitions, ${sizeText(bytes)}.`,
      sinceMs: this.#progress?.sinceMs ?? this.#options.host.clock.monotonicMs(),
    };
  }

  async endCycle(report: Partial<StandbyRecord>, run: BackupResult | undefined): Promise<void> {
    const { problems = [], notices = [], cutMs, doubt } = report;
    this.#progress = undefined;
    await this.store({ ...report, progress: undefined });
    const lines = new Set([...problems, ...notices, ...(run?.notices ?? [])]);
    if (doubt !== undefined) lines.add(`Transactions may be split, because ${doubt}.`);
    if (problems.length === 0 && cutMs !== undefined) lines.add("The standby is up to date.");
    for (const line of lines) if (!this.#logged.has(line)) this.#options.log(line);
    this.#logged = lines;
  }

  /** A failure shows as a follower that has not reported. */
  async store(report: Partial<StandbyRecord>): Promise<void> {
    const { host, directory, maxLagMs } = this.#options;
    const update = (stored: StandbyRecord): StandbyRecord =>
      stored.state === "following"
        ? { ...stored, ...report, directory, maxLagMs, reportedMs: host.clock.wallMs() }
        : stored;
    this.#storedMs = host.clock.monotonicMs();
    await this.#standby
      .get()
      .then((standby) => changeRecord(standby, this.#id, update))
      .catch(ignoreOperational);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#sleeper.close();
    return this.#beating;
  }

  async #beat(): Promise<void> {
    const { host, log } = this.#options;
    for (await this.#sleeper.sleep(HEARTBEAT_MS); !this.#isClosed; await this.#sleeper.sleep(HEARTBEAT_MS)) {
      const dueMs = host.clock.monotonicMs() - HEARTBEAT_MS;
      if (this.#storedMs > dueMs) continue;
      const progress =
        this.#progress !== undefined && this.#progress.sinceMs <= dueMs ? this.#progress.text : undefined;
      if (progress !== undefined) log(progress);
      await this.store({ progress });
    }
  }
}
