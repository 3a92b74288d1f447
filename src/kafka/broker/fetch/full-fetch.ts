import { must } from "../../../lib/assert.ts";
import { andThen, type Eventually } from "../../../lib/async/eventually.ts";
import { NO_SESSION, type Results } from "../../replication/fetch-session.ts";
import { isFailure, type Fetched, type FetchOptions } from "../../replication/fetch.ts";
import { ConsumerEntry, ConsumerPartitions, type ConsumerSessionOptions } from "./consumer-session.ts";
import type { FetchPartition } from "./consumer-view.ts";
import { fetchMessages, type MessageOptions, type MessageServices } from "./fetch-messages.ts";
import { describe, type PartitionResponse } from "./fetch-response.ts";

const NOT_CLOSED = "the results of a session that is never closed during a request";
const NOT_DIRTY = "the last result of a partition that is not dirty";

export class FullFetchEntry extends ConsumerEntry {
  /** The last response, unless it had records. It still holds if the entry is not dirty. */
  response: PartitionResponse | undefined = undefined;
  /** Likewise the last result before its conversion, for a consumer of an old message format. */
  unconverted: Fetched | undefined = undefined;

  /** Every result belongs in a full response. */
  override isNew(): boolean {
    return true;
  }
}

/**
 * A session that the client knows nothing of, for a fetch that lists all of its partitions and must get all of them
 * back. They are read in the order of the request.
 */
export abstract class FullFetch extends ConsumerPartitions<FullFetchEntry> {
  /** In the order of the request, with consecutive ranks from 0. */
  protected listed: FullFetchEntry[] = [];

  constructor(byTopicId: boolean, options: ConsumerSessionOptions) {
    super(NO_SESSION, byTopicId, options);
  }

  /** Call after `lookUp`. Returns the results that may have changed. */
  read(options: FetchOptions): Eventually<Results<FullFetchEntry>> {
    return this.readOrWait(options);
  }

  /** Like `read`, for a consumer that cannot read v2 batches. It may read further, so it returns every result. */
  async readMessages(options: MessageOptions, services: MessageServices): Promise<Results<FullFetchEntry>> {
    const targets = this.listed.map(({ requested, found, isSetAside, oldestMagic }) => ({
      requested,
      found,
      isSetAside,
      oldestMagic,
    }));
    const readFrom = (offsets: readonly number[], maxWaitMs: number): Eventually<Fetched[]> => {
      this.#moveTo(offsets);
      return andThen(this.readOrWait({ ...options, maxWaitMs }), (changed) => this.#withUnchanged(changed));
    };
    const all = await fetchMessages(targets, readFrom, options, services);
    return this.listed.map((entry) => ({
      entry,
      requested: entry.requested,
      fetched: must(all[entry.rank], "a result"),
    }));
  }

  #moveTo(offsets: readonly number[]): void {
    for (const entry of this.listed) {
      const fetchOffset = must(offsets[entry.rank], "a partition's offset");
      if (fetchOffset === entry.requested.fetchOffset) continue;
      entry.requested = { ...entry.requested, fetchOffset };
      this.dirty.add(entry);
    }
  }

  #withUnchanged(results: Results<FullFetchEntry>): Fetched[] {
    const changed = must(results, NOT_CLOSED);
    for (const { entry, fetched } of changed) entry.unconverted = fetched;
    const all = this.listed.map(({ unconverted }) => must(unconverted, NOT_DIRTY));
    for (const { entry, fetched } of changed) if (fetched.bytes > 0) entry.unconverted = undefined;
    return all;
  }

  /** Ends the request. Returns a response for each of its partitions. */
  respond(results: Results<FullFetchEntry>, apiVersion: number): PartitionResponse[] {
    const changed = must(results, NOT_CLOSED);
    this.traffic.fetched();
    for (const { entry, requested, fetched } of changed) {
      entry.traffic?.sent(fetched.bytes, isFailure(fetched));
      entry.response = describe(requested.partition, fetched, apiVersion);
    }
    const all: PartitionResponse[] = [];
    for (const { response } of this.listed) all.push(must(response, NOT_DIRTY));
    for (const { entry, fetched } of changed) if (fetched.bytes > 0) entry.response = undefined;
    this.endRequest();
    return all;
  }

  protected newEntry(requested: FetchPartition): FullFetchEntry {
    return new FullFetchEntry(requested);
  }
}

/**
 * A session that lasts for one request. No later request looks for its entries, so it keeps no table of them, which
 * would be large for a request with very many topics.
 */
export class SingleFetch extends FullFetch {
  /** False while such sessions take too much memory together. */
  mayWait = true;
  onClosed: (() => void) | undefined;

  override get size(): number {
    return this.listed.length;
  }

  add(requested: FetchPartition): void {
    const entry = this.newEntry(requested);
    entry.rank = this.listed.push(entry) - 1;
    this.dirty.add(entry);
  }

  override endRequest(): void {
    this.close();
  }

  override close(): void {
    if (this.isClosed) return;
    this.onClosed?.();
    for (const entry of this.listed) entry.unwatch?.();
    super.close();
  }
}
