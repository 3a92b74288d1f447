import { assert, must } from "../../../lib/assert.ts";
import { andThen, type Eventually } from "../../../lib/async/eventually.ts";
import { NO_SESSION, type Results } from "../../replication/fetch-session.ts";
import { isFailure, type Fetched, type FetchOptions } from "../../replication/fetch.ts";
import { ConsumerEntry, ConsumerPartitions, type ConsumerSessionOptions } from "./consumer-session.ts";
import type { FetchPartition } from "./consumer-view.ts";
import { fetchMessages, type MessageOptions, type MessageServices } from "./fetch-messages.ts";
import { partitionOf, type ListedPartition, type ListedTopic } from "./fetch-request.ts";
import { describe, type PartitionResponse } from "./fetch-response.ts";

const NOT_CLOSED = "the results of a session that is never closed during a request";
const NOT_DIRTY = "the last result of a partition that is not dirty";

class Entry extends ConsumerEntry {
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
 * A session that the client knows nothing of. librdkafka lists all of its partitions in each fetch, and must get all of
 * them back. A partition that has not changed, and is requested as before, gets its last result again. The partitions
 * are read in the order of the request, which librdkafka rotates.
 */
export class RememberedFetch extends ConsumerPartitions<Entry> {
  /** In the order of the request, with consecutive ranks from 0. */
  #listed: Entry[] = [];
  #closesAfterRequest = false;

  constructor(byTopicId: boolean, options: ConsumerSessionOptions) {
    super(NO_SESSION, byTopicId, options);
  }

  /** Makes the request's partitions the session's. None may be listed twice. */
  follow(topics: readonly ListedTopic[]): void {
    const listed: Entry[] = [];
    for (const topic of topics) {
      const known = this.entries.partitionsOf(this.topicOf(topic));
      for (const one of topic.partitions) {
        let entry = known?.get(one.partition);
        if (entry === undefined || !isSame(entry.requested, one)) entry = this.list(partitionOf(topic, one));
        entry.rank = listed.push(entry) - 1;
      }
    }
    if (this.size > listed.length)
      for (const entry of this.#listed) if (listed[entry.rank] !== entry) this.forget(entry);
    assert(this.size === listed.length, "a fetch lists each partition once");
    this.#listed = listed;
  }

  /** Call after `lookUp`. Returns the results that may have changed. */
  read(options: FetchOptions): Eventually<Results<Entry>> {
    return this.readOrWait(options);
  }

  /** Like `read`, for a consumer that cannot read v2 batches. It may read further, so it returns every result. */
  async readMessages(options: MessageOptions, services: MessageServices): Promise<Results<Entry>> {
    const targets = this.#listed.map(({ requested, found: partition, oldestMagic }) => {
      const { fetchOffset, currentLeaderEpoch, lastFetchedEpoch, maxBytes } = requested;
      return { partition, fetchOffset, currentLeaderEpoch, lastFetchedEpoch, maxBytes, oldestMagic };
    });
    const reading = andThen(this.readOrWait(options), (changed) => this.#withUnchanged(changed));
    const all = await fetchMessages(targets, reading, options, services);
    return this.#listed.map((entry) => ({
      entry,
      requested: entry.requested,
      fetched: must(all[entry.rank], "a result"),
    }));
  }

  #withUnchanged(results: Results<Entry>): Fetched[] {
    const changed = must(results, NOT_CLOSED);
    for (const { entry, fetched } of changed) entry.unconverted = fetched;
    const all = this.#listed.map(({ unconverted }) => must(unconverted, NOT_DIRTY));
    for (const { entry, fetched } of changed) if (fetched.bytes > 0) entry.unconverted = undefined;
    return all;
  }

  /** Ends the request. Returns a response for each of its partitions. */
  respond(results: Results<Entry>, apiVersion: number): PartitionResponse[] {
    const changed = must(results, NOT_CLOSED);
    this.traffic.fetched();
    for (const { entry, requested, fetched } of changed) {
      entry.traffic?.sent(fetched.bytes, isFailure(fetched));
      entry.response = describe(requested.partition, fetched, apiVersion);
    }
    const all: PartitionResponse[] = [];
    for (const { response } of this.#listed) all.push(must(response, NOT_DIRTY));
    for (const { entry, fetched } of changed) if (fetched.bytes > 0) entry.response = undefined;
    this.endRequest();
    return all;
  }

  /** A request in progress is still answered in full. */
  drop(): void {
    if (this.isIdle) this.close();
    else this.#closesAfterRequest = true;
  }

  override endRequest(): void {
    if (this.#closesAfterRequest) this.close();
    else super.endRequest();
  }

  protected newEntry(requested: FetchPartition): Entry {
    return new Entry(requested);
  }
}

function isSame(before: FetchPartition, listed: ListedPartition): boolean {
  return (
    before.fetchOffset === listed.fetchOffset &&
    before.currentLeaderEpoch === listed.currentLeaderEpoch &&
    before.lastFetchedEpoch === listed.lastFetchedEpoch &&
    before.maxBytes === listed.partitionMaxBytes
  );
}
