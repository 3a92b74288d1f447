import { assert, must } from "../../../lib/assert.ts";
import { andThen, type Eventually } from "../../../lib/async/eventually.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { NO_SESSION, type Results } from "../../replication/fetch-session.ts";
import { isFailure, type Fetched, type FetchOptions } from "../../replication/fetch.ts";
import { ConsumerEntry, ConsumerPartitions, type ConsumerSessionOptions } from "./consumer-session.ts";
import type { FetchPartition } from "./consumer-view.ts";
import type { MessageTarget } from "./fetch-messages.ts";
import { partitionOf, type ListedPartition, type ListedTopic } from "./fetch-request.ts";

class Entry extends ConsumerEntry {
  /** The last result, unless it had records. It still holds if the entry is not dirty. */
  last: Fetched | undefined = undefined;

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

  /** Call after `lookUp`. */
  get targets(): MessageTarget[] {
    return this.#listed.map(({ requested, found: partition, oldestMagic }) => {
      const { fetchOffset, currentLeaderEpoch, lastFetchedEpoch, maxBytes } = requested;
      return { partition, fetchOffset, currentLeaderEpoch, lastFetchedEpoch, maxBytes, oldestMagic };
    });
  }

  /** Call after `lookUp`. Returns a result for each partition of the request. */
  read(options: FetchOptions): Eventually<Fetched[]> {
    return andThen(this.readOrWait(options), this.#withUnchanged);
  }

  readonly #withUnchanged = (results: Results<Entry>): Fetched[] => {
    for (const { entry, fetched } of must(results, "the results of a session that is not closed during a request"))
      entry.last = fetched;
    const all: Fetched[] = [];
    for (const entry of this.#listed) {
      const fetched = must(entry.last, "the last result of a partition that is not dirty");
      if (fetched.bytes > 0) entry.last = undefined;
      all.push(fetched);
    }
    return all;
  };

  /** Ends the request, and counts the results that the response has. */
  responded(all: readonly Fetched[]): void {
    this.traffic.fetched();
    for (let rank = 0; rank < all.length; rank++) {
      const fetched = all[rank] as Fetched;
      if (fetched.bytes > 0 || fetched.error !== ErrorCode.NONE)
        this.#listed[rank]?.traffic?.sent(fetched.bytes, isFailure(fetched));
    }
    this.endRequest();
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
