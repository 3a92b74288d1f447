import { sleep } from "../../../src/host/wait.ts";
import type { KafkaClient } from "../../../src/kafka/client/kafka-client.ts";
import { apis } from "../../../src/kafka/protocol/apis.ts";
import { encodeAssignment, encodeSubscription } from "../../../src/kafka/protocol/consumer-protocol.ts";
import { ErrorCode } from "../../../src/kafka/protocol/error-codes.ts";

export type Protocol = "classic" | "consumer";

export interface MemberOptions {
  readonly protocol: Protocol;
  readonly groupId: string;
  readonly sessionTimeoutMs?: number;
  readonly pollIntervalMs?: number;
}

const codeOf = ({ errorCode }: { errorCode: number }): number => errorCode;

/**
 * A member that heartbeats and rejoins by itself. The test says when it commits. The oldest classic member gets partition 0 of
 * each topic.
 */
export class ScriptedMember {
  topics = ["t"];
  readonly #client: KafkaClient;
  readonly #options: Required<MemberOptions>;
  #memberId = "";
  #epoch = 0;
  #owned: { topicId: string; partitions: number[] }[] = [];
  #joinedTopics: string[] = [];
  #isRunning = false;
  #loop: Promise<void> = Promise.resolve();

  constructor(client: KafkaClient, options: MemberOptions) {
    this.#client = client;
    this.#options = { sessionTimeoutMs: 45_000, pollIntervalMs: 300_000, ...options };
  }

  /** Resolves once it is a member. */
  async join(): Promise<void> {
    const beat = () => (this.#options.protocol === "classic" ? this.#classicBeat() : this.#consumerBeat());
    [this.#memberId, this.#epoch, this.#owned, this.#isRunning] = ["", 0, [], true];
    await beat();
    this.#loop = (async () => {
      for (;;) {
        await sleep(this.#client.host.timers, 1000);
        if (!this.#isRunning) return;
        await beat();
      }
    })();
  }

  /** Falls silent, as a killed process does. */
  halt(): Promise<void> {
    this.#isRunning = false;
    return this.#loop;
  }

  async leave(reason: string | null = null): Promise<void> {
    await this.halt();
    const { groupId, protocol } = this.#options;
    const memberId = this.#memberId;
    if (protocol === "classic")
      await this.#send(apis.leaveGroup, { groupId, memberId, members: [{ memberId, reason }] });
    else await this.#send(apis.consumerGroupHeartbeat, { groupId, memberId, memberEpoch: -1 });
  }

  /** Resolves with the error code. */
  async commit(committedOffset: number, name = "t"): Promise<number> {
    const { groupId } = this.#options;
    const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: null }] }];
    const request = { groupId, memberId: this.#memberId, generationIdOrMemberEpoch: this.#epoch, topics };
    const errorOf = (response) => response.topics[0].partitions[0].errorCode;
    return errorOf((await this.#client.sendToCoordinator(groupId, apis.offsetCommit, () => request, errorOf)).response);
  }

  async #classicBeat(): Promise<void> {
    const { groupId, sessionTimeoutMs, pollIntervalMs: rebalanceTimeoutMs } = this.#options;
    const self = () => ({ groupId, memberId: this.#memberId, generationId: this.#epoch });
    const isCurrent = this.#memberId !== "" && this.topics === this.#joinedTopics;
    if (isCurrent && (await this.#send(apis.heartbeat, self())).errorCode === ErrorCode.NONE) return;
    this.#joinedTopics = this.topics;
    const metadata = encodeSubscription({ topics: this.topics, userData: null, ownedPartitions: [] }, 0);
    const protocols = [{ name: "range", metadata }];
    for (;;) {
      const timeouts = { sessionTimeoutMs, rebalanceTimeoutMs };
      const joined = await this.#send(apis.joinGroup, { ...self(), ...timeouts, protocolType: "consumer", protocols });
      [this.#memberId, this.#epoch] = [joined.memberId, joined.generationId];
      if (joined.errorCode === ErrorCode.UNKNOWN_MEMBER_ID) this.#memberId = "";
      if (joined.errorCode !== ErrorCode.NONE) continue;
      const assignments = joined.members.map(({ memberId }, index) => {
        const assignedPartitions = index === 0 ? this.topics.map((topic) => ({ topic, partitions: [0] })) : [];
        return { memberId, assignment: encodeAssignment({ assignedPartitions, userData: null }, 0) };
      });
      const named = { protocolType: "consumer", protocolName: "range" };
      if ((await this.#send(apis.syncGroup, { ...self(), ...named, assignments })).errorCode === ErrorCode.NONE) return;
    }
  }

  async #consumerBeat(): Promise<void> {
    this.#memberId ||= `member-${this.#client.host.clock.monotonicMs()}`;
    const response = await this.#send(apis.consumerGroupHeartbeat, {
      groupId: this.#options.groupId,
      memberId: this.#memberId,
      memberEpoch: this.#epoch,
      rebalanceTimeoutMs: this.#options.pollIntervalMs,
      subscribedTopicNames: this.topics,
      topicPartitions: this.#owned,
    });
    this.#epoch = response.memberEpoch;
    this.#owned = response.errorCode === ErrorCode.NONE ? (response.assignment?.topicPartitions ?? this.#owned) : [];
  }

  async #send(api, request) {
    return (await this.#client.sendToCoordinator(this.#options.groupId, api, () => request, codeOf)).response;
  }
}
