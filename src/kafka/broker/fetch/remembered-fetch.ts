import { assert } from "../../../lib/assert.ts";
import type { FetchPartition } from "./consumer-view.ts";
import { partitionOf, type ListedPartition, type ListedTopic } from "./fetch-request.ts";
import { FullFetch, type FullFetchEntry } from "./full-fetch.ts";

/**
 * A connection's last full fetch. librdkafka lists all of its partitions in each fetch, and rotates their order. A
 * partition that has not changed, and is requested as before, gets its last result again.
 */
export class RememberedFetch extends FullFetch {
  #closesAfterRequest = false;

  /** Makes the request's partitions the session's. None may be listed twice. */
  follow(topics: readonly ListedTopic[]): void {
    const listed: FullFetchEntry[] = [];
    for (const topic of topics) {
      const known = this.entries.partitionsOf(this.topicOf(topic));
      for (const one of topic.partitions) {
        let entry = known?.get(one.partition);
        if (entry === undefined || !isSame(entry.requested, one)) entry = this.list(partitionOf(topic, one));
        entry.rank = listed.push(entry) - 1;
      }
    }
    if (this.size > listed.length)
      for (const entry of this.listed) if (listed[entry.rank] !== entry) this.forget(entry);
    assert(this.size === listed.length, "a fetch lists each partition once");
    this.listed = listed;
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
}

function isSame(before: FetchPartition, listed: ListedPartition): boolean {
  return (
    before.fetchOffset === listed.fetchOffset &&
    before.currentLeaderEpoch === listed.currentLeaderEpoch &&
    before.lastFetchedEpoch === listed.lastFetchedEpoch &&
    before.maxBytes === listed.partitionMaxBytes
  );
}
