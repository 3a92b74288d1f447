import { Resolver } from "node:dns/promises";
import type { Slots } from "../../../lib/async/slots.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import type { Timers } from "../../clock.ts";
import { firstResponse } from "../../kerberos/first-response.ts";
import { countAsLookup } from "../sockets/lookup.ts";
import type { JobQueue } from "./job-queue.ts";
import type { JobInput, JobOutput } from "./kerberos-jobs.ts";

/**
 * The library finds and asks the KDCs. If one accepts a connection and then hangs, it waits for 10 s at each request, and from
 * version 1.22 on it never goes on to the next. So a slow job is begun again, with settings that put another KDC first.
 */

/** For each realm. */
const KDCS_MAX = 16;
/** After this time, the library's own order applies again. */
const PREFERENCE_MS = 60_000;

type KdcJob = "logIn" | "renewCache" | "requestTicket";

export interface KdcQueues {
  /** For jobs that wait for a KDC. An attempt that has lost keeps its thread until the library gives up. */
  readonly kdc: JobQueue;
  /** Admits fewer jobs than `kdc` has threads, so that some are left for further attempts. */
  readonly admission: Slots;
  /** For jobs that wait for a name server. */
  readonly lookups: JobQueue;
}

/** Runs one client's requests to the KDCs. */
export class KdcFailover {
  readonly #queues: KdcQueues;
  readonly #timers: Timers;
  /** The settings of the last attempt that won. They are empty for the library's own order. */
  #preferred = { settings: "", untilMs: 0 };

  constructor(queues: KdcQueues, timers: Timers) {
    this.#queues = queues;
    this.#timers = timers;
  }

  /** `realms` are those that the job may ask, with "" for the default one. It is skipped if `signal` aborts before its turn. */
  run<Name extends KdcJob>(
    job: Name,
    input: JobInput<Name>,
    realms: readonly string[],
    signal?: AbortSignal,
  ): Promise<JobOutput<Name>> {
    return this.#queues.admission.run(async () => {
      signal?.throwIfAborted();
      const first = performance.now() < this.#preferred.untilMs ? this.#preferred.settings : "";
      const winner = await firstResponse(this.#timers, this.#choices(first, realms), async (settings, decided) => ({
        settings,
        output: await this.#queues.kdc.run(job, { ...input, settings }, decided),
      }));
      if (winner.settings !== first)
        this.#preferred = { settings: winner.settings, untilMs: performance.now() + PREFERENCE_MS };
      return winner.output;
    });
  }

  async *#choices(first: string, realms: readonly string[]): AsyncGenerator<string> {
    yield first;
    if (first !== "") yield "";
    for (const realm of new Set(realms)) yield* (await this.#alternatives(realm)).filter((one) => one !== first);
  }

  /** Settings for each of a realm's KDCs except the first, with which the library begins by itself. */
  async #alternatives(name: string): Promise<string[]> {
    const { lookups } = this.#queues;
    const { realm, lines, usesDns } = await lookups.run("configuredKdcs", { realm: name });
    const kdcs = usesDns ? await kdcsInDns(realm) : lines;
    const { addresses } = await lookups.run("kdcAddresses", { kdcs: kdcs.slice(0, KDCS_MAX) });
    return addresses.slice(1, KDCS_MAX).map((address) => `[realms]\n${realm} = {\nkdc = ${address}\n}\n`);
  }
}

/** Only a KDC that serves TCP can hold up the library. The final dots keep the resolver's search list from applying. */
async function kdcsInDns(realm: string): Promise<string[]> {
  const records = await countAsLookup(new Resolver().resolveSrv(`_kerberos._tcp.${realm}.`)).catch(ignoreOperational);
  return (records ?? [])
    .toSorted((a, b) => a.priority - b.priority)
    .map(({ name, port }) => formatAddress({ host: `${name}.`, port }));
}
