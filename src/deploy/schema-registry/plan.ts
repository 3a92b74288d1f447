import { formatAddress } from "../../lib/address.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import type { UnitTemplates } from "../node-files/units.ts";
import { updatesOf, type Step } from "../plan/steps.ts";
import { isSameNode, type Survey } from "../survey/facts.ts";
import { registryUnitText } from "./unit.ts";

/** Registries go before the programs can change under them, and come once the cluster is healthy. */
export function withRegistries(
  steps: readonly Step[],
  spec: ClusterSpec,
  units: UnitTemplates,
  survey: Survey,
): Step[] {
  const port = spec.ports.registry;
  const servers = survey.servers.flatMap(({ place: { id, address, sshHost }, facts }) =>
    facts === undefined ? [] : [{ place: { id, address, sshHost }, found: facts.registry }],
  );
  if (port === undefined) {
    const places = servers.filter(({ found }) => found !== undefined).map(({ place }) => place);
    return places.length === 0 ? [...steps] : [{ kind: "remove-registry", places }, ...steps];
  }
  const instances = servers.flatMap(({ place, found }) => {
    const node = spec.nodes.find((one) => isSameNode(one, place));
    const unit = node && registryUnitText(spec, node, port, units);
    if (unit === undefined) return [];
    // It restarts with its broker anyway, but only this step checks that it comes back.
    const isRolled = updatesOf(steps).some(
      (update) => isSameNode(update.place, place) && update.start.includes("kafka"),
    );
    return found?.unit !== unit || !found.isUp || isRolled ? [{ place, unit }] : [];
  });
  return instances.length === 0 ? [...steps] : [...steps, { kind: "registry", instances }];
}

/** Undefined without a registry. */
export function registryUrls({ nodes, ports, security }: ClusterSpec): string[] | undefined {
  const port = ports.registry;
  if (port === undefined) return undefined;
  return nodes.map(({ address: host }) => `${security ? "https" : "http"}://${formatAddress({ host, port })}`);
}
