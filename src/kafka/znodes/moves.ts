import { decodeJson, encodeJson } from "./json.ts";
import { decodePartitionSet, encodePartitionSet, type PartitionSet } from "./partition-set.ts";
import { create, expectCode, getData, remove, sendOne, setData, ZkCode, type Step } from "./requests.ts";

/**
 * The ephemeral znode in which the controller announces a planned move to a leader, and the leader answers
 * (docs/internals/failover.md). It holds the last of those messages.
 */

export interface MoveRequest {
  readonly kind: "request";
  readonly partitions: PartitionSet;
  /** The partitions are to go to their preferred replicas. The leader may refuse only such a move. */
  readonly isPreferred: boolean;
}

export interface MoveAnswer {
  readonly kind: "answer";
  /** The partitions that must not move. */
  readonly keeps: PartitionSet;
  /** The followers that lack acknowledged records of any of the partitions. */
  readonly behind: readonly number[];
}

export function encodeMove(message: MoveRequest | MoveAnswer): Buffer {
  return message.kind === "request"
    ? encodeJson({ version: 1, ...message, partitions: encodePartitionSet(message.partitions) })
    : encodeJson({ version: 1, ...message, keeps: encodePartitionSet(message.keeps) });
}

/** Undefined before the first request. Throws ERR_ZNODE. */
export function decodeMove(path: string, data: Buffer | null): MoveRequest | MoveAnswer | undefined {
  if (data === null || data.length === 0) return undefined;
  const json = decodeJson(path, data);
  if (json.text("kind") === "answer")
    return { kind: "answer", keeps: decodePartitionSet(json, "keeps"), behind: json.ints("behind") };
  const isPreferred = json.value["isPreferred"] === true;
  return { kind: "request", partitions: decodePartitionSet(json, "partitions"), isPreferred };
}

export function* createMoves(path: string): Step<void> {
  const request = create(path, null, "ephemeral");
  expectCode(request, yield* sendOne(request), ZkCode.NODE_EXISTS);
}

export function* removeMoves(path: string): Step<void> {
  const request = remove(path);
  expectCode(request, yield* sendOne(request), ZkCode.NO_NODE);
}

/** Watches the znode. Returns its request and version, unless the request has been answered. */
export function* readMoveRequest(path: string): Step<{ request: MoveRequest; version: number } | undefined> {
  const read = getData(path, true);
  const { data, stat } = expectCode(read, yield* sendOne(read), ZkCode.NO_NODE);
  const request = decodeMove(path, data);
  return request?.kind === "request" && stat !== undefined ? { request, version: stat.version } : undefined;
}

/** Does nothing if another request has replaced the one that had this `version`. */
export function* answerMove(path: string, answer: MoveAnswer, version: number): Step<void> {
  const write = setData(path, encodeMove(answer), version);
  expectCode(write, yield* sendOne(write), ZkCode.NO_NODE, ZkCode.BAD_VERSION);
}
