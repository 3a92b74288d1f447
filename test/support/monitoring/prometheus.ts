import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { CACHE } from "../harness/cache.ts";
import { packageRoot } from "../harness/package-root.ts";
import { reportSkipped } from "../harness/skipped.ts";

export const MONITORING = join(packageRoot, "config/monitoring");

export interface AlertRule {
  readonly alert: string;
  readonly expr: string;
  readonly for?: string;
  readonly labels: { readonly severity: string };
  readonly annotations: { readonly summary: string; readonly runbook: string };
}

export function shippedRules(): AlertRule[] {
  const { groups } = parse(readFileSync(join(MONITORING, "alerts.yml"), "utf8")) as {
    groups: { rules: AlertRule[] }[];
  };
  return groups.flatMap(({ rules }) => rules);
}

/** The path of one of Prometheus' programs: as .ci/full unpacks it, or else as Debian installs it. */
export function prometheusProgram(name: "prometheus" | "promtool"): string | undefined {
  const found = [join(CACHE, "prometheus/usr/bin", name), join("/usr/bin", name)].find((path) => existsSync(path));
  if (found === undefined) reportSkipped(`what needs ${name}: run .ci/full system, or apt-get install prometheus`);
  return found;
}
