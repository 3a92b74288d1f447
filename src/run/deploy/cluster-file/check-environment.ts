import { memorySetting } from "../../../host/memory.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { YamlSource } from "../../../lib/config/yaml-source.ts";
import type { ClusterSpec } from "./spec.ts";

/** Adds a problem for each variable with which a server would not start. */
export function checkEnvironment({ engine, environment }: ClusterSpec, source: YamlSource): void {
  if (engine !== "odradek") return;
  for (const service of ["kafka", "zookeeper"] as const) {
    try {
      memorySetting(Object.fromEntries(environment[service]));
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      source.addProblem(["environment", service, "ODRADEK_MEMORY"], error.message);
    }
  }
}
