import type { Decoded } from "../../../codec/schema.ts";
import { onCluster } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { readShareGroupState, writeShareGroupState } from "../../protocol/messages/share-group-state.ts";
import { isValidProgress, withPackedBatches } from "../../protocol/packed-share-state.ts";
import {
  STATE_BATCHES_MAX,
  UNRESOLVED_START_OFFSET,
  type ShareStateStore,
  type ShareStateWrite,
} from "../../protocol/share-state.ts";

const NO_STATE = { stateEpoch: -1, startOffset: UNRESOLVED_START_OFFSET, stateBatches: [] };
/** Once a response has this many batches, its other partitions get a temporary error. */
const RESPONSE_BATCHES_MAX = 5 * STATE_BATCHES_MAX;
/** The work for a batch and for an append, in the pacer's items. */
const ITEMS = { batch: 0.1, append: 4 } as const;
/** One connection carries several groups, which must not wait for each other's replication. */
const PIPELINED = { pipelinedFrom: 0 };

type Stores = Readonly<Record<"local" | "relayed", ShareStateStore>>;
type WrittenPartition = Decoded<typeof writeShareGroupState.request>["topics"][number]["partitions"][number];

/** ReadShareGroupState 0 and WriteShareGroupState 0 to 1, from the leaders of partitions. See protocol/share-state.ts. */
export function shareGroupStateRoutes(stores: Stores): Route[] {
  return [readRoute(stores), writeRoute(stores)];
}

function readRoute({ local, relayed }: Stores): Route {
  return route(
    readShareGroupState,
    () => [onCluster("ClusterAction")],
    async ({ groupId, topics, isRelayed }, { pace }) => {
      let batchesLeft = RESPONSE_BATCHES_MAX;
      const read = async (topicId: string, partition: number) => {
        if (batchesLeft <= 0) return { partition, errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ...NO_STATE };
        const state = await (isRelayed ? relayed : local).read({ groupId, topicId, partition });
        if (typeof state === "number") return { partition, errorCode: state, ...NO_STATE };
        batchesLeft -= state.stateBatches.length;
        pace.spend(state.stateBatches.length * ITEMS.batch);
        return { partition, errorCode: ErrorCode.NONE, ...state };
      };
      const readTopic = async ({ topicId, partitions }: (typeof topics)[number]) => ({
        topicId,
        partitions: await pace.map(partitions, ({ partition }) => read(topicId, partition), 1),
      });
      const packed = await pace.map(topics, readTopic, 1);
      // Long requests take turns, so that few large responses are unpacked at a time.
      if (pace.spend(RESPONSE_BATCHES_MAX - batchesLeft)) await pace.pause();
      const results = await pace.map(
        packed,
        async ({ topicId, partitions }) => ({
          topicId,
          partitions: await pace.map(partitions, (one) => ({ ...one, stateBatches: [...one.stateBatches] })),
        }),
        1,
      );
      return { results };
    },
    PIPELINED,
  );
}

function writeRoute({ local, relayed }: Stores): Route {
  return route(
    writeShareGroupState,
    () => [onCluster("ClusterAction")],
    async ({ groupId, topics, isRelayed }, { pace }) => ({
      results: await pace.map(topics, async ({ topicId, partitions }) => ({
        topicId,
        partitions: await pace.map(partitions, async (write) => {
          const { partition } = write;
          pace.spend(ITEMS.append + write.stateBatches.length * ITEMS.batch);
          return {
            partition,
            errorCode: await (isRelayed ? relayed : local).write({ groupId, topicId, partition }, takeWrite(write)),
          };
        }),
      })),
    }),
    PIPELINED,
  );
}

/** Takes the batches out of the request, which stays in memory until the write is replicated. */
function takeWrite(written: WrittenPartition): ShareStateWrite {
  const write = { ...written, stateBatches: written.stateBatches.splice(0) };
  return isValidProgress(write) ? withPackedBatches(write) : write;
}
