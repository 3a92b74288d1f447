import { warning, type CheckResult, type Finding } from "../../../admin/finding.ts";
import { withKeptOptions } from "../adopt/named-files.ts";
import { engineProblems } from "../engine/problems.ts";
import type { Target } from "../plan/draft.ts";
import { skippedIds, type SiteFacts } from "../survey/facts.ts";
import { checkNames } from "./addresses.ts";
import { checkChanges } from "./changes.ts";
import { checkMissedDeletions } from "./missed-deletions.ts";
import { checkFirewall, checkSelinux } from "./hardening.ts";
import { checkIdentities, needsFresh } from "./identity.ts";
import { checkClusterIds, checkInstallation } from "./installation.ts";
import { checkRelease, engineFindings, type Offer } from "./release.ts";
import {
  checkAccess,
  checkClocks,
  checkDisks,
  checkDistinct,
  checkFreePorts,
  checkRoutes,
  on,
  type Server,
} from "./servers.ts";
import { checkFurtherDisks, checkMemory } from "./shared-hosts.ts";
import { checkResponders } from "./responders.ts";

/** Judges the survey, without I/O. There is no offer if the tarball is unusable. */
export function preflight(
  target: Omit<Target, "release">,
  survey: SiteFacts,
  tarball: { readonly offer: Offer | undefined; readonly findings: readonly Finding[] },
  security: readonly Finding[] = [],
  upgrade: readonly Finding[] = [],
  groups: readonly Finding[] = [],
): CheckResult[] {
  const { spec } = target;
  const { offer } = tarball;
  const servers = spec.nodes.flatMap((node, index): Server[] => {
    const facts = survey.servers[index]?.facts;
    return facts === undefined ? [] : [{ node, facts }];
  });
  const each = (check: (server: Server) => Finding[]): Finding[] =>
    servers.flatMap((server) => on(server.node, check(server)));
  const result = (name: string, title: string, findings: readonly Finding[], skipped?: string): CheckResult => ({
    name,
    title,
    skipped,
    findings: findings.toSorted((a, b) => a.severity.localeCompare(b.severity)),
  });
  const needsOne = servers.length === 0 ? "no server can be read" : undefined;
  const needsAll = servers.length + skippedIds(survey).length < spec.nodes.length ? "needs every server" : undefined;
  const identities = checkIdentities(spec, survey);
  const clones = survey.servers.filter((visit) => needsFresh(survey, visit)).map(({ place }) => place.id);
  // Advice that rests on a mistaken server would contradict the advice on that server.
  const isMistaken = identities.some(({ severity }) => severity === "problem");
  const needsNodes = needsAll ?? (isMistaken ? "needs the right servers" : undefined);
  return [
    result("settings", "Cluster file", [
      ...spec.warnings.map((message) => warning("config-warning", message, "")),
      ...engineFindings(engineProblems(withKeptOptions(spec), survey.stored, offer?.release.version)),
      ...checkMissedDeletions(spec, survey),
      ...groups,
    ]),
    result("access", "ssh and sudo", [...checkAccess(spec, survey.servers), ...checkDistinct(servers)]),
    result("release", "Tarball and architecture", [
      ...tarball.findings,
      ...each((server) => (offer === undefined ? [] : checkRelease(spec, offer, server))),
    ]),
    result(
      "ports",
      "Ports",
      each((one) => [
        ...checkFreePorts(spec, one),
        ...checkNames(spec, survey, one),
        ...checkRoutes(spec, one, servers),
        ...checkFirewall(spec, one.node, one.facts),
      ]),
      needsOne,
    ),
    result(
      "disks",
      "Disks",
      each((server) => [...checkDisks(spec, server), ...checkFurtherDisks(spec, server)]),
      needsOne,
    ),
    result("clocks", "Clocks", checkClocks(servers), needsOne),
    result(
      "installation",
      "Existing installation",
      [
        ...identities,
        ...each((one) => [
          ...(clones.includes(one.node.id) ? [] : checkInstallation(target, one)),
          ...checkSelinux(spec, one.facts),
          ...checkMemory(spec, one),
        ]),
        ...checkClusterIds(servers),
        ...checkResponders(survey),
      ],
      needsOne,
    ),
    ...(spec.security || security.length > 0 ? [result("security", "Security", security, needsOne)] : []),
    ...(spec.kraft || upgrade.length > 0 ? [result("upgrade", "Upgrade path", upgrade, needsAll)] : []),
    result("changes", "Changes to the cluster", needsNodes === undefined ? checkChanges(spec, survey) : [], needsNodes),
  ];
}
