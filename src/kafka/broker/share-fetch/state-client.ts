import { Condition } from "../../../host/condition.ts";
import type { Logger } from "../../../host/log.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { ErrorCode, errorName } from "../../protocol/error-codes.ts";
import { partitionForKey } from "../../protocol/internal-topics.ts";
import {
  isTemporaryStateError,
  type SharePartitionKey,
  type ShareState,
  type ShareStateStore,
  type ShareStateWrite,
} from "../../protocol/share-state.ts";
import { PeerRequests, type Peers } from "../producers/peer-requests.ts";
import type { CoordinatorTopic } from "../topics/coordinator-topic.ts";
import { shareStateProtocol, type StateCall, type StateResult } from "./state-protocol.ts";

/** A coordinator's failover is over by then. */
const GRACE_MS = 15_000;

interface StateClientOptions {
  readonly peers: Peers;
  readonly log: Logger;
  readonly offsetsTopic: CoordinatorTopic;
  /** This broker's group coordinator. */
  readonly local: ShareStateStore;
}

/** For one partition of the offsets topic, so that a stalled one does not hold up the groups of the others. */
interface Lane {
  readonly requests: PeerRequests<StateCall, StateResult>;
  readonly failing: Condition;
}

/** Takes each read and write of a share group's state to the group's coordinator. It makes one attempt. */
export class ShareStateClient implements ShareStateStore {
  readonly #options: StateClientOptions;
  readonly #lanes = new Map<number, Lane>();
  #isClosed = false;

  constructor(options: StateClientOptions) {
    this.#options = options;
  }

  read(key: SharePartitionKey): Promise<ShareState | ErrorCode> {
    return this.#call({ key, write: undefined });
  }

  async write(key: SharePartitionKey, write: ShareStateWrite): Promise<ErrorCode> {
    return errorOf(await this.#call({ key, write }));
  }

  close(): void {
    this.#isClosed = true;
    for (const { requests, failing } of this.#lanes.values()) {
      requests.close();
      failing.close();
    }
  }

  async #call(call: StateCall): Promise<StateResult> {
    const { peers, offsetsTopic } = this.#options;
    const { groupId } = call.key;
    if (!peers.metadata.hasTopic(offsetsTopic.name)) return ErrorCode.GROUP_ID_NOT_FOUND;
    const count = await offsetsTopic.partitionCountForRouting().catch(ignoreOperational);
    if (count === undefined || this.#isClosed) return ErrorCode.COORDINATOR_NOT_AVAILABLE;
    const home = partitionForKey(groupId, count);
    const coordinator = peers.metadata.partition(offsetsTopic.name, home)?.leader ?? -1;
    const { requests, failing } = this.#laneOf(home);
    const answer = await (coordinator === peers.brokerId ? this.#callLocal(call) : requests.send(coordinator, call));
    const result = answer ?? ErrorCode.COORDINATOR_NOT_AVAILABLE;
    const error = errorOf(result);
    if (isTemporaryStateError(error)) {
      failing.holds(() => ({
        message: "A share group gets no records, because its state can't be stored",
        reason: `the request to its coordinator fails with ${errorName(error)}`,
        action:
          error === ErrorCode.MESSAGE_TOO_LARGE
            ? `Raise max.message.bytes of ${offsetsTopic.name}`
            : `Check that ${offsetsTopic.name}-${home} has a leader and enough in-sync replicas (odradek doctor)`,
        fields: { group: groupId, coordinator },
      }));
    } else failing.end("Storing the state of share groups again", { group: groupId });
    return result;
  }

  #callLocal({ key, write }: StateCall): Promise<StateResult> {
    const { local } = this.#options;
    return write === undefined ? local.read(key) : local.write(key, write);
  }

  #laneOf(home: number): Lane {
    const { peers, log } = this.#options;
    const lane = this.#lanes.get(home) ?? {
      requests: new PeerRequests(peers, shareStateProtocol(peers.requestTimeoutMs)),
      failing: new Condition(peers.host, log, { graceMs: GRACE_MS, recurring: true, level: "warn" }),
    };
    this.#lanes.set(home, lane);
    return lane;
  }
}

function errorOf(result: StateResult): ErrorCode {
  return typeof result === "number" ? result : ErrorCode.NONE;
}
