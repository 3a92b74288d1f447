import { createHash } from "node:crypto";
import { ignoreOperational, toError } from "../../lib/error.ts";
import type { Timer, Timers } from "../clock.ts";
import { Condition } from "../condition.ts";
import type { Host } from "../host.ts";
import type { Logger, LogFields } from "../log.ts";
import { STORE_BYTES_MAX } from "./stores.ts";

export const RELOAD_CHECK_MS = 5000;

export interface ReloaderOptions<T> {
  readonly host: Pick<Host, "clock" | "timers" | "disk">;
  readonly log: Logger;
  readonly fields: LogFields;
  /** What the value is made from. It is loaded again when `settings` or the content of a file changes. */
  inputs(): { readonly settings: string; readonly paths: readonly string[] };
  /** `previous` is undefined the first time. If a later call rejects, the previous value stays in use. */
  load(previous: T | undefined): Promise<T>;
  /** While this is true, changes are not looked for. */
  readonly keeps?: (current: T) => boolean;
  /** For an owner that never closes it: no timer is set, so only `refresh` looks, and a failure is logged once. */
  readonly isOnDemand?: boolean;
}

const NO_TIMERS: Timers = { after: () => ({ cancel: () => undefined }), soon: () => undefined };

/** Keeps TLS credentials in step with their settings and files. */
export class Reloader<T> {
  readonly #options: ReloaderOptions<T>;
  readonly #failing: Condition;
  #current: T;
  #loaded: string;
  /** Inputs that failed are tried again only now and then, because opening a store takes time. */
  #failed: { readonly fingerprint: string; readonly untilMs: number } | undefined;
  #last: Promise<void> = Promise.resolve();
  #timer: Timer | undefined;
  #closed = false;

  private constructor(options: ReloaderOptions<T>, current: T, loaded: string) {
    this.#options = options;
    this.#current = current;
    this.#loaded = loaded;
    if (options.isOnDemand === true) {
      this.#failing = new Condition({ clock: options.host.clock, timers: NO_TIMERS }, options.log);
      return;
    }
    // A key and its certificate are rarely replaced in the same instant.
    this.#failing = new Condition(options.host, options.log, { lasting: true, graceMs: 1.5 * RELOAD_CHECK_MS });
    this.#schedule();
  }

  /** Rejects if the first load does. */
  static async start<T>(options: ReloaderOptions<T>): Promise<Reloader<T>> {
    const loaded = await fingerprintOf(options);
    return new Reloader(options, await options.load(undefined), loaded);
  }

  get current(): T {
    return this.#current;
  }

  /** Looks for changes now. Rejects only for a bug. */
  refresh(): Promise<void> {
    return (this.#last = this.#last.then(() => this.#reload()));
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#failing.close();
  }

  #schedule(): void {
    if (this.#closed) return;
    this.#timer = this.#options.host.timers.after(RELOAD_CHECK_MS, () => {
      void this.refresh().then(() => this.#schedule());
    });
  }

  async #reload(): Promise<void> {
    const { host, log, fields, keeps } = this.#options;
    if (keeps?.(this.#current) === true) return;
    const fingerprint = await fingerprintOf(this.#options);
    if (fingerprint === this.#failed?.fingerprint && host.clock.monotonicMs() < this.#failed.untilMs) return;
    try {
      if (fingerprint !== this.#loaded) {
        this.#current = await this.#options.load(this.#current);
        this.#loaded = fingerprint;
        log.info("Reloaded TLS certificates", fields);
      }
      this.#failed = undefined;
      this.#failing.end("TLS certificates are usable again", fields);
    } catch (error) {
      this.#failed = { fingerprint, untilMs: host.clock.monotonicMs() + RETRY_MS };
      this.#failing.holds(() => ({
        message: "Changed TLS certificates can't be used; keeping the previous ones",
        reason: toError(error).message,
        action: "Correct the files or the settings before the next restart",
        fields,
      }));
    }
  }
}

const RETRY_MS = 60_000;

/** False if a store is a pipe or a device, which yields its content only once. */
export async function canBeReread(disk: Host["disk"], paths: readonly string[]): Promise<boolean> {
  for (const path of paths)
    if (path.includes("\0") || (await disk.stat(path).catch(ignoreOperational))?.kind === "other") return false;
  return true;
}

/** Compares content, because copies and swapped links can keep a file's size and time. */
async function fingerprintOf<T>(options: ReloaderOptions<T>): Promise<string> {
  const { settings, paths } = options.inputs();
  const hash = createHash("sha256").update(settings);
  // Node takes a path with a NUL for a bug of the caller. Loading reports it, like any other unreadable file.
  for (const path of paths.filter((one) => !one.includes("\0")))
    hash.update((await options.host.disk.readFile(path, STORE_BYTES_MAX).catch(ignoreOperational)) ?? "missing");
  return hash.digest("hex");
}
