import { problem, type Finding } from "../../../admin/finding.ts";
import { providerFiles } from "../../../lib/config/providers.ts";
import { errorCode, isOperational, toError } from "../../../lib/error.ts";
import { invalidTextIn, JAAS_FILE_PROPERTY, jaasPathOf } from "../../../lib/java/jaas-file.ts";
import { environmentOf, type Read } from "../adopt/named-files.ts";
import type { ClusterSpec, HostSpec } from "../cluster-file/spec.ts";
import type { SiteFacts } from "../survey/facts.ts";
import { on } from "./servers.ts";

/** A file that a server reads at its start, and that deploy does not write. */
interface TextFile {
  readonly path: string;
  readonly faultOf: (bytes: Buffer) => string | undefined;
}

/** Names the files on the servers whose encoding would keep a server from starting, or would change a password. */
export async function checkTextFiles(spec: ClusterSpec, survey: SiteFacts, read: Read): Promise<Finding[]> {
  const checked = spec.nodes.map(async (node, index) => {
    const visit = survey.servers[index];
    if (visit?.facts === undefined) return [];
    // A server that runs on Java already replaces the invalid bytes of a JAAS file, so nothing changes for it.
    const jaas = visit.facts.release?.engine === "odradek" ? jaasFiles(spec, survey, node) : [];
    const findings: Finding[] = [];
    for (const { path, faultOf } of [...jaas, ...filesOfProviders(node)]) {
      const found = path.startsWith("/") ? await read(visit, path) : "missing";
      const fault = typeof found === "string" ? undefined : faultOf(found);
      if (fault !== undefined)
        findings.push(problem("file-encoding", `${fault}.`, "Do that on the server, and deploy again."));
    }
    return on(node, findings);
  });
  return (await Promise.all(checked)).flat();
}

function jaasFiles(spec: ClusterSpec, survey: SiteFacts, node: HostSpec): TextFile[] {
  const paths = [jaasPathOf(undefined, environmentOf(spec, survey, node, "kafka"))];
  if (node.isMember)
    paths.push(
      jaasPathOf(node.zookeeperSettings.get(JAAS_FILE_PROPERTY)?.value, environmentOf(spec, survey, node, "zookeeper")),
    );
  return [...new Set(paths)]
    .filter((path) => path !== undefined)
    .map((path) => ({ path, faultOf: (bytes) => invalidTextIn(bytes, path) }));
}

function filesOfProviders({ settings }: HostSpec): TextFile[] {
  return [...providerFiles(settings)].map(([path, decode]) => ({
    path,
    faultOf: (bytes) => {
      try {
        decode(bytes, path);
        return undefined;
      } catch (error) {
        if (!isOperational(error)) throw error;
        // The message about a malformed escape would quote the file.
        return errorCode(error) === "ERR_FILE" ? toError(error).message : undefined;
      }
    },
  }));
}
