import { family, labels, single, type Family } from "../../lib/metrics.ts";
import type { ListenerCounts, RequestMetrics } from "../network/request-metrics.ts";
import type { RequestQueueLimit } from "../network/request-queue-limit.ts";
import { errorName } from "../protocol/error-codes.ts";
import type { ListenerSet } from "./lifecycle/listener-set.ts";

/** What becomes of requests and connections. Source: RequestChannel, DelayedOperationPurgatory, Selector. */
export function networkFamilies(
  { outcomes }: RequestMetrics,
  queueLimit: RequestQueueLimit,
  listeners: Pick<ListenerSet, "bound">,
): Family[] {
  const perListener = (name: string, help: string, field: keyof ListenerCounts): Family =>
    family("counter", `kafka_server_socket_server_metrics_${name}_total`, help, () =>
      listeners.bound.map(({ endpoint, server }) => [
        labels({ listener: endpoint.listenerName, networkProcessor: "0" }),
        server.counts[field],
      ]),
    );
  return [
    family(
      "counter",
      "kafka_network_requestmetrics_errors_total",
      "Error codes in responses, including NONE; a response has one for each partition or other item",
      function* () {
        for (const [request, { errors }] of outcomes)
          for (const [code, count] of errors.entries()) yield [labels({ error: errorName(code), request }), count];
      },
    ),
    single(
      "counter",
      "odradek_refused_acks0_requests_total",
      "Produce requests with acks=0 that were wholly or partly refused, which loses their records",
      () => outcomes.get("Produce")?.refusedOneWay ?? 0,
    ),
    single(
      "gauge",
      "kafka_network_requestchannel_requestqueuesize",
      "Requests that have been read and have not begun",
      () => queueLimit.queued,
    ),
    family(
      "gauge",
      "kafka_server_delayedoperationpurgatory_purgatorysize",
      "Produce and Fetch requests that wait for replicas, records or the disk",
      () => ["Produce", "Fetch"].map((api) => [labels({ delayedOperation: api }), outcomes.get(api)?.pending ?? 0]),
    ),
    perListener("connection_creation", "Connections that a listener has accepted", "accepted"),
    perListener("failed_authentication", "Failed TLS handshakes and SASL logins", "failedAuthentications"),
  ];
}
