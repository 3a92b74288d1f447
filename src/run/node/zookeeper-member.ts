import type { Host } from "../../host/host.ts";
import { absolutePath } from "../../host/real/system.ts";
import { loadMemberConfig } from "../../zookeeper/config/load.ts";
import type { MemberReading } from "../../zookeeper/config/member-config.ts";
import { QuorumMember } from "../../zookeeper/server/quorum-member.ts";
import { StandaloneMember } from "../../zookeeper/server/standalone-member.ts";
import { prepareShippedDirectory } from "./installed/shipped-directories.ts";

export type ZooKeeperMember = StandaloneMember | QuorumMember;

/**
 * Starts a standalone or ensemble member from its zookeeper.properties. Rejects with the errors of loadMemberConfig and
 * of the member's `start`.
 */
export async function startZooKeeperMember(host: Host, configPath: string): Promise<ZooKeeperMember> {
  return startLoadedMember(host, await loadMemberConfig(host.disk, configPath));
}

/** Starts a member from an already loaded config. */
export async function startLoadedMember(
  host: Host,
  { config: read, warnings }: MemberReading,
): Promise<ZooKeeperMember> {
  for (const warning of warnings) host.log.warn(warning);
  await prepareShippedDirectory(host.disk, read.dataDir);
  const config = {
    ...read,
    dataDir: absolutePath(read.dataDir),
    dataLogDir: absolutePath(read.dataLogDir),
    configFile: absolutePath(read.configFile),
  };
  host.log.info("Starting ZooKeeper member", { dataDir: config.dataDir, dataLogDir: config.dataLogDir });
  return config.mode === "quorum" ? QuorumMember.start(host, config) : StandaloneMember.start(host, config);
}
