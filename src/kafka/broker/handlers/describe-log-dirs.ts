import type { Input } from "../../../codec/schema.ts";
import type { SpaceProbe } from "../../../host/space-probe.ts";
import type { LogManager } from "../../log/manager/log-manager.ts";
import type { PartitionLog } from "../../log/log.ts";
import { onCluster } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { describeLogDirs, type describeLogDirsResponse } from "../../protocol/messages/describe-log-dirs.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";

export interface DescribeLogDirsServices {
  readonly logs: Pick<LogManager, "directories" | "logs" | "futureLogs">;
  readonly replicas: Pick<ReplicaManager, "find">;
  readonly space: Pick<SpaceProbe, "of">;
}

type Result = Input<typeof describeLogDirsResponse>["results"][number];

const SIZES_FROM = 4;

/**
 * DescribeLogDirs, versions 0 to 5. The size of a volume that does not respond is unknown (-1). Topics without matching
 * partitions are omitted, as in 3.8.0. A directory that refuses produce requests has no usable bytes.
 * Source: KafkaApis.handleDescribeLogDirsRequest, ReplicaManager.describeLogDirs (2.7.1 and 3.8.0).
 */
export function describeLogDirsRoute({ logs, replicas, space }: DescribeLogDirsServices): Route {
  return route(
    describeLogDirs,
    () => [onCluster("Describe")],
    async ({ topics }, { pace, apiVersion }) => {
      const sizes = await Promise.all(
        logs.directories.map(async ({ path, failure }) =>
          apiVersion < SIZES_FROM || failure !== undefined ? undefined : space.of(path),
        ),
      );
      const requested = new Map<string, Set<number>>();
      await pace.map(topics ?? [], ({ topic, partitions }) => {
        const indexes = requested.get(topic) ?? new Set();
        requested.set(topic, indexes);
        return pace.map(partitions, (partition) => void indexes.add(partition));
      });
      const found = await pace.filter(
        [...describedBy(logs.logs, false), ...describedBy(logs.futureLogs, true)],
        ({ log }) => topics === null || requested.get(log.topic)?.has(log.partition) === true,
      );
      const results = logs.directories.map(({ path, failure, reserve }, index): Result => {
        if (failure !== undefined) return { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, logDir: path, topics: [] };
        const byTopic = new Map<string, Result["topics"][number]["partitions"][number][]>();
        for (const { log, isFuture } of found) {
          if (log.logDirectory !== path) continue;
          const partitions = byTopic.get(log.topic) ?? [];
          byTopic.set(log.topic, partitions);
          partitions.push({
            partitionIndex: log.partition,
            partitionSize: log.sizeBytes,
            offsetLag: lagOf(replicas, log, isFuture),
            isFutureKey: isFuture,
          });
        }
        return {
          errorCode: ErrorCode.NONE,
          logDir: path,
          topics: Array.from(byTopic, ([name, partitions]) => ({ name, partitions })),
          ...sizes[index],
          ...(reserve.isFull && apiVersion >= SIZES_FROM && { usableBytes: 0 }),
        };
      });
      return { throttleTimeMs: 0, results };
    },
  );
}

function describedBy(
  logs: Iterable<PartitionLog>,
  isFuture: boolean,
): { readonly log: PartitionLog; readonly isFuture: boolean }[] {
  return Array.from(logs, (log) => ({ log, isFuture }));
}

/**
 * How far a future log is behind the current log, or a current log behind its high watermark. -1 if this broker has no
 * such replica.
 */
function lagOf(replicas: Pick<ReplicaManager, "find">, log: PartitionLog, isFuture: boolean): number {
  const replica = replicas.find(log.topic, log.partition);
  if (typeof replica === "number") return -1;
  return isFuture ? replica.log.endOffset - log.endOffset : Math.max(replica.log.highWatermark - log.endOffset, 0);
}
