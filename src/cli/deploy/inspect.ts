import { surveyApplicationsOf } from "../../admin/applications/survey.ts";
import { diagnose } from "../../admin/doctor/diagnose.ts";
import { type CheckResult, type Finding } from "../../admin/finding.ts";
import { uncheckedOf, type SurveyGap } from "../../admin/health/gaps.ts";
import { surveyCluster } from "../../admin/health/survey.ts";
import type { ClusterTarget } from "../../admin/health/target.ts";
import { withBrokerLogin } from "../../run/deploy/adopt/login.ts";
import { brokerAddresses, brokersOf, isMemberOnly } from "../../run/deploy/cluster-file/brokers.ts";
import { membersOf } from "../../run/deploy/cluster-file/spec.ts";
import { hasUnits, haveAllMoved } from "../../run/deploy/identity/identify.ts";
import { storedClusterIds } from "../../run/deploy/identity/stored-data.ts";
import { replacementsOf } from "../../run/deploy/identity/replacements.ts";
import { ownCertificatesOn } from "../../run/deploy/listeners/on-servers.ts";
import { checkInPlace } from "../../run/deploy/preflight/identity.ts";
import type { Patience } from "../../run/deploy/remote/fleet.ts";
import { placeText } from "../../run/deploy/remote/fleet.ts";
import { checkRegistries, probeRegistries } from "../../run/deploy/schema-registry/health.ts";
import { plaintextUse } from "../../run/deploy/security/plaintext-clients.ts";
import { missingVaultAdvice, vaultDirectory } from "../../run/deploy/security/vault.ts";
import type { Visit } from "../../run/deploy/survey/facts.ts";
import { visitServers, type Site } from "../../run/deploy/survey/survey.ts";
import { probingHost } from "../../run/deploy/survey/tunnels.ts";
import { ExpectedCluster } from "../../kafka/identity/expected-cluster.ts";
import { OperationalError, toError } from "../../lib/error.ts";
import { chosenRack } from "../../lib/network/racks.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { reportLines } from "../../admin/doctor/report.ts";
import { ExitCode } from "../io/command-io.ts";
import { surveyedStatus } from "../odradek/health/status.ts";
import { prepareDeploy } from "./deploy.ts";
import { securityReport } from "./security.ts";
import { findingsOf, findingsText, hasProblem, withSite, type SiteOptions } from "./session.ts";

/** `status -f` and `doctor -f`: the usual reports, from inside the servers' network. */

export interface InspectOptions extends SiteOptions {
  readonly timeout: number;
  readonly isTimeoutGiven?: boolean;
}

/** The default for `doctor`, which searches all partitions, and for a command without a --timeout. */
const SILENCE_MS = 10_000;

function patienceOf(timeoutMs: number | undefined): Patience {
  return { silenceMs: timeoutMs ?? SILENCE_MS, limitsLogins: timeoutMs !== undefined };
}

interface Found {
  readonly site: Site;
  readonly visited: readonly Visit[];
  readonly gaps: readonly SurveyGap[];
}

type TunnelOptions = SiteOptions & { readonly timeout?: number };

export function status(options: InspectOptions, io: AdminIo): Promise<number> {
  return withIdentifiedServers(options, io, async (target, siteIo, { site, visited, gaps }) => {
    const report = site.spec.security ? securityReport(site, await plaintextUse(site, visited)) : undefined;
    return surveyedStatus(
      { ...target, replacements: replacementsOf(visited) },
      options,
      siteIo,
      report,
      await probeRegistries(site),
      gaps,
    );
  });
}

/** Runs `work` with the cluster's addresses and logins, and with a host that reaches them through ssh. */
export function withSiteCluster(
  options: TunnelOptions,
  io: AdminIo,
  work: (target: ClusterTarget, io: AdminIo) => Promise<number>,
): Promise<number> {
  return withIdentifiedServers(options, io, (target, siteIo, { gaps }) => {
    for (const { reason } of uncheckedOf(gaps)) io.err(reason);
    return work(target, siteIo);
  });
}

function withIdentifiedServers(
  options: TunnelOptions,
  io: AdminIo,
  work: (target: ClusterTarget, io: AdminIo, found: Found) => Promise<number>,
): Promise<number> {
  return withSite({ ...options, patience: patienceOf(options.timeout) }, io, async (given) => {
    const { spec, fleet } = given;
    if (lacksVault(given))
      throw new OperationalError(
        "ERR_CONFIG_FILE",
        `${vaultDirectory(spec)} has no passwords to log in with. A new cluster gets them from odradek deploy. ${missingVaultAdvice(spec)}`,
      );
    await Promise.all(
      spec.nodes.map((node) =>
        fleet
          .login(node)
          .catch((error: unknown) => io.err(`${placeText(node)}: ssh failed: ${toError(error).message}`)),
      ),
    );
    const { site, visited } = await visitServers(given, { locks: false, scope: "identity" });
    const surveyed = { servers: visited, departed: [] };
    const misplaced = checkInPlace(spec, surveyed);
    if (haveAllMoved(surveyed)) throw new OperationalError("ERR_DEPLOY", findingsText(misplaced.slice(0, 1)));
    for (const finding of misplaced) io.err(findingsText([finding]));
    const found = { site: await withBrokerLogin(site, visited), visited, gaps: gapsIn(visited) };
    const storedIds = (): Promise<string[]> => Promise.resolve(visited.flatMap(storedClusterIds));
    const expected = new ExpectedCluster({ name: `the cluster of ${spec.file}`, storedIds });
    return work(
      expected.guard(targetOf(found.site, visited), found.site.spec.paths.chroot),
      { ...io, host: probingHost(given) },
      found,
    );
  });
}

function gapsIn(visited: readonly Visit[]): SurveyGap[] {
  const reasons = visited.flatMap(({ place, facts, failure }) => {
    const reason = failure?.kind === "survey" ? failure.detail : facts?.silence;
    return reason === undefined ? [] : `${placeText(place)}: ${reason}`;
  });
  return reasons.length === 0 ? [] : [{ part: "server-files", reason: reasons.join("; "), isRefused: false }];
}

export function doctor(options: InspectOptions, io: AdminIo): Promise<number> {
  const patience = patienceOf(options.isTimeoutGiven === true ? options.timeout : undefined);
  return withSite({ ...options, patience }, io, async (given) => {
    const { checks: preflight, survey, site, security } = await prepareDeploy(given, { locks: false });
    const canBeAsked =
      !haveAllMoved(survey) &&
      survey.servers.some((visit) =>
        isMemberOnly(site.spec, visit.place.id) ? hasUnits(visit) : visit.facts?.units.kafka.isLoaded,
      );
    const surveyOptions = { timeoutMs: options.timeout, thorough: true, waitsForBusy: true };
    const cluster =
      canBeAsked && (site.access === undefined || !lacksVault(given))
        ? await surveyCluster(probingHost(site), targetOf(site, survey.servers), surveyOptions)
        : undefined;
    const applications = await surveyApplicationsOf(probingHost(site), cluster, site.access?.kafka, options.timeout);
    const facts = { nodes: [], cluster, applications };
    // Preflight has said more about the open port than the general check does.
    const isNew = ({ code }: Finding): boolean => code !== "plaintext-listener" || !security?.report.json.plaintext;
    const diagnosed = diagnose(facts).map((check) => ({ ...check, findings: check.findings.filter(isNew) }));
    const registries = canBeAsked ? await probeRegistries(site) : undefined;
    // What the running cluster shows about its racks is not repeated for the cluster file.
    const codes = new Set(findingsOf(diagnosed).map(({ code }) => code));
    const isRepeated = ({ name, findings }: CheckResult): boolean =>
      name === "planned-racks" && findings.every(({ code }) => codes.has(code));
    const checks = [
      ...preflight.filter((check) => !isRepeated(check)),
      ...diagnosed.filter(({ skipped }) => skipped === undefined),
      ...(registries === undefined ? [] : [checkRegistries(site.spec, survey, registries)]),
    ];
    const ok = !hasProblem(checks);
    if (options.json === true) {
      const skipped = checks.flatMap(({ name: check, skipped: reason }) =>
        reason === undefined ? [] : { check, reason },
      );
      io.out(
        JSON.stringify({
          ok,
          files: [site.spec.file],
          findings: findingsOf(checks),
          skipped,
          backup: cluster?.backup,
          ...security?.report.json,
        }),
      );
    } else for (const line of reportLines(facts, checks)) io.out(line);
    return ok ? ExitCode.ok : ExitCode.failed;
  });
}

export function lacksVault({ spec, vault }: Site): boolean {
  return spec.security && vault === undefined;
}

export function targetOf({ spec, access, vault, host }: Site, visited: readonly Visit[]): ClusterTarget {
  const { ports, paths } = spec;
  const servers = membersOf(spec).map(({ address }) => ({ host: address, port: ports.zookeeper }));
  return {
    bootstrap: brokerAddresses(spec),
    zookeeper: servers.length === 0 ? undefined : { servers, chroot: paths.chroot },
    ...(access && { security: access.kafka, zookeeperSecurity: access.zookeeper }),
    brokerIds: brokersOf(spec).map(({ id }) => id),
    memberRacks: new Map(
      spec.nodes.flatMap(({ id, address, rack }) => {
        const name = chosenRack(id, rack);
        return name === undefined ? [] : [[address, name]];
      }),
    ),
    renewer: "deploy",
    storedCertificates: [
      ...(vault?.storedCertificates ?? []),
      ...ownCertificatesOn(spec, visited, host.clock.wallMs()),
    ],
  };
}
