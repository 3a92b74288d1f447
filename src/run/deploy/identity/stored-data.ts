import { hostOfBroker, isBroker } from "../cluster-file/brokers.ts";
import type { Engine, Service } from "../cluster-file/spec.ts";
import { servicesOn, type ServerDirectory, type ServerFacts, type Visit } from "../survey/facts.ts";

/** What a server's data directories hold, and whose it is. They are those that its existing settings name. */

export const OWNER_FILE = "meta.properties";
export const CHECKPOINT_FILE = "recovery-point-offset-checkpoint";

export function directoriesOf({ setup, directories }: ServerFacts, service: Service): ServerDirectory[] {
  return directories.filter(({ path }) => setup.directories[service]?.includes(path));
}

export function hasOwnerFile({ entries }: ServerDirectory): boolean {
  return entries.includes(OWNER_FILE);
}

/** A clean-up of old files removes meta.properties and leaves the partitions, so they count by themselves. */
export function holdsData(directory: ServerDirectory, service: Service): boolean {
  if (service === "zookeeper") return directory.entries.includes("version-2");
  return hasOwnerFile(directory) || (isBroker(service) && directory.hasSegments === true);
}

export function hasData(facts: ServerFacts, service: Service): boolean {
  return directoriesOf(facts, service).some((directory) => holdsData(directory, service));
}

export function hasAnyData(facts: ServerFacts): boolean {
  return servicesOn(facts).some((service) => hasData(facts, service));
}

/** The directories of a service that have nothing, as on a new disk. */
export function emptyDirectories(facts: ServerFacts, service: Service): ServerDirectory[] {
  const directories = directoriesOf(facts, service);
  // After a clean-up, a directory that never had a partition is left with its checkpoints.
  const isCleanedUp = hasData(facts, service) && !directories.some(hasOwnerFile);
  const isUnused = ({ entries }: ServerDirectory): boolean => isCleanedUp && entries.includes(CHECKPOINT_FILE);
  return directories.filter((directory) => !holdsData(directory, service) && !isUnused(directory));
}

/** Whether a broker's directories show a partition. */
export function hasPartitions(facts: ServerFacts, service: Service): boolean {
  return directoriesOf(facts, service).some(({ entries }) => entries.some((name) => /-\d+$/.test(name)));
}

/** Whether its member has the ensemble's data, or had it when it last ran. */
export function hasZnodes(facts: ServerFacts | undefined): boolean {
  return facts !== undefined && hasData(facts, "zookeeper") && facts.isUnsynced !== true;
}

/** The id of the node that wrote the server's data. Without a sign of another, it is the id that the server was given. */
export function storedId({ place, facts }: Visit): number {
  if (facts === undefined) return place.id;
  const [owner] = facts.directories.flatMap((directory) => directory.owner ?? []);
  const brokerId = owner?.brokerId ?? (hasData(facts, "kafka") ? facts.setup.brokerId : undefined);
  const hasOnlyMember = brokerId === undefined && !facts.units.kafka.isLoaded && hasData(facts, "zookeeper");
  if (hasOnlyMember) return facts.setup.memberId ?? place.id;
  return brokerId === undefined || brokerId === place.id ? place.id : hostOfBroker(brokerId);
}

export function storedClusterIds({ facts }: Visit): string[] {
  return facts?.directories.flatMap(({ owner }) => owner?.clusterId ?? []) ?? [];
}

/** Whether a node that has run under one engine is to run under the other. */
export function changesEngine(engine: Engine, servers: readonly Visit[]): boolean {
  return servers.some(
    ({ facts }) => facts !== undefined && hasData(facts, "kafka") && (facts.release?.engine ?? engine) !== engine,
  );
}
