import { onCluster } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { alterReplicaLogDirs } from "../../protocol/messages/alter-replica-log-dirs.ts";
import type { LogMoves } from "../../replication/log-moves.ts";

/**
 * AlterReplicaLogDirs, versions 0 to 2. Responds once the moves have begun; DescribeLogDirs shows their progress. If a
 * partition is listed more than once, its last directory counts.
 * Source: KafkaApis.handleAlterReplicaLogDirsRequest.
 */
export function alterReplicaLogDirsRoute(moves: Pick<LogMoves, "alter">): Route {
  return route(
    alterReplicaLogDirs,
    () => [onCluster("Alter")],
    async ({ dirs }) => {
      const wanted = new Map<string, Map<number, string>>();
      for (const { path, topics } of dirs) {
        for (const { name, partitions } of topics) {
          const paths = wanted.get(name) ?? new Map<number, string>();
          for (const partition of partitions) paths.set(partition, path);
          wanted.set(name, paths);
        }
      }
      const results = [];
      for (const [topicName, paths] of wanted) {
        const partitions = [];
        for (const [partitionIndex, path] of paths)
          partitions.push({ partitionIndex, errorCode: await moves.alter(topicName, partitionIndex, path) });
        results.push({ topicName, partitions });
      }
      return { throttleTimeMs: 0, results };
    },
  );
}
