import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { lineIf } from "../../../lib/text/wording.ts";
import type { Adopted, ClusterSpec } from "../cluster-file/spec.ts";
import { hasBrokerFile } from "../security/securing.ts";
import type { SiteFacts } from "../survey/facts.ts";
import { savedStatePath } from "./file.ts";
import type { SavedHost, SavedState } from "./schema.ts";

/** `spec` is the one with which a deploy ends. */
export function stateOf({ securing, heldMinIsr, nodes }: ClusterSpec): SavedState {
  const open = securing?.stage === "closed" ? undefined : securing;
  const hosts = nodes.map(({ id, address, adopted }) => ({
    id,
    address,
    plaintextListener: open?.plaintextListeners.get(address),
    kafka: savedOriginal(adopted?.kafka),
    zookeeper: savedOriginal(adopted?.zookeeper),
  }));
  return {
    securedLater: securing && { securePort: securing.securePort, plaintextPort: open?.plaintextPort },
    minInsyncReplicas: heldMinIsr,
    hosts: hosts.filter((host) => host.plaintextListener !== undefined || isAdopted(host)),
  };
}

function savedOriginal(adopted: Adopted | undefined): SavedHost["kafka"] {
  if (adopted === undefined) return undefined;
  const { settings, variables, environmentFiles } = adopted.original;
  return {
    settings: Object.fromEntries(settings),
    variables: Object.fromEntries(variables),
    environmentFiles: [...environmentFiles],
  };
}

function isAdopted({ kafka, zookeeper }: SavedHost): boolean {
  return kafka !== undefined || zookeeper !== undefined;
}

/** Says what empty servers get from the saved state, or may lack without it. */
export function checkSavedState(spec: ClusterSpec, { servers }: SiteFacts, hasSecrets: boolean): Finding[] {
  if (servers.some(({ facts }) => facts === undefined || hasBrokerFile(spec, facts))) return [];
  const { saved, savedProblem, file, ports } = spec;
  const path = savedStatePath(spec);
  const toStartAfresh = `To set up a cluster from ${file} alone, move that file away.`;
  if (savedProblem !== undefined)
    return [problem("saved-state", `${path} ${savedProblem}.`, `Replace it with your copy. ${toStartAfresh}`)];
  if (saved === undefined) {
    const message = `${path} is missing, so the new servers get TLS on port ${ports.kafka}, and only the settings in ${file}.`;
    const fix =
      "If they replace a lost cluster, put your copy there. Without one, set ports.kafka to the port that its clients use.";
    return hasSecrets ? [warning("saved-state", message, fix)] : [];
  }
  const parts = [
    ...lineIf(spec.security && saved.securedLater !== undefined, "listeners"),
    ...lineIf(saved.hosts.some(isAdopted) || saved.minInsyncReplicas !== undefined, "kept settings"),
  ];
  if (parts.length === 0) return [];
  return [
    warning(
      "saved-state",
      `The new servers get the earlier cluster's ${parts.join(" and ")} from ${path}.`,
      toStartAfresh,
    ),
  ];
}
