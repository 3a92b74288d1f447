import type { Timer } from "../../../host/clock.ts";
import { Condition, type ConditionReport } from "../../../host/condition.ts";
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
import type { Faults } from "../../znodes/demotion-policy.ts";
import { PeerRequests, type Peers } from "../producers/peer-requests.ts";
import type { CoordinatorTopic } from "../topics/coordinator-topic.ts";
import { relayBetween } from "./relay.ts";
import { shareStateProtocol, type StateCall, type StateResult } from "./state-protocol.ts";

/** A coordinator's failover is over by then. */
const GRACE_MS = 15_000;
const LINK_CHECK_MS = 1000;

interface StateClientOptions {
  readonly peers: Peers;
  readonly log: Logger;
  readonly offsetsTopic: CoordinatorTopic;
  /** This broker's group coordinator. */
  readonly local: ShareStateStore;
  faults(): Faults;
}

/** For one partition of the offsets topic, so that a stalled one does not hold up the groups of the others. */
interface Lane {
  readonly requests: PeerRequests<StateCall, StateResult>;
  readonly failing: Condition;
}

/**
 * Takes each read and write of a share group's state to the group's coordinator, through a third broker if the link to
 * it is cut. It makes one attempt.
 */
export class ShareStateClient implements ShareStateStore {
  /** For the calls that this broker passes on. They take no further detour. */
  readonly relayed: ShareStateStore = {
    read: (key) => this.#call(key, undefined, "direct"),
    write: async (key, write) => errorOf(await this.#call(key, write, "direct")),
  };
  readonly #options: StateClientOptions;
  readonly #lanes = new Map<number, Lane>();
  #callsInFlight = 0;
  #linkCheck: Timer | undefined;
  #isClosed = false;

  constructor(options: StateClientOptions) {
    this.#options = options;
  }

  read(key: SharePartitionKey): Promise<ShareState | ErrorCode> {
    return this.#call(key, undefined, "any");
  }

  async write(key: SharePartitionKey, write: ShareStateWrite): Promise<ErrorCode> {
    return errorOf(await this.#call(key, write, "any"));
  }

  close(): void {
    this.#isClosed = true;
    this.#linkCheck?.cancel();
    for (const { requests, failing } of this.#lanes.values()) {
      requests.close();
      failing.close();
    }
  }

  async #call(
    key: SharePartitionKey,
    write: ShareStateWrite | undefined,
    route: "direct" | "any",
  ): Promise<StateResult> {
    const { peers, offsetsTopic } = this.#options;
    const { groupId } = key;
    if (!peers.metadata.hasTopic(offsetsTopic.name)) return ErrorCode.GROUP_ID_NOT_FOUND;
    const count = await offsetsTopic.partitionCountForRouting().catch(ignoreOperational);
    if (count === undefined || this.#isClosed) return ErrorCode.COORDINATOR_NOT_AVAILABLE;
    const home = partitionForKey(groupId, count);
    const coordinator = peers.metadata.partition(offsetsTopic.name, home)?.leader ?? -1;
    const { requests, failing } = this.#laneOf(home);
    const relay = route === "any" ? relayBetween(this.#options.faults(), peers.brokerId, coordinator) : undefined;
    const call = { key, write, isRelayed: relay !== undefined };
    this.#callsInFlight++;
    this.#watchLinks();
    const answer = await (coordinator === peers.brokerId
      ? this.#callLocal(call)
      : requests.send(relay ?? coordinator, call));
    this.#callsInFlight--;
    const result = answer ?? ErrorCode.COORDINATOR_NOT_AVAILABLE;
    const error = errorOf(result);
    if (isTemporaryStateError(error)) {
      const isSilent = answer === undefined && peers.metadata.broker(coordinator) !== undefined;
      failing.holds(() => ({
        message: "A share group gets no records, because its state can't be stored",
        ...(isSilent ? explainSilence(peers.brokerId, coordinator) : explainError(error, offsetsTopic.name, home)),
        fields: { group: groupId, coordinator },
      }));
    } else failing.end("Storing the state of share groups again", { group: groupId });
    return result;
  }

  /** A call that was sent before its link was found to be cut would otherwise wait for request.timeout.ms. */
  #watchLinks(): void {
    if (this.#linkCheck !== undefined) return;
    const { host, brokerId } = this.#options.peers;
    this.#linkCheck = host.timers.after(LINK_CHECK_MS, () => {
      this.#linkCheck = undefined;
      const faults = this.#options.faults();
      const cuts = faults.links.filter(
        ({ from, to }) => from === brokerId && relayBetween(faults, from, to) !== undefined,
      );
      for (const { to } of cuts) for (const { requests } of this.#lanes.values()) requests.abandon(to);
      if (this.#callsInFlight > 0) this.#watchLinks();
    });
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

type Explanation = Pick<ConditionReport, "reason" | "action">;

function explainSilence(brokerId: number, coordinator: number): Explanation {
  return {
    reason: "its coordinator does not respond to this broker",
    action: `Check that broker ${coordinator} runs, and the network between it and broker ${brokerId} (odradek doctor)`,
  };
}

function explainError(error: ErrorCode, offsetsTopic: string, home: number): Explanation {
  return {
    reason: `the request to its coordinator fails with ${errorName(error)}`,
    action:
      error === ErrorCode.MESSAGE_TOO_LARGE
        ? `Raise max.message.bytes of ${offsetsTopic}`
        : `Check that ${offsetsTopic}-${home} has a leader and enough in-sync replicas (odradek doctor)`,
  };
}
