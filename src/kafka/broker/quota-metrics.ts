import { family, labels, type Family, type Sample } from "../../lib/metrics.ts";
import type { ClientQuotas } from "../security/quotas/client-quotas.ts";
import type { ConnectionRates } from "../security/quotas/connection-rates.ts";
import type { QuotaRule } from "../security/quotas/quota-table.ts";
import { defaultEntity } from "../znodes/names.ts";

/** The samples are by configured quota, not by client, so that clients cannot add any. */
export function quotaFamilies(clients: ClientQuotas, connections: ConnectionRates): Family[] {
  const perRule = (read: (rule: QuotaRule) => number) =>
    function* (): Iterable<Sample> {
      for (const [quota, table] of Object.entries(clients.tables))
        for (const rule of table.rules()) {
          const { user = "", clientId = "" } = rule.entity;
          yield [labels({ quota, user: user ?? defaultEntity, client_id: clientId ?? defaultEntity }), read(rule)];
        }
    };
  return [
    family(
      "gauge",
      "odradek_quota_limit",
      "The value of each client quota that is in force",
      perRule(({ rate }) => rate),
    ),
    family(
      "counter",
      "odradek_quota_throttled_requests_total",
      "Requests that a client quota throttled",
      perRule(({ throttles }) => throttles),
    ),
    family(
      "counter",
      "odradek_quota_throttle_seconds_total",
      "The sum of the throttle times that a client quota imposed",
      perRule(({ throttleMs }) => throttleMs / 1000),
    ),
    family(
      "counter",
      "odradek_throttled_connections_total",
      "New connections that a connection rate delayed or closed",
      () => Object.entries(connections.counts).map(([outcome, count]) => [labels({ outcome }), count]),
    ),
  ];
}
