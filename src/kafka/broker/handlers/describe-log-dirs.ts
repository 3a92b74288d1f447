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
  readonly logs: Pick<LogManager, "directories" | "logs" | "futureLogs" | "get" | "futures">;
  readonly replicas: Pick<ReplicaManager, "find">;
  readonly space: Pick<SpaceProbe, "of">;
}

type Result = Input<typeof describeLogDirsResponse>["results"][number];
type Described = Result["topics"][number]["partitions"][number];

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
      const byDirectory = new Map(logs.directories.map(({ path }) => [path, new Map<string, Described[]>()]));
      const seen = new Set<PartitionLog>();
      const add = (log: PartitionLog | undefined, isFuture: boolean): void => {
        if (log === undefined || seen.has(log)) return;
        seen.add(log);
        const byTopic = byDirectory.get(log.logDirectory);
        const partitions = byTopic?.get(log.topic) ?? [];
        byTopic?.set(log.topic, partitions);
        partitions.push({
          partitionIndex: log.partition,
          partitionSize: log.sizeBytes,
          offsetLag: lagOf(replicas, log, isFuture),
          isFutureKey: isFuture,
        });
      };
      if (topics === null) {
        const [current, futures] = [[...logs.logs], [...logs.futureLogs]];
        await pace.forEach(current, (log) => add(log, false));
        await pace.forEach(futures, (log) => add(log, true));
      }
      await pace.forEach(topics ?? [], ({ topic, partitions }) =>
        pace.forEach(partitions, (partition) => {
          add(logs.get(topic, partition), false);
          add(logs.futures.get(topic, partition), true);
        }),
      );
      const results = logs.directories.map(({ path, failure, reserve }, index): Result => {
        if (failure !== undefined) return { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, logDir: path, topics: [] };
        return {
          errorCode: ErrorCode.NONE,
          logDir: path,
          topics: Array.from(byDirectory.get(path) ?? [], ([name, partitions]) => ({ name, partitions })),
          ...sizes[index],
          ...(reserve.isFull && apiVersion >= SIZES_FROM && { usableBytes: 0 }),
        };
      });
      return { throttleTimeMs: 0, results };
    },
  );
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
