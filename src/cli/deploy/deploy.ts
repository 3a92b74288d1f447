import { readUnitTemplates } from "../../deploy/node-files/units.ts";
import { planDeploy } from "../../deploy/plan/plan.ts";
import { preflight } from "../../deploy/preflight/preflight.ts";
import { checkSecurity } from "../../deploy/preflight/security.ts";
import type { FetchOptions } from "../../deploy/registry/fetch.ts";
import { sourceOf } from "../../deploy/roll/source.ts";
import { secretFiles } from "../../deploy/security/secret-files.ts";
import { newVault } from "../../deploy/security/vault.ts";
import { surveySite, type Site } from "../../deploy/survey/survey.ts";
import { must } from "../../lib/assert.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { installationDirectory } from "../doctor/node-files.ts";
import { userDownloads } from "./downloads.ts";
import { runPlan, type PlanOptions, type Prepared } from "./run-plan.ts";

/** Makes the servers match the cluster file. Exits with 1 if preflight finds a problem or a step fails. */
export function deploy(options: PlanOptions, io: AdminIo): Promise<number> {
  return runPlan(options, io, (site) =>
    prepareDeploy(site, { locks: options.plan !== true, downloads: userDownloads(io) }),
  );
}

export async function prepareDeploy(
  site: Site,
  { locks, downloads }: { readonly locks: boolean; readonly downloads?: FetchOptions },
): Promise<Prepared> {
  const { spec, host } = site;
  const packageRoot = installationDirectory();
  const [survey, units] = await Promise.all([surveySite(site, { locks }), readUnitTemplates(host.disk, packageRoot)]);
  const source = await sourceOf(spec, packageRoot, survey, downloads);
  const nowMs = host.clock.wallMs();
  // Preflight refuses a cluster that has another authority, so a new one is stored only for a new cluster.
  const vault = spec.security ? (site.vault ?? (await newVault(nowMs))) : undefined;
  const target = { spec, units, secretFiles: vault && (await secretFiles(spec, survey, vault.secrets, nowMs)) };
  return {
    vault,
    survey,
    source,
    checks: preflight(target, survey, source, checkSecurity(spec, survey, site.vault, nowMs)),
    plan: () => planDeploy({ ...target, release: must(source.offer, "release").release }, survey),
  };
}
