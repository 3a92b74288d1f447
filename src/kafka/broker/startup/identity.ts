import type { Host } from "../../../host/host.ts";
import { must } from "../../../lib/assert.ts";
import { ignoreOperational, toError } from "../../../lib/error.ts";
import { randomUuid } from "../../../lib/bytes/uuid.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import { programIn } from "../../../lib/text/fresh-command.ts";
import { freshStart, nodeDirectoryOf, resolveBrokerId, type DirectoryOwner } from "../../config/meta-properties.ts";
import { readDirectoryOwner } from "../../log/files/log-directory.ts";
import { RESTORE_DIRECTORY, unfinishedRestore } from "../../log/files/names.ts";
import { createOrGetClusterId, findClusterId, generateBrokerId } from "../../znodes/operations.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

export interface BrokerIdentity {
  readonly brokerId: number;
  readonly clusterId: string;
  /** The content of meta.properties, for each log directory that has one. */
  readonly owners: ReadonlyMap<string, DirectoryOwner>;
  /** Log directories whose meta.properties could not be read. */
  readonly failedDirectories: ReadonlyMap<string, Error>;
  /** What to do if the log directories are a copy of another broker's. */
  readonly adviceForCopy: string;
}

/** Determines the cluster id and the broker id from ZooKeeper, the config and each log directory's meta.properties. */
export async function resolveIdentity(
  host: Host,
  config: BrokerConfig,
  zookeeper: ZooKeeperSession,
): Promise<BrokerIdentity> {
  const { owners, failed, restoring } = await readOwners(host, config.logDirs);
  // This comes first, because the restore may have been cut off while it replaced ZooKeeper's data.
  if (restoring !== undefined) throw unfinishedRestore(restoring);
  // A broker that already belongs to a cluster must not found a new one in a ZooKeeper that has lost its data.
  const isMember = [...owners.values()].some((owner) => owner.clusterId !== undefined);
  const clusterId = await zookeeper.run(isMember ? findClusterId() : createOrGetClusterId(randomUuid(host.random)));
  const node = nodeDirectoryOf([...owners.keys()]);
  const program = node === undefined ? undefined : await host.disk.stat(programIn(node)).catch(ignoreOperational);
  const identity = resolveBrokerId(owners, clusterId, config, program !== undefined);
  const brokerId =
    identity.kind === "known"
      ? identity.brokerId
      : config.reservedBrokerMaxId + (await zookeeper.run(generateBrokerId()));
  const adviceForCopy = freshStart([...owners.keys()], program !== undefined);
  return { brokerId, clusterId: must(clusterId, "the cluster id"), owners, failedDirectories: failed, adviceForCopy };
}

async function readOwners(
  host: Host,
  directories: readonly string[],
): Promise<{ owners: Map<string, DirectoryOwner>; failed: Map<string, Error>; restoring: string | undefined }> {
  const owners = new Map<string, DirectoryOwner>();
  const failed = new Map<string, Error>();
  let restoring: string | undefined;
  for (const directory of directories) {
    try {
      if (host.disk.statSync(`${directory}/${RESTORE_DIRECTORY}`) !== undefined) restoring = directory;
      const owner = await readDirectoryOwner(host.disk, directory);
      if (owner !== undefined) owners.set(directory, owner);
    } catch (error) {
      failed.set(directory, toError(error));
    }
  }
  return { owners, failed, restoring };
}
