import { randomBytes } from "node:crypto";
import { withKeptSettings } from "../../run/deploy/adopt/keep.ts";
import { withBrokerLogin } from "../../run/deploy/adopt/login.ts";
import { readerOf, withNamedFiles } from "../../run/deploy/adopt/named-files.ts";
import { checkSettings } from "../../run/deploy/cluster-file/check-settings.ts";
import type { ClusterSpec } from "../../run/deploy/cluster-file/spec.ts";
import { inspectCompanions } from "../../run/deploy/companions/inspect.ts";
import { withCompanion } from "../../run/deploy/companions/plan.ts";
import { withPresentMembers } from "../../run/deploy/identity/present-members.ts";
import { checkWaitingGroups } from "../../run/deploy/kraft/groups/plan.ts";
import { surveyWaitingGroups } from "../../run/deploy/kraft/groups/survey.ts";
import { checkUpgrade, pointOfNoReturn } from "../../run/deploy/kraft/preflight.ts";
import { progressOf } from "../../run/deploy/kraft/progress.ts";
import { withKraft } from "../../run/deploy/kraft/stages.ts";
import { readUnitTemplates } from "../../run/deploy/node-files/units.ts";
import { planDeploy } from "../../run/deploy/plan/plan.ts";
import { rackReport } from "../../run/deploy/plan/rack-report.ts";
import { withSafeMinIsr } from "../../run/deploy/plan/replicas.ts";
import { withMemoryShares } from "../../run/deploy/plan/shared-hosts.ts";
import { checkGroupTypes } from "../../run/deploy/preflight/groups.ts";
import { preflight } from "../../run/deploy/preflight/preflight.ts";
import { checkTextFiles } from "../../run/deploy/preflight/text-files.ts";
import type { FetchOptions } from "../../run/packaging/downloads/fetch.ts";
import { ownFingerprint, sourceOf } from "../../run/deploy/roll/source.ts";
import { checkSavedState, stateOf } from "../../run/deploy/saved-state/state.ts";
import { skippedIds, type SiteFacts } from "../../run/deploy/survey/facts.ts";
import { surveySite, type Site } from "../../run/deploy/survey/survey.ts";
import { must } from "../../lib/assert.ts";
import { ConfigError } from "../../lib/config/read.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { installationDirectory } from "../../run/node/installed/files.ts";
import { userDownloads } from "./downloads.ts";
import { withObstacles } from "./existing-cluster.ts";
import { runPlan, type PlanOptions, type Prepared } from "./run-plan.ts";
import { prepareSecurity, withWantedSecrets, type SecurityOptions } from "./security.ts";
import { readFollowedSource } from "./standby-source.ts";

/** Makes the servers match the cluster file. Exits with 1 if preflight finds a problem or a step fails. */
export function deploy(options: PlanOptions, io: AdminIo): Promise<number> {
  return runPlan(options, io, async (site) =>
    prepareDeploy(await withWantedSecrets(site, options), {
      ...options,
      locks: options.plan !== true,
      downloads: userDownloads(io),
    }).then(withObstacles),
  );
}

export async function prepareDeploy(
  given: Site,
  { locks, downloads, ...goal }: SecurityOptions & { readonly locks: boolean; readonly downloads?: FetchOptions },
  surveyed?: SiteFacts,
): Promise<Prepared> {
  const { host } = given;
  const packageRoot = installationDirectory();
  const [survey, units] = await Promise.all([
    surveyed ?? surveySite(given, { locks }),
    readUnitTemplates(host.disk, packageRoot),
  ]);
  const kept = withKeptSettings(withCheckedMembers(given, survey), survey);
  const read = readerOf(given.fleet, given.spec);
  const named = await withNamedFiles(kept.spec, survey, read);
  const misread = await checkTextFiles(named.spec, survey, read);
  const adoption = {
    name: "kept",
    title: "Settings kept from the servers",
    skipped: undefined,
    findings: [
      ...kept.findings,
      ...named.findings,
      ...checkSavedState(given.spec, survey, given.vault?.isNew === false),
    ],
  };
  const isAdopted = named.spec.nodes.some(({ adopted }) => adopted !== undefined);
  const spec = withMemoryShares(withSafeMinIsr(named.spec, survey), survey);
  const source = await sourceOf(spec, packageRoot, survey, downloads);
  const loggedIn = await withBrokerLogin({ ...given, spec }, survey.servers);
  const { site, findings, security } = await prepareSecurity(loggedIn, survey, goal);
  const plain = [{ title: undefined, spec, secretFiles: undefined, access: undefined }];
  // Kafka's tools would take an id that begins with a dash for an option.
  const newClusterId = Buffer.concat([Buffer.of(0), randomBytes(15)]).toString("base64url");
  const waiting = await surveyWaitingGroups(site, survey);
  const stages = spec.kraft ? withKraft(security?.stages ?? plain, survey, newClusterId, waiting) : security?.stages;
  const target = { spec: security?.checkedSpec ?? spec, units, stages };
  const isRead = survey.servers.every(({ facts, failure }) => facts !== undefined || failure?.kind === "skipped");
  const release = isRead ? source.offer?.release : undefined;
  const upgrade =
    release &&
    checkUpgrade(site.spec, survey, release, site.rotation !== undefined || (security?.stages.length ?? 0) > 1);
  const groups = [
    ...(release === undefined ? [] : await checkGroupTypes(site, survey, release)),
    ...checkWaitingGroups(spec, progressOf(spec, survey), waiting),
  ];
  const companions = await inspectCompanions({
    spec,
    survey,
    site,
    givenSite: loggedIn,
    readSource: (installed) => readFollowedSource(host, spec, installed),
  });
  const racks = rackReport(spec, survey);
  return {
    site,
    racks,
    security,
    survey,
    source,
    checks: [
      ...preflight(target, survey, source, findings, upgrade, groups),
      ...(isAdopted || adoption.findings.length > 0 ? [adoption] : []),
      ...(misread.length > 0
        ? [{ name: "encoding", title: "Encoding of files", skipped: undefined, findings: misread }]
        : []),
      ...companions.checks,
      ...(racks
        ? [{ name: "planned-racks", title: `Racks in ${spec.file}`, skipped: undefined, findings: racks.findings }]
        : []),
    ],
    // The settings of a skipped server are only a guess.
    state: skippedIds(survey).length > 0 ? undefined : stateOf(target.spec),
    irreversible: pointOfNoReturn(spec, survey),
    plan: () => {
      let steps = planDeploy({ ...target, release: must(source.offer, "release").release }, survey);
      const final = { spec: stages?.at(-1)?.spec ?? target.spec, units };
      for (const [companion, inspection] of companions.inspections) {
        const fingerprint = ownFingerprint(source, companion);
        steps = withCompanion(steps, companion, inspection, { ...final, fingerprint }, survey);
      }
      return steps;
    },
  };
}

/** The file was checked with the members of a new cluster, and other hosts may have other settings. Throws a ConfigError. */
function withCheckedMembers(given: Site, { servers }: SiteFacts): ClusterSpec {
  const { spec } = withPresentMembers(given, servers);
  if (spec === given.spec) return spec;
  const { problems, warnings } = checkSettings(spec);
  if (problems.length > 0) throw new ConfigError(spec.file, problems);
  return { ...spec, warnings };
}
