import type { Decoded } from "../../../codec/schema.ts";
import { Backoff, Sleeper } from "../../../host/wait.ts";
import { randomUuid } from "../../../lib/bytes/uuid.ts";
import { errorCode as codeOf, isOperational, OperationalError, toError } from "../../../lib/error.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { shareGroupHeartbeat } from "../../protocol/messages/share-groups.ts";
import { brokerError, USUAL_WAIT_MS, type KafkaClient } from "../kafka-client.ts";
import { sendToShareCoordinator } from "../admin/share-group-admin.ts";

export interface ShareMemberOptions {
  readonly groupId: string;
  readonly topics: readonly string[];
  readonly onAssignment: () => void;
  /** The heartbeat is retried until `stop`. */
  readonly onError: (error: Error) => void;
}

export type ShareAssignment = readonly { readonly topicId: string; readonly partitions: readonly number[] }[];

const JOIN_EPOCH = 0;
const LEAVE_EPOCH = -1;
const RETRY_MS = 100;
const RETRY_MS_MAX = 1000;
const MOVING: ReadonlySet<string> = new Set([
  "COORDINATOR_NOT_AVAILABLE",
  "COORDINATOR_LOAD_IN_PROGRESS",
  "NOT_COORDINATOR",
]);
/** The coordinator has forgotten the member, or has another epoch for it. */
const REJOIN: ReadonlySet<number> = new Set([ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH]);

/** The membership of one consumer in a share group. It keeps its partitions while it rejoins, since they are not exclusive. */
export class ShareMember {
  readonly id: string;
  readonly #client: KafkaClient;
  readonly #options: ShareMemberOptions;
  readonly #sleeper: Sleeper;
  #assignment: ShareAssignment = [];
  #epoch = JOIN_EPOCH;
  #isStopped = false;
  #failingSinceMs: number | undefined;

  constructor(client: KafkaClient, options: ShareMemberOptions) {
    this.id = randomUuid(client.host.random);
    this.#client = client;
    this.#options = options;
    this.#sleeper = new Sleeper(client.host.timers);
  }

  get assignment(): ShareAssignment {
    return this.#assignment;
  }

  get isFailing(): boolean {
    return this.#failingSinceMs !== undefined;
  }

  /** Sends heartbeats until `stop`. */
  async run(): Promise<void> {
    const retries = new Backoff(RETRY_MS, RETRY_MS_MAX);
    // A coordinator assigns a new topic only once it has stored its state, so the first heartbeats come sooner.
    const intervals = new Backoff(RETRY_MS, Infinity);
    while (!this.#isStopped) {
      const intervalMs = await this.#heartbeat().catch((error: unknown) => this.#fail(error));
      if (intervalMs !== undefined) retries.reset();
      await this.#sleeper.sleep(intervalMs === undefined ? retries.next() : Math.min(intervals.next(), intervalMs));
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#sleeper.close();
  }

  /** Call it once `run` has ended. If it fails, the member's session expires instead. */
  async leave(): Promise<void> {
    if (this.#epoch === JOIN_EPOCH) return;
    await this.#send(LEAVE_EPOCH, RETRY_MS_MAX).catch((error: unknown) => this.#fail(error));
  }

  /** Returns the heartbeat interval, or undefined if the member must join again. */
  async #heartbeat(): Promise<number | undefined> {
    const { groupId, onAssignment } = this.#options;
    const { errorCode, errorMessage, memberEpoch, assignment, heartbeatIntervalMs } = await this.#send(this.#epoch, 0);
    const hasJoined = this.#epoch !== JOIN_EPOCH;
    const isGroupGone = hasJoined && errorCode === ErrorCode.GROUP_ID_NOT_FOUND;
    if (REJOIN.has(errorCode) || isGroupGone) {
      this.#epoch = JOIN_EPOCH;
      return undefined;
    }
    if (errorCode === ErrorCode.GROUP_ID_NOT_FOUND)
      throw new OperationalError(
        "ERR_GROUP_TYPE",
        `group ${groupId} exists and is not a share group: choose another name, or delete that group first`,
      );
    if (errorCode !== ErrorCode.NONE) throw brokerError(`cannot join share group ${groupId}`, errorCode, errorMessage);
    this.#epoch = memberEpoch;
    this.#failingSinceMs = undefined;
    if (assignment !== null) {
      this.#assignment = assignment.topicPartitions;
      onAssignment();
    }
    return heartbeatIntervalMs;
  }

  /** A heartbeat that names the topics gets the whole assignment, so a lost response does no harm. */
  #send(memberEpoch: number, retryTimeoutMs: number): Promise<Decoded<typeof shareGroupHeartbeat.response>> {
    const { groupId, topics } = this.#options;
    return sendToShareCoordinator(
      this.#client,
      groupId,
      shareGroupHeartbeat,
      { groupId, memberId: this.id, memberEpoch, subscribedTopicNames: memberEpoch === LEAVE_EPOCH ? null : topics },
      ({ errorCode }) => errorCode,
      { channel: `group ${groupId}`, retryTimeoutMs },
    );
  }

  #fail(error: unknown): undefined {
    if (!isOperational(error)) throw error;
    this.#client.forgetCoordinator(this.#options.groupId);
    const nowMs = this.#client.host.clock.monotonicMs();
    this.#failingSinceMs ??= nowMs;
    const isUsualWait = MOVING.has(codeOf(error) ?? "") && nowMs - this.#failingSinceMs < USUAL_WAIT_MS;
    if (!isUsualWait) this.#options.onError(toError(error));
  }
}
