import type { Finding } from "../../admin/finding.ts";
import type { ClusterSpec } from "../../run/deploy/cluster-file/spec.ts";
import { identify } from "../../run/deploy/identity/identify.ts";
import { ownRoots } from "../../run/deploy/listeners/files.ts";
import { checkListeners, checkNewAuthorities, keepsReplacedCertificate } from "../../run/deploy/listeners/preflight.ts";
import { checkProviders } from "../../run/deploy/listeners/providers.ts";
import { readWanted } from "../../run/deploy/listeners/wanted.ts";
import { internalPort } from "../../run/deploy/node-files/securing.ts";
import type { Stage } from "../../run/deploy/plan/stages.ts";
import { checkSecurityStages, rotationPending, stillOpen } from "../../run/deploy/preflight/security-stages.ts";
import { checkSecurity } from "../../run/deploy/preflight/security.ts";
import { plaintextUse, type PlaintextUse } from "../../run/deploy/security/plaintext-clients.ts";
import {
  asFound,
  asLeft,
  securityPath,
  securityStages,
  type SecurityGoal,
  type SecurityState,
} from "../../run/deploy/security/stages.ts";
import { newVault, rotatedVault, vaultDirectory, writeVault } from "../../run/deploy/security/vault.ts";
import { skippedIds, type SiteFacts } from "../../run/deploy/survey/facts.ts";
import type { Site } from "../../run/deploy/survey/survey.ts";
import { UsageError } from "../../lib/error.ts";
import { someOf } from "../../lib/text/wording.ts";
import { clientPaths } from "../../run/node/security/client-files.ts";

/** The part of a deploy that `security: true` adds. */

export interface SecurityOptions extends SecurityGoal {
  readonly rotateSecrets?: boolean;
}

/** What is left for the operator to do. */
export interface SecurityReport {
  readonly lines: readonly string[];
  readonly json: { readonly plaintext: PlaintextUse | null; readonly rotating: boolean };
}

export interface SecurityPlan {
  readonly stages: readonly Stage[];
  /** With the settings that the run ends with, and the ports on which it begins. */
  readonly checkedSpec: ClusterSpec;
  /** Said with the plan. */
  readonly notes: readonly string[];
  /** Asked in place of the usual question, if clients would be shut out. */
  readonly question: string | undefined;
  readonly report: SecurityReport;
  readonly waitsForSwitch: boolean;
  /** Whether a renewal is held back, which a script must not take for done. */
  readonly isIncomplete: boolean;
  /** Stores the secrets, which must be done before any server gets a certificate of their authority. */
  readonly begin: () => void;
  /** Once all stages are complete. */
  readonly finish: () => Promise<SecurityReport>;
}

/** Makes the new secrets that `--rotate-secrets` asks for, in memory. Throws ERR_USAGE. */
export async function withWantedSecrets(site: Site, options: SecurityOptions): Promise<Site> {
  const { spec, vault, host } = site;
  const { rotateSecrets, finishRotation, closePlaintext, switchAuthority } = options;
  if (!spec.security && (rotateSecrets ?? finishRotation ?? closePlaintext ?? switchAuthority) === true)
    throw new UsageError(
      `--close-plaintext, --switch-authority, --rotate-secrets and --finish-rotation need "security: true" in ${spec.file}`,
    );
  return rotateSecrets === true ? { ...site, vault: await rotatedVault(vault, host.clock.wallMs()) } : site;
}

/** Returns the site as the first step reaches it. */
export async function prepareSecurity(
  given: Site,
  survey: SiteFacts,
  goal: SecurityGoal,
): Promise<{ readonly site: Site; readonly findings: readonly Finding[]; readonly security?: SecurityPlan }> {
  const nowMs = given.host.clock.wallMs();
  const surveyed = asFound(given, survey.servers);
  const found = checkSecurity(surveyed.spec, survey, surveyed.vault, nowMs);
  if (!given.spec.security) return { site: given, findings: found };
  // Preflight refuses a cluster that has another authority, so a new one is stored only for a cluster without any.
  const vault = given.vault ?? (await newVault(nowMs));
  const site = asFound({ ...given, vault }, survey.servers);
  const { spec } = site;
  const wanted = await readWanted(given.host.disk, spec, survey.servers, nowMs);
  // A cluster that is only now being secured has no clients that trust the generated authority.
  const hasNoClients = spec.securing?.stage === "plain" && internalPort(spec) !== undefined;
  const switchesAuthority = goal.switchAuthority === true || hasNoClients;
  const certifying = { wanted, servers: survey.servers, switchesAuthority };
  const path = securityPath(site, { ...goal, switchAuthority: switchesAuthority });
  const pending = switchesAuthority ? [] : checkNewAuthorities(spec, certifying);
  const rootsOf = (isSwitched: boolean): string[] => [
    ...new Set([
      ...ownRoots(spec, { ...certifying, switchesAuthority: isSwitched }),
      ...(survey.servers.every(({ facts }) => facts !== undefined) ? [] : (vault.ownAuthorities ?? [])),
    ]),
  ];
  // A skipped node may still have only the old secrets.
  const left = skippedIds(survey).length > 0 ? site : asLeft(path.at(-1) ?? site);
  const use = await plaintextUse(site, survey.servers);
  const directory = vaultDirectory(spec);
  const backUp = `Back up ${directory}: later runs need it. To log in, give --command-config ${clientPaths(directory).java}`;
  // The client files name the brokers, and must go on working until the brokers have their new names.
  const changesAddresses = survey.servers.some((visit) => ["renamed", "moved"].includes(identify(survey, visit).kind));
  const security: SecurityPlan = {
    stages: await securityStages(path, survey, nowMs, wanted),
    checkedSpec: { ...left.spec, ports: spec.ports },
    notes: vault.isNew ? [`A new certificate authority and passwords will be kept in ${directory}.`] : [],
    question:
      goal.closePlaintext === true && use !== undefined && use.clients.length > 0
        ? `Close the plaintext ports, and shut out ${someOf([...new Set(use.clients.map(({ address }) => address))])}?`
        : undefined,
    report: securityReport(site, use),
    waitsForSwitch: pending.length > 0,
    isIncomplete: keepsReplacedCertificate(spec, certifying),
    begin: () =>
      writeVault(
        spec,
        { ...(site.vault ?? vault), ownAuthorities: rootsOf(false) },
        !changesAddresses && site.rotation?.isAccepted,
      ),
    async finish() {
      writeVault(
        spec,
        { ...(left.vault ?? vault), ownAuthorities: rootsOf(switchesAuthority) },
        left.rotation?.isAccepted,
      );
      const report = securityReport(left, await plaintextUse({ ...site, ...left }, survey.servers));
      return { ...report, lines: [...(vault.isNew ? [backUp] : []), ...report.lines, ...linesOf(pending)] };
    },
  };
  return {
    site,
    findings: [
      ...found,
      ...checkSecurityStages(site, survey, goal, use),
      ...checkListeners(spec, certifying, hasNoClients),
      ...(await checkProviders(given.host, spec)),
    ],
    security,
  };
}

function linesOf(findings: readonly Finding[]): string[] {
  return findings.flatMap(({ message, fix, commands }) => ["", message, fix, ...commands.map((one) => `    ${one}`)]);
}

export function securityReport({ spec, rotation }: SecurityState, use: PlaintextUse | undefined): SecurityReport {
  const open = [
    ...(use === undefined ? [] : [stillOpen(spec, use)]),
    ...(rotation === undefined ? [] : [rotationPending(spec)]),
  ];
  return {
    lines: linesOf(open),
    json: { plaintext: use ?? null, rotating: rotation !== undefined },
  };
}
