import { portFix, warning, type CheckResult } from "../../../admin/finding.ts";
import type { PortFacts } from "../../../admin/health/facts.ts";
import { portErrorText } from "../../../admin/health/wording.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { errorCode, isOperational } from "../../../lib/error.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import { brokerHosts, isMemberOnly } from "../cluster-file/brokers.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { REGISTRY_UNIT } from "../layout.ts";
import { on } from "../preflight/servers.ts";
import type { SiteFacts } from "../survey/facts.ts";
import { probePorts } from "../survey/server.ts";
import type { Site } from "../survey/survey.ts";

export interface RegistryFacts extends PortFacts {
  readonly id: number;
}

/** Tries each registry's port from a server. Undefined if the cluster file has no registry. */
export async function probeRegistries({ spec, fleet }: Site): Promise<RegistryFacts[] | undefined> {
  const port = spec.ports.registry;
  if (port === undefined) return undefined;
  return Promise.all(
    brokerHosts(spec).map(async ({ id, address: host }) => {
      const address = { host, port };
      try {
        return { id, address, error: (await probePorts(fleet.routeTo(host), [address]))[0]?.error };
      } catch (error) {
        if (!isOperational(error)) throw error;
        return { id, address, error: errorCode(error) ?? "ERR_SSH" };
      }
    }),
  );
}

/** The findings are warnings, because the cluster works without its registries. */
export function checkRegistries(spec: ClusterSpec, survey: SiteFacts, probed: readonly RegistryFacts[]): CheckResult {
  const { file } = spec;
  const deploy = `odradek deploy -f ${shellWord(file)}`;
  const findings = survey.servers.flatMap(({ place, facts }) => {
    if (facts === undefined || isMemberOnly(spec, place.id)) return [];
    if (facts.registry === undefined)
      return on(place, [warning("registry-missing", "the schema registry is not installed.", "Deploy it:", deploy)]);
    const logs = `odradek logs -f ${shellWord(file)} ${place.id}`;
    const restart = "Read its log, and start it again:";
    if (!facts.registry.isUp)
      return on(place, [
        warning("registry-down", `${REGISTRY_UNIT}.service is stopped or disabled.`, restart, logs, deploy),
      ]);
    const { address, error } = probed.find(({ id }) => id === place.id) ?? {};
    if (address === undefined || error === undefined) return [];
    const message = `the schema registry at ${formatAddress(address)} is down: ${portErrorText(error)}.`;
    return on(place, [warning("registry-down", message, portFix(address, error, "Read its log:"), logs)]);
  });
  return { name: "registry", title: "Schema registry", skipped: undefined, findings };
}
