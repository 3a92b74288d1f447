import type { Replacement } from "../../../admin/health/target.ts";
import type { Visit } from "../survey/facts.ts";
import { isOwnHost } from "../survey/names.ts";

/** The servers that earlier deploys have replaced with the listed ones. Nothing contacts them. */
export function replacementsOf(servers: readonly Visit[]): Replacement[] {
  const isListedServer = (host: string): boolean =>
    servers.some(
      ({ place, facts, aliases = [] }) =>
        [place.address, ...aliases].includes(host) || (facts !== undefined && isOwnHost(facts, host) === true),
    );
  // A node that the cluster file changes is not replaced yet.
  const deployed = servers
    .map(({ place }) => place)
    .filter(({ id, address }) =>
      servers.every(({ facts }) => facts?.roster.every((one) => one.id !== id || one.address === address) ?? true),
    );
  const earlier = servers.flatMap(({ facts }) => facts?.earlierRosters ?? []).flatMap(({ roster }) => roster);
  return deployed.flatMap(({ id, address: present }) =>
    [...new Set(earlier.filter((one) => one.id === id).map(({ address }) => address))]
      .filter((former) => !isListedServer(former))
      .map((former) => ({ id, former, present })),
  );
}
