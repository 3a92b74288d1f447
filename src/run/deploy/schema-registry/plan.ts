import { formatAddress } from "../../../lib/network/address.ts";
import { brokerHosts, isMemberOnly } from "../cluster-file/brokers.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { registryHome } from "../layout.ts";
import type { UnitTemplates } from "../node-files/units.ts";
import { updatesOf, type Step } from "../plan/steps.ts";
import { isSameNode, type Survey } from "../survey/facts.ts";
import { registryUnitText } from "./unit.ts";

/**
 * Registries go before the programs can change under them, and come once the cluster is healthy. `fingerprint` is that
 * of the release that they get to themselves under Apache's engine.
 */
export function withRegistries(
  steps: readonly Step[],
  { spec, units, fingerprint }: { spec: ClusterSpec; units: UnitTemplates; fingerprint: string | undefined },
  survey: Survey,
): Step[] {
  const port = spec.ports.registry;
  const servers = survey.servers.flatMap(({ place: { id, address, sshHost }, facts }) =>
    facts === undefined
      ? []
      : [{ place: { id, address, sshHost }, found: facts.registry, releases: facts.registryReleases ?? [] }],
  );
  const unwanted = servers
    .filter(({ place }) => port === undefined || isMemberOnly(spec, place.id))
    .filter(({ found, releases }) => found !== undefined || releases.length > 0)
    .map(({ place }) => place);
  const removal: Step[] = unwanted.length === 0 ? [] : [{ kind: "remove-registry", places: unwanted }];
  if (port === undefined) return [...removal, ...steps];
  const due = servers.flatMap(({ place, found, releases }) => {
    const node = brokerHosts(spec).find((one) => isSameNode(one, place));
    const unit = node && registryUnitText(spec, node, port, units, fingerprint);
    if (unit === undefined) return [];
    // It restarts with its broker anyway, but only this step checks that it comes back.
    const isRolled = updatesOf(steps).some(
      (update) => isSameNode(update.place, place) && update.start.includes("kafka"),
    );
    const isCurrent = found?.unit === unit && found.isUp && releases.join() === (fingerprint ?? "");
    if (isCurrent && !isRolled) return [];
    const lacksPrograms = fingerprint !== undefined && !releases.includes(fingerprint);
    const losesPrograms = fingerprint !== undefined && isRolled && found?.unit.includes(registryHome(spec)) === false;
    return [{ instance: { place, unit }, lacksPrograms, losesPrograms }];
  });
  const places = due.filter(({ lacksPrograms }) => lacksPrograms).map(({ instance }) => instance.place);
  const switched = due.filter(({ losesPrograms }) => losesPrograms).map(({ instance }) => instance);
  return [
    ...removal,
    ...(places.length > 0 ? [{ kind: "stage-registry", places } as const] : []),
    ...(switched.length > 0 ? [{ kind: "registry-unit", instances: switched } as const] : []),
    ...steps,
    ...(due.length > 0 ? [{ kind: "registry", instances: due.map(({ instance }) => instance) } as const] : []),
  ];
}

/** Undefined without a registry. */
export function registryUrls(spec: ClusterSpec): string[] | undefined {
  const { ports, security } = spec;
  const port = ports.registry;
  if (port === undefined) return undefined;
  return brokerHosts(spec).map(
    ({ address: host }) => `${security ? "https" : "http"}://${formatAddress({ host, port })}`,
  );
}
