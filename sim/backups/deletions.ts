import { requireManifest } from "../../src/disaster-recovery/backup/format/manifest.ts";
import { releaseHolds } from "../../src/disaster-recovery/backup/prune/holds.ts";
import { Store } from "../../src/disaster-recovery/backup/save/store.ts";
import type { Host } from "../../src/host/host.ts";
import type { Prng } from "../../src/lib/prng.ts";
import { BACKUP } from "../keep-offsets/site.ts";
import { create } from "../keep-offsets/story.ts";
import type { AgingCluster } from "./aging-cluster.ts";

const VALUE_BYTES = 7000;
const KEYS_PER_DAY = 3;
const LIVE_KEYS = 9;
/** Longer than the cleaner's backoff. */
const CLEANING_MS = 600;
export const USER_BYTES_PER_DAY = KEYS_PER_DAY * VALUE_BYTES;

/**
 * The compacted topic `users` gains and deletes keys every day, and keeps tombstones so briefly that runs miss many.
 * Its operator releases the held keys now and then.
 */
export class Deletions {
  readonly live = new Set<string>();
  /** The deleted keys that a release has certainly covered. */
  readonly released = new Set<string>();
  /** The backed-up keys that have vanished with their tombstones since the last release, as lost ones would. */
  readonly unreleased = new Set<string>();
  readonly #source: AgingCluster;
  readonly #draws: Prng;
  readonly #deleted: string[] = [];
  readonly #deletedSinceRun: string[] = [];
  #backedUp = new Set<string>();
  /** What the topic lacked at the first run since the last complete one. Any snapshot since then has found these. */
  #gone: string[] | undefined;
  #report: { readonly line: string; readonly keys: readonly string[] } | undefined;

  constructor(source: AgingCluster) {
    this.#source = source;
    this.#draws = source.site.world.prng("deletions");
  }

  /** The most that a snapshot may hold of deleted keys. */
  get heldBytesMax(): number {
    return (this.#deleted.length - this.released.size) * VALUE_BYTES;
  }

  async prepare(): Promise<void> {
    await create(this.#source.site, "users", 1, {
      "cleanup.policy": "compact",
      "segment.bytes": "13000",
      "delete.retention.ms": "0",
      "min.cleanable.dirty.ratio": "0",
    });
  }

  /** Each new key begins a segment, so the day's first tombstones are gone by its end, and its last ones are not. */
  async liveOneDay(): Promise<void> {
    const { site, day } = this.#source;
    for (let count = 0; count < KEYS_PER_DAY; count++) {
      if (this.live.size >= LIVE_KEYS) await this.#delete(this.#draws.pick([...this.live]));
      const key = `user ${day}-${count}`;
      await site.world.settle(this.#source.writeOne("users", key, key.padEnd(VALUE_BYTES, ".")));
      this.live.add(key);
      await site.world.run({ forMs: CLEANING_MS });
    }
  }

  async beforeRun(): Promise<void> {
    const present = new Set((await this.#source.site.records("users")).map(({ key }) => String(key)));
    this.#gone ??= this.#deleted.filter((key) => !present.has(key));
    for (const key of this.#deletedSinceRun.splice(0))
      if (this.#backedUp.has(key) && !present.has(key)) this.unreleased.add(key);
  }

  afterCompleteRun(notices: readonly string[]): void {
    const line = notices.join("\n").match(/^users-0: the source lacked .* to \d+/m)?.[0];
    // Runs repeat a report until the next snapshot.
    if (line !== undefined && line !== this.#report?.line) this.#report = { line, keys: this.#gone ?? [] };
    this.#gone = undefined;
    this.#backedUp = new Set(this.live);
  }

  async releaseSometimes(): Promise<void> {
    if (this.#report === undefined || !this.#draws.chance(1, 2)) return;
    const { world, operator } = this.#source.site;
    await world.settle(release(operator.start()));
    operator.powerLoss();
    for (const key of this.#report.keys) this.released.add(key);
    this.#report = undefined;
    this.unreleased.clear();
  }

  async #delete(key: string): Promise<void> {
    await this.#source.site.world.settle(this.#source.writeOne("users", key, null));
    this.live.delete(key);
    this.#deleted.push(key);
    this.#deletedSinceRun.push(key);
  }
}

async function release(host: Host): Promise<void> {
  const { clusterId } = await requireManifest(host.disk, BACKUP.directory);
  const store = await Store.open(host, BACKUP.directory, clusterId, {});
  releaseHolds(store.manifest, ["users"]);
  await store.checkpoint();
  await store.close();
}
