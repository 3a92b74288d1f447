import { must } from "../../lib/assert.ts";
import { errorCode, toError } from "../../lib/error.ts";
import { LOSS_CAUSES, NO_LOSSES, type Loss, type LossRecord, type PendingLoss, type Witness } from "../loss/loss.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { decodeJson, encodeJson, type JsonObject, type ZnodeObject } from "./json.ts";
import { readInBatches, writeInBatches } from "./operations.ts";
import { paths } from "./paths.ts";
import { create, expectCode, getData, setData, ZkCode, type Step, type ZkWrite } from "./requests.ts";

/** …/partitions/P/loss, which is Odradek's own. docs/internals/losses.md describes its fields. */

export function encodeLossRecord({ last, pending, restoredEpoch, doubtedEnd, witness }: LossRecord): Buffer {
  return encodeJson({
    version: 1,
    ...(last !== undefined && { last: { ...pendingToJson(last), from: last.from, to: last.to } }),
    ...(pending !== undefined && { pending: pendingToJson(pending) }),
    ...(restoredEpoch !== undefined && { restored_epoch: restoredEpoch }),
    ...(doubtedEnd !== undefined && { doubted_end: doubtedEnd }),
    ...(witness !== undefined && { witness: witnessToJson(witness) }),
  });
}

function pendingToJson(loss: PendingLoss): JsonObject {
  return {
    cause: loss.cause,
    time: new Date(loss.timeMs).toISOString(),
    after_epoch: loss.afterEpoch,
    known_end: loss.knownEnd,
    margin: loss.margin ?? null,
    aborts_transactions: loss.abortsTransactions,
    holes: loss.holes.map(({ from, to }) => ({ from, to })),
  };
}

function witnessToJson({ end, timeMs }: Witness): JsonObject {
  return { end, time: timeMs === undefined ? null : new Date(timeMs).toISOString() };
}

/** Throws ERR_ZNODE. */
export function decodeLossRecord(at: TopicPartition, data: Buffer | null): LossRecord {
  const json = decodeJson(lossPath(at), data);
  return {
    last: json.has("last") ? lossOf(json.object("last")) : undefined,
    pending: json.has("pending") ? pendingOf(json.object("pending")) : undefined,
    restoredEpoch: json.has("restored_epoch") ? json.int("restored_epoch") : undefined,
    doubtedEnd: json.has("doubted_end") ? json.offset("doubted_end") : undefined,
    witness: json.has("witness") ? witnessOf(json.object("witness")) : undefined,
  };
}

function pendingOf(json: ZnodeObject): PendingLoss {
  const cause = LOSS_CAUSES.find((known) => known === json.text("cause"));
  if (cause === undefined) throw json.bad("cause", `one of ${LOSS_CAUSES.join(", ")}`);
  return {
    cause,
    timeMs: json.time("time"),
    afterEpoch: json.int("after_epoch"),
    knownEnd: json.offset("known_end"),
    margin: json.has("margin") ? json.offset("margin") : undefined,
    abortsTransactions: json.value["aborts_transactions"] === true,
    holes: json.objects("holes").map((hole) => ({ from: hole.offset("from"), to: hole.offset("to") })),
  };
}

function lossOf(json: ZnodeObject): Loss {
  return { ...pendingOf(json), margin: json.offset("margin"), from: json.offset("from"), to: json.offset("to") };
}

function witnessOf(json: ZnodeObject): Witness {
  return { end: json.offset("end"), timeMs: json.has("time") ? json.time("time") : undefined };
}

export function lossPath({ topic, partition }: TopicPartition): string {
  return paths.partitionLoss(topic, partition);
}

export interface StoredLossRecord {
  readonly record: LossRecord;
  /** Undefined if there is no znode. */
  readonly version: number | undefined;
  /** Why the znode counts as empty. One that was edited by hand must not keep other partitions from their leaders. */
  readonly problem?: Error;
}

/** In the order of `partitions`. The reads follow a sync. */
export function* readLossRecords(partitions: readonly TopicPartition[]): Step<StoredLossRecord[]> {
  const reads = partitions.map((at) => getData(lossPath(at)));
  const replies = yield* readInBatches(reads);
  return partitions.map((at, index) => {
    const { data, stat } = expectCode(must(reads[index], "request"), must(replies[index], "reply"), ZkCode.NO_NODE);
    if (stat === undefined) return { record: NO_LOSSES, version: undefined };
    try {
      return { record: decodeLossRecord(at, data), version: stat.version };
    } catch (error) {
      if (errorCode(error) !== "ERR_ZNODE") throw error;
      return { record: NO_LOSSES, version: stat.version, problem: toError(error) };
    }
  });
}

/** Fails if the znode has changed since it was read. */
export function lossWrite(at: TopicPartition, { version }: StoredLossRecord, record: LossRecord): ZkWrite {
  const data = encodeLossRecord(record);
  return version === undefined ? create(lossPath(at), data) : setData(lossPath(at), data, version);
}

/**
 * Applies `change` to each partition's record, again if somebody else has written meanwhile. A write whose reply was lost looks
 * like that too, so a change must be safe to repeat. Returns the new records. A partition that is gone has none.
 */
export function* changeLossRecords<P extends TopicPartition>(
  partitions: readonly P[],
  change: (record: LossRecord, at: P) => LossRecord,
): Step<Map<P, LossRecord>> {
  const changed = new Map<P, LossRecord>();
  for (let left = partitions; left.length > 0;) {
    const stored = yield* readLossRecords(left);
    const attempts = left.map((at, index) => {
      const found = must(stored[index], "record");
      const record = change(found.record, at);
      return { at, record, write: lossWrite(at, found, record) };
    });
    const replies = yield* writeInBatches(attempts.map(({ write }) => write));
    left = attempts.flatMap(({ at, record, write }, index) => {
      const conflicts = [ZkCode.BAD_VERSION, ZkCode.NODE_EXISTS];
      const { code } = expectCode(write, must(replies[index], "reply"), ZkCode.NO_NODE, ...conflicts);
      if (code === ZkCode.OK) changed.set(at, record);
      return code === ZkCode.OK || code === ZkCode.NO_NODE ? [] : [at];
    });
  }
  return changed;
}
