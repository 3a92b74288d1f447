import { randomBytes } from "node:crypto";
import type { Finding } from "../../admin/finding.ts";
import { withKeptSettings } from "../../run/deploy/adopt/keep.ts";
import { withBrokerLogin } from "../../run/deploy/adopt/login.ts";
import { readerOf, withNamedFiles } from "../../run/deploy/adopt/named-files.ts";
import { planBackupTimer } from "../../run/deploy/backup-timer/plan.ts";
import { checkBackupHost } from "../../run/deploy/backup-timer/preflight.ts";
import { surveyBackupHost } from "../../run/deploy/backup-timer/survey.ts";
import { checkSettings } from "../../run/deploy/cluster-file/check-settings.ts";
import type { ClusterSpec } from "../../run/deploy/cluster-file/spec.ts";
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
import { checkAccess } from "../../run/deploy/preflight/servers.ts";
import { SilentServer } from "../../run/deploy/remote/ssh.ts";
import type { FetchOptions } from "../../run/deploy/downloads/fetch.ts";
import { sourceOf, type Source } from "../../run/deploy/roll/source.ts";
import { checkSavedState, stateOf } from "../../run/deploy/saved-state/state.ts";
import { withRegistries } from "../../run/deploy/schema-registry/plan.ts";
import { asFound } from "../../run/deploy/security/stages.ts";
import { withFollower } from "../../run/deploy/standby-service/plan.ts";
import { checkStandby } from "../../run/deploy/standby-service/preflight.ts";
import { surveyStandby } from "../../run/deploy/standby-service/survey.ts";
import { failedVisit, skippedIds, type Survey } from "../../run/deploy/survey/facts.ts";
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
  surveyed?: Survey,
): Promise<Prepared> {
  const { host } = given;
  const packageRoot = installationDirectory();
  const [survey, units] = await Promise.all([
    surveyed ?? surveySite(given, { locks }),
    readUnitTemplates(host.disk, packageRoot),
  ]);
  const kept = withKeptSettings(withCheckedMembers(given, survey), survey);
  const named = await withNamedFiles(kept.spec, survey, readerOf(given.fleet, given.spec));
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
  const upgrade = release && checkUpgrade(site.spec, survey, release, site.rotation !== undefined);
  const groups = [
    ...(release === undefined ? [] : await checkGroupTypes(site, survey, release)),
    ...checkWaitingGroups(spec, progressOf(spec, survey), waiting),
  ];
  // Trouble with the backups must not hold up a recovery, so that leaves the timer and the follower to the next deploy.
  const silent: Finding[] = [];
  const unlessSilent =
    (hostId: number | undefined) =>
    (error: unknown): undefined => {
      if (!(error instanceof SilentServer)) throw error;
      const visits = spec.nodes
        .filter(({ id }) => id === hostId)
        .map((node) => failedVisit(node, "survey", error.message));
      for (const finding of checkAccess(spec, visits)) silent.push(finding);
    };
  const backupHost =
    survey.isRecovered === true
      ? undefined
      : await surveyBackupHost(site, survey).catch(unlessSilent(spec.backup?.hostId));
  const backups = backupHost && {
    name: "backup-timer",
    title: "Backup timer",
    skipped: undefined,
    findings: checkBackupHost(spec, backupHost, release),
  };
  const standby =
    survey.isRecovered === true
      ? undefined
      : await surveyStandby(asFound(loggedIn, survey.servers), survey, (installed) =>
          readFollowedSource(host, spec, installed),
        ).catch(unlessSilent(spec.standby?.hostId));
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
      ...(backups ? [backups] : []),
      ...(silent.length > 0
        ? [{ name: "backup-disks", title: "Disks for backups", skipped: undefined, findings: silent }]
        : []),
      ...(standby ? [checkStandby(spec, survey, standby, release)] : []),
      ...(racks
        ? [{ name: "planned-racks", title: `Racks in ${spec.file}`, skipped: undefined, findings: racks.findings }]
        : []),
    ],
    // The settings of a skipped server are only a guess.
    state: skippedIds(survey).length > 0 ? undefined : stateOf(target.spec),
    irreversible: pointOfNoReturn(spec, survey),
    plan: () => {
      const steps = planDeploy({ ...target, release: must(source.offer, "release").release }, survey);
      const final = { spec: stages?.at(-1)?.spec ?? target.spec, units };
      const withOthers = [
        ...withRegistries(steps, { ...final, fingerprint: fingerprintOf(source.registry) }, survey),
        ...planBackupTimer({ ...final, fingerprint: fingerprintOf(source.backup) }, survey, backupHost),
      ];
      return withFollower(withOthers, final, survey, standby);
    },
  };
}

/** The file was checked with the members of a new cluster, and other hosts may have other settings. Throws a ConfigError. */
function withCheckedMembers(given: Site, { servers }: Survey): ClusterSpec {
  const { spec } = withPresentMembers(given, servers);
  if (spec === given.spec) return spec;
  const { problems, warnings } = checkSettings(spec);
  if (problems.length > 0) throw new ConfigError(spec.file, problems);
  return { ...spec, warnings };
}

function fingerprintOf(source: Source | undefined): string | undefined {
  return source?.offer?.release.fingerprint;
}
