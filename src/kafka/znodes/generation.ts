import type { Host } from "../../host/host.ts";
import { must } from "../../lib/assert.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { decodeProducerIdBlock, encodeProducerIdBlock } from "./cluster.ts";
import { badZnode, decodeJson, encodeJson } from "./json.ts";
import { createWithParents, writeOrCreate } from "./operations.ts";
import { paths } from "./paths.ts";
import {
  exists,
  expectCode,
  getData,
  remove,
  sendAfterSync,
  sendAll,
  sendOne,
  setData,
  ZkCode,
  type Step,
} from "./requests.ts";
import { decodePartitionState, encodePartitionState } from "./topic.ts";

/** A broker's generation in ZooKeeper, and what it does if that is too old. See broker/lifecycle/generations.ts. */

/** Covers the elections that only other replicas know of. */
export const LEADER_EPOCH_MARGIN = 1000;
const PRODUCER_ID_STRIDE = 2 ** 24;
const PRODUCER_ID_STRIDES = 2 ** 12;

/** The number is random, so that two clusters with one origin end up with different ids. */
export function producerIdsToSkip(random: Host["random"]): number {
  return (PRODUCER_ID_STRIDES + random.below(PRODUCER_ID_STRIDES)) * PRODUCER_ID_STRIDE;
}

export function encodeGeneration(generation: number): Buffer {
  return encodeJson({ version: 1, generation });
}

export function decodeGeneration(path: string, data: Buffer | null): number {
  return decodeJson(path, data).int("generation");
}

/** 0 if the broker has none yet. Throws ERR_ZNODE. */
export function readGeneration(brokerId: number): Step<number> {
  return readGenerationAt(paths.generation(brokerId));
}

/** The generation at which the broker last started without one of its directories, or 0. Throws ERR_ZNODE. */
export function readMissingGeneration(brokerId: number): Step<number> {
  return readGenerationAt(paths.missingGeneration(brokerId));
}

export function writeMissingGeneration(brokerId: number, generation: number): Step<void> {
  return writeOrCreate(paths.missingGeneration(brokerId), encodeGeneration(generation));
}

function* readGenerationAt(path: string): Step<number> {
  const read = getData(path);
  const [reply] = yield* sendAfterSync([read]);
  const { code, data } = expectCode(read, must(reply, "reply"), ZkCode.NO_NODE);
  return code === ZkCode.NO_NODE ? 0 : decodeGeneration(path, data);
}

/** The write is conditional, so that a delayed one of the broker's previous process cannot lower the generation. */
export function* writeGeneration(brokerId: number, generation: number): Step<void> {
  const path = paths.generation(brokerId);
  const data = encodeGeneration(generation);
  for (let code = -1; code !== ZkCode.OK;) {
    const { stat } = expectCode(exists(path), yield* sendOne(exists(path)), ZkCode.NO_NODE);
    const write = setData(path, data, stat?.version);
    code =
      stat === undefined
        ? yield* createWithParents(path, data)
        : expectCode(write, yield* sendOne(write), ZkCode.NO_NODE, ZkCode.BAD_VERSION).code;
  }
}

/**
 * Raises each partition's leader epoch to `margin` above both ZooKeeper's and `latestEpoch`. Then ends the controller's
 * term, because it does not watch partition states.
 */
export function* raiseLeaderEpochs(
  logs: readonly (TopicPartition & { readonly latestEpoch: number | undefined })[],
  margin: number,
): Step<void> {
  for (let left = logs; left.length > 0;) {
    const pathOf = ({ topic, partition }: TopicPartition): string => paths.partitionState(topic, partition);
    const replies = yield* sendAll(left.map((log) => getData(pathOf(log))));
    const raised = left.flatMap((log, index) => {
      const path = pathOf(log);
      const { data, stat } = expectCode(getData(path), must(replies[index], "reply"), ZkCode.NO_NODE);
      if (stat === undefined) return [];
      const state = decodePartitionState(path, data, stat.version);
      const leaderEpoch = Math.max(state.leaderEpoch, log.latestEpoch ?? 0) + margin;
      return [{ log, write: setData(path, encodePartitionState({ ...state, leaderEpoch }), stat.version) }];
    });
    const results = yield* sendAll(raised.map(({ write }) => write));
    left = raised.flatMap(({ log, write }, index) =>
      expectCode(write, must(results[index], "reply"), ZkCode.NO_NODE, ZkCode.BAD_VERSION).code === ZkCode.BAD_VERSION
        ? [log]
        : [],
    );
  }
  const depose = remove(paths.controller);
  expectCode(depose, yield* sendOne(depose), ZkCode.NO_NODE);
}

/** Claims a block of `count` producer ids that nobody will use. */
export function* skipProducerIds(brokerId: number, count: number): Step<void> {
  const path = paths.producerIdBlock;
  for (;;) {
    const read = getData(path);
    const { data, stat } = expectCode(read, yield* sendOne(read));
    const last = data === null || data.length === 0 ? -1 : decodeProducerIdBlock(data).last;
    if (!Number.isSafeInteger(last + count)) throw badZnode(path, `no producer ids are left after ${last}`);
    const block = encodeProducerIdBlock({ brokerId, first: last + 1, last: last + count });
    const write = setData(path, block, must(stat, `stat of ${path}`).version);
    if (expectCode(write, yield* sendOne(write), ZkCode.BAD_VERSION).code === ZkCode.OK) return;
  }
}
