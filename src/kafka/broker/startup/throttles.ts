import { ReplicaThrottle, Throttle } from "../../replication/throttle.ts";
import type { StartupContext } from "./context.ts";

export type Throttles = Readonly<Record<"leader" | "follower", ReplicaThrottle> & Record<"log_dirs", Throttle>>;

/** The throttles read their rates and replica lists on each use, so config changes apply at once. */
export function createThrottles({ host, brokerId, config, settings, topicConfigs }: StartupContext): Throttles {
  const { clock } = host;
  const shared = {
    clock,
    brokerId,
    windowSeconds: config.replicationQuotaWindowSizeSeconds,
    windows: config.replicationQuotaWindowNum,
  };
  return {
    leader: new ReplicaThrottle({
      ...shared,
      bytesPerSecond: () => settings.rates.leader,
      replicasOf: (topic) => topicConfigs.of(topic).leaderReplicationThrottledReplicas,
    }),
    follower: new ReplicaThrottle({
      ...shared,
      bytesPerSecond: () => settings.rates.follower,
      replicasOf: (topic) => topicConfigs.of(topic).followerReplicationThrottledReplicas,
    }),
    log_dirs: new Throttle({
      clock,
      bytesPerSecond: () => settings.rates.logDirs,
      windowSeconds: config.alterLogDirsReplicationQuotaWindowSizeSeconds,
      windows: config.alterLogDirsReplicationQuotaWindowNum,
    }),
  };
}
