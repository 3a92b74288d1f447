import type { CheckResult } from "../../../admin/finding.ts";
import { checkAccess } from "../preflight/servers.ts";
import { SilentServer } from "../remote/ssh.ts";
import { failedVisit } from "../survey/facts.ts";
import { COMPANIONS } from "./all.ts";
import type { Companion } from "./companion.ts";
import type { Inspection, Situation } from "./declaration.ts";

export interface Inspected {
  readonly checks: readonly CheckResult[];
  /** Without the companions that are to stay as they are. */
  readonly inspections: ReadonlyMap<Companion, Inspection>;
}

export async function inspectCompanions(situation: Situation): Promise<Inspected> {
  const { spec } = situation;
  const checks = new Map<string, CheckResult>();
  const inspections = new Map<Companion, Inspection>();
  for (const companion of COMPANIONS) {
    try {
      const inspection = await companion.inspect(situation);
      if (inspection !== undefined) inspections.set(companion, inspection);
      if (inspection?.check !== undefined) checks.set(inspection.check.name, inspection.check);
    } catch (error) {
      if (!(error instanceof SilentServer)) throw error;
      const visits = companion.hostsIn(spec).map((node) => failedVisit(node, "survey", error.message));
      const name = "backup-disks";
      const findings = [...(checks.get(name)?.findings ?? []), ...checkAccess(spec, visits)];
      if (findings.length > 0) checks.set(name, { name, title: "Disks for backups", skipped: undefined, findings });
    }
  }
  return { checks: [...checks.values()], inspections };
}
