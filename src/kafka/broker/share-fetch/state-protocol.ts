import { must } from "../../../lib/assert.ts";
import { Slots } from "../../../lib/async/slots.ts";
import type { NegotiatedConnection } from "../../client/connection/api-negotiation.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { readShareGroupState, writeShareGroupState } from "../../protocol/messages/share-group-state.ts";
import { withPackedBatches } from "../../protocol/packed-share-state.ts";
import {
  STATE_BATCHES_MAX,
  type SharePartitionKey,
  type ShareState,
  type ShareStateWrite,
} from "../../protocol/share-state.ts";
import type { PeerProtocol } from "../producers/peer-requests.ts";

/** Without a write, it is a read. */
export interface StateCall {
  readonly key: SharePartitionKey;
  readonly write: ShareStateWrite | undefined;
  /** Whether the receiver is to pass the call on to the coordinator. */
  readonly isRelayed: boolean;
}

/** A write's result is an error code, which may be NONE. */
export type StateResult = ShareState | ErrorCode;

/** Each state in a response may have STATE_BATCHES_MAX batches. */
const READS_PER_REQUEST = 50;
/** A batch is about seven times as large on the wire as it is packed. */
const FULL_WRITES_AT_ONCE = 4;

/** The calls of one request: all for one group, and all reads or all writes. */
interface Bundle {
  readonly groupId: string;
  readonly isWrite: boolean;
  readonly isRelayed: boolean;
  readonly calls: StateCall[];
  /** The part of a request's capacity that they take. */
  fill: number;
}

/** ReadShareGroupState and WriteShareGroupState. They are never sent to a broker that does not advertise them. */
export function shareStateProtocol(timeoutMs: number): PeerProtocol<StateCall, StateResult> {
  return {
    name: "share-state",
    keyOf: ({ key }) => textOf(key),
    isDenial: (result) => result === ErrorCode.NOT_COORDINATOR,
    exchange: async (connection, calls) => {
      if (!connection.served.has(writeShareGroupState.key))
        return new Map(calls.map(({ key }) => [textOf(key), ErrorCode.UNSUPPORTED_VERSION]));
      const fullWrites = new Slots(FULL_WRITES_AT_ONCE);
      const sending = bundlesOf(calls).map((bundle) => {
        if (!bundle.isWrite) return sendReads(connection, bundle, timeoutMs);
        const send = () => sendWrites(connection, bundle, timeoutMs);
        return bundle.fill >= 1 ? fullWrites.run(send) : send();
      });
      return new Map((await Promise.all(sending)).flat());
    },
  };
}

function textOf({ groupId, topicId, partition }: SharePartitionKey): string {
  return `${topicId} ${partition} ${groupId}`;
}

function bundlesOf(calls: readonly StateCall[]): Bundle[] {
  const bundles: Bundle[] = [];
  const latest = new Map<string, Bundle>();
  for (const call of calls) {
    const { key, write, isRelayed } = call;
    const isWrite = write !== undefined;
    const name = `${isWrite} ${isRelayed} ${key.groupId}`;
    let bundle = latest.get(name);
    if (bundle === undefined || bundle.fill >= 1) {
      bundle = { groupId: key.groupId, isWrite, isRelayed, calls: [], fill: 0 };
      bundles.push(bundle);
      latest.set(name, bundle);
    }
    bundle.calls.push(call);
    bundle.fill += isWrite ? write.stateBatches.length / STATE_BATCHES_MAX : 1 / READS_PER_REQUEST;
  }
  return bundles;
}

async function sendReads(
  connection: NegotiatedConnection,
  { groupId, isRelayed, calls }: Bundle,
  timeoutMs: number,
): Promise<[string, StateResult][]> {
  const topics = calls.map(({ key }) => ({
    topicId: key.topicId,
    partitions: [{ partition: key.partition, leaderEpoch: -1 }],
  }));
  const { response } = await connection.send(readShareGroupState, () => ({ groupId, topics, isRelayed }), {
    timeoutMs,
  });
  return response.results.flatMap(({ topicId, partitions }) =>
    partitions.map((result): [string, StateResult] => [
      textOf({ groupId, topicId, partition: result.partition }),
      result.errorCode === ErrorCode.NONE ? withPackedBatches(result) : (result.errorCode as ErrorCode),
    ]),
  );
}

async function sendWrites(
  connection: NegotiatedConnection,
  { groupId, isRelayed, calls }: Bundle,
  timeoutMs: number,
): Promise<[string, StateResult][]> {
  const topicOf = ({ key, write }: StateCall) => {
    const state = must(write, "a write");
    return {
      topicId: key.topicId,
      partitions: [{ partition: key.partition, ...state, stateBatches: [...state.stateBatches] }],
    };
  };
  // No variable keeps the unpacked batches while the response is awaited.
  const request = () => ({ groupId, topics: calls.map(topicOf), isRelayed });
  const { response } = await connection.send(writeShareGroupState, request, { timeoutMs });
  return response.results.flatMap(({ topicId, partitions }) =>
    partitions.map(({ partition, errorCode }): [string, StateResult] => [
      textOf({ groupId, topicId, partition }),
      errorCode as ErrorCode,
    ]),
  );
}
