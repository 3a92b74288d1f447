import { warning, type Finding } from "../../../admin/finding.ts";
import type { AdoptedService, ClusterSpec } from "../cluster-file/spec.ts";
import type { ServerFacts } from "../survey/facts.ts";

/** Names the agents and the remote JMX that end when Odradek replaces a service's JVM. */
export function checkEndedMonitoring(spec: ClusterSpec, facts: ServerFacts, service: AdoptedService): Finding[] {
  if (spec.engine !== "odradek" || facts.release?.engine === "odradek") return [];
  const key = service === "kafka" ? "metrics" : "zookeeperMetrics";
  const port = spec.ports[key];
  return (facts.launches?.[service]?.monitoring ?? []).map(({ source, exporterPort }) => {
    const replacement =
      port === undefined
        ? `Set ports.${key} to ${exporterPort ?? "a free port"} in ${spec.file}, and scrape Prometheus metrics there.`
        : `Scrape Prometheus metrics on port ${port} instead.`;
    return warning(
      "monitoring-ends",
      `The monitoring of ${service}.service through ${source} ends, because Odradek has no JVM.`,
      `${replacement} Compare your alerts with docs/reference/metrics.md.`,
    );
  });
}
