import { reportLines } from "../../admin/doctor/report.ts";
import type { CheckResult, Finding } from "../../admin/finding.ts";
import { describeCluster } from "../../run/deploy/adopt/describe.ts";
import { discoverAll, refusal } from "../../run/deploy/adopt/discover.ts";
import { adoptedFileText } from "../../run/deploy/adopt/file-text.ts";
import { servicesFoundOn, type FoundServer } from "../../run/deploy/adopt/found.ts";
import { adviceOn } from "../../run/deploy/adopt/obstacles/advice.ts";
import { judgeAdoption } from "../../run/deploy/adopt/obstacles/judge.ts";
import { byHand, type Obstacle } from "../../run/deploy/adopt/obstacles/obstacle.ts";
import { isMemberOnly } from "../../run/deploy/cluster-file/brokers.ts";
import { parseClusterFile } from "../../run/deploy/cluster-file/load.ts";
import type { ClusterSpec } from "../../run/deploy/cluster-file/spec.ts";
import type { Answers } from "../../run/deploy/cluster-file/template.ts";
import { releaseText } from "../../run/deploy/plan/describe.ts";
import { commonView, knownBrokerIds } from "../../run/deploy/survey/facts.ts";
import { surveySite, type Site } from "../../run/deploy/survey/survey.ts";
import { ConfigError } from "../../lib/config/read.ts";
import { joined } from "../../lib/text/printable.ts";
import { someOf } from "../../lib/text/wording.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import type { Prepared } from "./run-plan.ts";
import { findingsOf, withServers, type SiteOptions } from "./session.ts";

/** What `init --adopt` and `deploy` say about a cluster that was set up by hand. Nothing here changes a server. */

export interface Draft {
  readonly text: string;
  /** The lines of the text that deploy would refuse. */
  readonly problems: readonly string[];
}

/** `blank` has only the hosts and how to log in. Throws ERR_DEPLOY if no cluster file can describe the servers. */
export function readExistingCluster(
  blank: ClusterSpec,
  answers: Answers,
  options: SiteOptions,
  io: AdminIo,
): Promise<Draft> {
  return withServers(blank, { ...options, sshOption: [] }, io, async (site) => {
    const discovery = await discoverAll(site);
    const { servers, failures } = discovery;
    for (const { sshHost, release, install } of servers)
      if (release !== undefined) io.out(`${sshHost} has ${releaseText(release)} in ${install}`);
    const verdict = judgeAdoption(discovery);
    const draft = verdict.isDescribable ? draftOf(servers, answers, blank.file) : undefined;
    const unlisted = draft?.spec === undefined ? [] : await checkAllBrokers({ ...site, spec: draft.spec }, io);
    const obstacles = [...verdict.obstacles, ...unlisted];
    const isWritten = draft !== undefined && obstacles.every(({ allowsFile }) => allowsFile);

    if (!isWritten && draft !== undefined && draft.problems.length > 0)
      io.err(
        joined(
          ["Odradek will refuse these settings, so first check that you can do without them:", ...draft.problems],
          "\n  ",
        ),
      );
    if (obstacles.length > 0) {
      const report = reportLines({ nodes: [], cluster: undefined }, [
        checkOf(adviceOn(discovery, obstacles, blank.ssh)),
      ]);
      // The total in the last line would count the steps as problems.
      for (const line of report.slice(0, -1)) io.err(line);
    }

    if (isWritten) return draft;
    if (failures.length > 0)
      throw refusal(joined(["nothing was written, because of these servers:", ...failures], "\n  "));
    if (obstacles.some(({ remedy }) => remedy === "none"))
      throw refusal("nothing was written, because this cluster can't be adopted");
    throw refusal("nothing was written. Remove the obstacles above, one server at a time, and run this command again");
  });
}

function checkOf(findings: readonly Finding[]): CheckResult {
  return { name: "adoption", title: "Adoption", skipped: undefined, findings };
}

function draftOf(servers: readonly FoundServer[], answers: Answers, file: string): Draft & { spec?: ClusterSpec } {
  const text = adoptedFileText(describeCluster(servers), answers);
  try {
    return { text, problems: [], spec: parseClusterFile(text, file) };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return { text, problems: error.problems.map(({ message }) => message) };
  }
}

/** Deploy would take a broker that the file lacks for one that is to leave the cluster. */
async function checkAllBrokers(site: Site, io: AdminIo): Promise<Obstacle[]> {
  const { cluster } = await surveySite(site, { locks: false });
  const view = commonView(cluster);
  if (view === undefined) io.err("No broker responds, so check yourself that these are all of the cluster's servers.");
  const stopped = knownBrokerIds(cluster).filter((id) => isMemberOnly(site.spec, id));
  if (stopped.length > 0)
    return [
      byHand(
        `The cluster has broker ${someOf(stopped)}, but that node runs only ZooKeeper.`,
        "Start the broker, and name its server in --hosts.",
      ),
    ];
  const unlisted = view?.brokers.filter(({ id }) => !site.spec.nodes.some((node) => node.id === id)) ?? [];
  if (unlisted.length === 0) return [];
  const names = someOf(unlisted.map(({ id, address }) => `${id} (${address})`));
  return [
    byHand(
      `The cluster also has broker ${names}.`,
      "Add its server to --hosts. Only one broker on each server can be adopted.",
    ),
  ];
}

/** How an installation that deploy can't adopt shows in preflight. */
const SYMPTOMS = [
  "unsafe-path",
  "foreign-unit",
  "foreign-directory",
  "port-in-use",
  "data-would-be-lost",
  "temporary-directory",
  "id-mismatch",
  "only-replica",
];

/** Adds the obstacles to the checks of a first deploy that is refused anyway. */
export async function withObstacles(prepared: Prepared): Promise<Prepared> {
  const { site, survey, checks } = prepared;
  const isSymptom = ({ code, severity }: Finding): boolean => severity === "problem" && SYMPTOMS.includes(code);
  const isFirstDeploy = survey.servers.every(({ facts }) => facts?.roster.length === 0);
  if (!isFirstDeploy || !findingsOf(checks).some(isSymptom)) return prepared;
  const { servers, failures } = await discoverAll(site);
  // The file may also name new servers.
  const discovery = { servers: servers.filter((server) => servicesFoundOn(server).length > 0), failures };
  const obstacles = servers.some(({ broker }) => broker !== undefined) ? judgeAdoption(discovery).obstacles : [];
  if (obstacles.length === 0) return prepared;

  const needsNewFile =
    obstacles.some(({ allowsFile }) => !allowsFile) && obstacles.every(({ remedy }) => remedy !== "none");
  const next = needsNewFile ? ', and then replace the file with "odradek init --adopt --force"' : "";
  const pointer = `To keep the existing cluster, follow "Adoption" below${next}.`;
  const pointing = (check: CheckResult): CheckResult => ({
    ...check,
    findings: check.findings.map((one) => (isSymptom(one) ? { ...one, fix: `${pointer} Otherwise: ${one.fix}` } : one)),
  });
  const findings = adviceOn(discovery, obstacles, site.spec.ssh);
  return { ...prepared, checks: [...checks.map(pointing), checkOf(findings)] };
}
