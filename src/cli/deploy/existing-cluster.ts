import { describeCluster, refusal, type FoundServer } from "../../deploy/adopt/describe.ts";
import { discover } from "../../deploy/adopt/discover.ts";
import { adoptedFileText } from "../../deploy/adopt/file-text.ts";
import { parseClusterFile } from "../../deploy/cluster-file/load.ts";
import type { ClusterSpec } from "../../deploy/cluster-file/spec.ts";
import type { Answers } from "../../deploy/cluster-file/template.ts";
import { releaseText } from "../../deploy/plan/describe.ts";
import { commonView } from "../../deploy/survey/facts.ts";
import { surveySite, type Site } from "../../deploy/survey/survey.ts";
import { ConfigError } from "../../lib/config/read.ts";
import { isOperational, toError } from "../../lib/error.ts";
import { someOf } from "../../lib/text/wording.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { withServers, type SiteOptions } from "./session.ts";
import { joined } from "../../lib/text/printable.ts";

/** `init --adopt`: reads the servers over ssh, and changes nothing there. */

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
    const servers = await discoverAll(site);
    for (const { sshHost, release, install } of servers) io.out(`${sshHost} has ${releaseText(release)} in ${install}`);
    const text = adoptedFileText(describeCluster(servers), answers);
    try {
      await requireAllBrokers({ ...site, spec: parseClusterFile(text, blank.file) }, io);
      return { text, problems: [] };
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      return { text, problems: error.problems.map(({ message }) => message) };
    }
  });
}

async function discoverAll({ spec, fleet, host }: Site): Promise<FoundServer[]> {
  const outcomes = await Promise.all(
    spec.nodes.map(async (node) => {
      try {
        return await discover(await fleet.login(node), spec, host.clock);
      } catch (error) {
        if (!isOperational(error)) throw error;
        return `${node.sshHost}: ${toError(error).message}`;
      }
    }),
  );
  const failures = outcomes.filter((outcome) => typeof outcome === "string");
  if (failures.length > 0)
    throw refusal(joined(["nothing was written, because of these servers:", ...failures], "\n  "));
  return outcomes.filter((outcome) => typeof outcome !== "string");
}

/** Deploy would take a broker that the file lacks for one that is to leave the cluster. */
async function requireAllBrokers(site: Site, io: AdminIo): Promise<void> {
  const { cluster } = await surveySite(site, { locks: false });
  const view = commonView(cluster);
  if (view === undefined)
    return io.err("No broker responds, so check yourself that these are all of the cluster's servers.");
  const unlisted = view.brokers.filter(({ id }) => !site.spec.nodes.some((node) => node.id === id));
  if (unlisted.length === 0) return;
  const names = someOf(unlisted.map(({ id, address }) => `${id} (${address})`));
  throw refusal(
    `the cluster also has broker ${names}. Add its server to --hosts. Only one broker on each server can be adopted`,
  );
}
