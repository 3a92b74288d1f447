import { brokerAt, isBroker } from "../cluster-file/brokers.ts";
import type { BrokerService, ClusterSpec } from "../cluster-file/spec.ts";
import { directoriesOf, emptyDirectories, hasOwnerFile, OWNER_FILE } from "../identity/stored-data.ts";
import { brokerKey, servicesOn, unitOf, type ServerFacts, type SiteFacts } from "../survey/facts.ts";
import type { Step } from "./steps.ts";

/** The meta.properties files that are missing from directories in use. */
export function missingOwnerFiles(facts: ServerFacts): { service: BrokerService; path: string }[] {
  const brokers = servicesOn(facts).filter(isBroker);
  return brokers
    .filter((service) => unitOf(facts, service).isLoaded)
    .flatMap((service) =>
      directoriesOf(facts, service)
        .filter((directory) => !hasOwnerFile(directory) && !emptyDirectories(facts, service).includes(directory))
        .map(({ path }) => ({ service, path: `${path}/${OWNER_FILE}` })),
    );
}

/** A broker that is down writes its own when it starts. Under KRaft the file has an id that only a restart can replace. */
export function rewriteOwnerFiles(spec: ClusterSpec, { servers, cluster }: SiteFacts): Step[] {
  if (spec.kraft !== undefined) return [];
  return servers.flatMap(({ place, facts }) =>
    (facts === undefined ? [] : missingOwnerFiles(facts)).flatMap(({ service, path }): Step[] => {
      const broker = brokerAt(place, service);
      const clusterId = cluster.brokers.get(brokerKey(broker))?.clusterId;
      if (clusterId === undefined) return [];
      return [{ kind: "write-owner", place, path, owner: { brokerId: broker.id, clusterId } }];
    }),
  );
}
