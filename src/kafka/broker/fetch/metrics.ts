import { family, labels, single, type Family } from "../../../lib/metrics.ts";
import type { ReplicaFetchers } from "../../replication/replica-fetchers.ts";
import { largest } from "../compact-metrics.ts";

/** Source: AbstractFetcherManager, FetcherLagMetrics. */
export function replicaLagFamilies(fetchers: Pick<ReplicaFetchers, "lags">, isCompact: boolean): Family[] {
  return [
    family(
      "gauge",
      "kafka_server_replicafetchermanager_maxlag",
      "The highest lag of this broker's follower replicas",
      () => {
        let highest = 0;
        for (const { lag } of fetchers.lags()) highest = Math.max(highest, lag);
        return [[labels({ clientId: "Replica" }), highest]];
      },
    ),
    family(
      "gauge",
      "kafka_server_fetcherlagmetrics_consumerlag",
      "The leader's last known high watermark minus a follower's log end offset, by `clientId`, `partition` and `topic`",
      function* () {
        const lags = isCompact ? largest(fetchers.lags(), ({ lag }) => lag) : fetchers.lags();
        for (const { fetcher, leader, partition, topic, lag } of lags)
          yield [labels({ clientId: `ReplicaFetcherThread-${fetcher}-${leader}`, partition, topic }), lag];
      },
    ),
  ];
}

interface Sessions {
  readonly size: number;
  readonly evictions: number;
}

/** Source: FetchSessionCache. */
export function fetchSessionFamilies(consumers: Sessions, followers: Sessions): Family[] {
  return [
    single(
      "gauge",
      "kafka_server_fetchsessioncache_numincrementalfetchsessions",
      "Fetch sessions of consumers and followers",
      () => consumers.size + followers.size,
    ),
    single(
      "counter",
      "kafka_server_fetchsessioncache_incrementalfetchsessionevictions_total",
      "Fetch sessions that were dropped to make room for another",
      () => consumers.evictions + followers.evictions,
    ),
  ];
}
