import type { Timer } from "../../host/clock.ts";
import { settled, toError } from "../../lib/error.ts";
import type { StorageReading } from "./broker-reader.ts";
import { changesBetween, withChanges, type Change, type TimelineEvent } from "./events.ts";
import type { ClusterSample } from "./sample.ts";
import { Sampler, type SamplerOptions } from "./sampler.ts";
import { ThroughputMeter, type Rate } from "./throughput.ts";

export interface MonitorOptions extends SamplerOptions {
  /** Between samples, while somebody watches. */
  readonly intervalMs: number;
}

export interface Observation {
  readonly sample: ClusterSample;
  readonly storage: ReadonlyMap<number, StorageReading>;
  /** Oldest first. */
  readonly history: readonly { readonly atMs: number; readonly rates: readonly Rate[] }[];
  /** Newest first. */
  readonly timeline: readonly TimelineEvent[];
}

const WATCHED_FOR_MS = 5000;
const UNWATCHED_INTERVAL_MS = 15_000;
const STORAGE_INTERVAL_MS = 2000;
const HISTORY_MS = 300_000;
/** A large cluster is sampled less often: one millisecond more for this many partitions. */
const PARTITIONS_PER_MS = 5;

/** Follows a cluster's state. It does nothing until it is first asked, and little while nobody asks. */
export class ClusterMonitor {
  readonly #options: MonitorOptions;
  readonly #sampler: Sampler;
  readonly #meter = new ThroughputMeter();
  #sample: ClusterSample | undefined;
  #storage: Observation["storage"] = new Map();
  #history: Observation["history"] = [];
  #timeline: Observation["timeline"] = [];
  #round: Promise<ClusterSample> | undefined;
  #timer: Timer | undefined;
  #askedAtMs = -Infinity;
  #storageAtMs = -Infinity;
  #isClosed = false;

  constructor(options: MonitorOptions) {
    this.#options = options;
    this.#sampler = new Sampler(options);
  }

  /** The latest state. It waits for a sample only if nobody has been watching. */
  async observe(): Promise<Observation> {
    const wasWatched = this.#isWatched();
    this.#askedAtMs = this.#options.host.clock.monotonicMs();
    const sample = wasWatched && this.#sample !== undefined ? this.#sample : await this.#refresh();
    return { sample, storage: this.#storage, history: this.#history, timeline: this.#timeline };
  }

  record(change: Change): void {
    this.#timeline = withChanges(this.#timeline, [change], this.#options.host.clock.wallMs());
  }

  useMembers(members: SamplerOptions["members"]): void {
    this.#sampler.useMembers(members);
  }

  useRacks(racks: ReadonlyMap<number, string | undefined>): void {
    this.#sampler.useRacks(racks);
  }

  useStateless(partitions: ClusterSample["partitions"]): void {
    this.#sampler.useStateless(partitions);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await settled(this.#round);
    await this.#sampler.close();
  }

  #isWatched(): boolean {
    return this.#options.host.clock.monotonicMs() - this.#askedAtMs < WATCHED_FOR_MS;
  }

  #refresh(): Promise<ClusterSample> {
    this.#timer?.cancel();
    this.#round ??= this.#takeSample().finally(() => {
      this.#round = undefined;
      this.#schedule();
    });
    return this.#round;
  }

  #schedule(): void {
    if (this.#isClosed) return;
    const { host, intervalMs } = this.#options;
    const watchedMs = intervalMs + Math.floor((this.#sample?.partitions.length ?? 0) / PARTITIONS_PER_MS);
    this.#timer = host.timers.after(this.#isWatched() ? watchedMs : UNWATCHED_INTERVAL_MS, () => {
      this.#refresh().catch((error: unknown) =>
        host.log.warn("Failed to sample the cluster", { error: toError(error).message }),
      );
    });
  }

  async #takeSample(): Promise<ClusterSample> {
    const { clock } = this.#options.host;
    const sample = await this.#sampler.sample();
    if (clock.monotonicMs() - this.#storageAtMs >= STORAGE_INTERVAL_MS) {
      this.#storageAtMs = clock.monotonicMs();
      this.#storage = await this.#sampler.storage();
      const point = { atMs: sample.atMs, rates: this.#meter.measure(this.#storage) };
      this.#history = [
        ...this.#history.filter(({ atMs }) => atMs < point.atMs && point.atMs - atMs < HISTORY_MS),
        point,
      ];
    }
    if (this.#sample !== undefined)
      this.#timeline = withChanges(this.#timeline, changesBetween(this.#sample, sample), clock.wallMs());
    this.#sample = sample;
    return sample;
  }
}
