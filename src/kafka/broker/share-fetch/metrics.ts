import { family, labels, single, type Family } from "../../../lib/metrics.ts";
import { RECORD_EVENTS } from "../../share/share-window.ts";
import type { ShareServices } from "./share-view.ts";

export function shareFetchFamilies({ sessions, partitions }: Pick<ShareServices, "sessions" | "partitions">): Family[] {
  return [
    single(
      "gauge",
      "kafka_server_sharesessioncache_sharesessionscount",
      "Share consumers that fetch from this broker",
      () => sessions.size,
    ),
    single(
      "gauge",
      "odradek_share_partitions",
      "Pairs of a share group and a led partition that are in use",
      () => partitions.size,
    ),
    family(
      "counter",
      "odradek_share_records_total",
      "Records of share groups by `event`: delivered for the first time, redelivered, accepted, rejected, released, " +
        "expired, or abandoned at the delivery limit. If the group names a dead-letter topic, a rejected or abandoned " +
        "record is then dead_lettered. While that keeps failing, each attempt counts it as dead_letter_failed",
      () => RECORD_EVENTS.map((event) => [labels({ event }), partitions.totals.get(event) ?? 0]),
    ),
  ];
}
