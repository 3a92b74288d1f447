import { isOperational, toError } from "../../../lib/error.ts";
import type { TopicConfig } from "../../config/topic-config.ts";
import type { TopicIdentity } from "../../log/files/topic-identity.ts";
import type { ErrorCode } from "../../protocol/error-codes.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { topicNameProblem } from "../../protocol/topic-name.ts";
import type { LetterProblem } from "../../share/dead-letter-outbox.ts";
import { cannotReach, type Faults } from "../../znodes/demotion-policy.ts";
import { paths } from "../../znodes/paths.ts";
import { exists, sendAfterSync, ZkCode } from "../../znodes/requests.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";
import { PeerRequests, type Peers } from "../producers/peer-requests.ts";
import type { BrokerSettings } from "../settings/broker-settings.ts";
import type { TopicConfigs } from "../settings/topic-configs.ts";
import {
  afterCreation,
  badName,
  lacksPrefix,
  LINK_CUT,
  lookupFailed,
  MISSING,
  NO_LEADER,
  NOT_ENABLED,
} from "./problems.ts";
import { creationProtocol } from "./requests.ts";

export interface DestinationOptions {
  readonly peers: Peers;
  readonly zookeeper: ZooKeeperSession;
  readonly settings: Pick<BrokerSettings, "config">;
  readonly topicConfigs: TopicConfigs;
  readonly topicIds: Pick<TopicIds, "cachedIdentityOf">;
  faults(): Faults;
}

export interface Destination extends TopicPartition {
  readonly leader: number;
  readonly bytesMax: number;
  readonly needsKeys: boolean;
}

/**
 * Decides whether a topic may take dead letters, and in which partition. A refusal holds up a queue, so it rests on
 * ZooKeeper and not on this broker's caches. Source: ShareGroupDLQStateManager.validateDlqTopic at 4.4.0.
 */
export class Destinations {
  readonly #options: DestinationOptions;
  readonly #creations: PeerRequests<string, ErrorCode>;
  /** The topics whose config has been read. Only changes are announced to all brokers, and a creation is not. */
  readonly #loaded = new WeakSet<TopicIdentity>();

  constructor(options: DestinationOptions) {
    this.#options = options;
    this.#creations = new PeerRequests(options.peers, creationProtocol(options.peers.requestTimeoutMs));
  }

  async find(topic: string, wantedPartition: number): Promise<Destination | LetterProblem> {
    const { peers, settings } = this.#options;
    const nameProblem = topic.startsWith("__") ? "the topic's name begins with __" : topicNameProblem(topic);
    if (nameProblem !== undefined) return badName(nameProblem);
    const prefix = settings.config.errorsDeadletterqueueTopicNamePrefix;
    if (!topic.startsWith(prefix)) return lacksPrefix(prefix);
    try {
      if (!peers.metadata.hasTopic(topic)) return await this.#whenUnknown(topic);
      const config = await this.#configOf(topic);
      return config.errorsDeadletterqueueGroupEnable ? this.#choose(topic, config, wantedPartition) : NOT_ENABLED;
    } catch (error) {
      if (!isOperational(error)) throw error;
      return lookupFailed(toError(error).message);
    }
  }

  close(): void {
    this.#creations.close();
  }

  async #whenUnknown(topic: string): Promise<LetterProblem> {
    const { peers, settings, zookeeper } = this.#options;
    const [reply] = await zookeeper.run(sendAfterSync([exists(paths.topic(topic))]));
    if (reply?.code !== ZkCode.NO_NODE) return NO_LEADER;
    if (!settings.config.errorsDeadletterqueueAutoCreateTopicsEnable) return MISSING;
    return afterCreation(await this.#creations.send(peers.metadata.controllerId ?? -1, topic));
  }

  async #configOf(topic: string): Promise<TopicConfig> {
    const { topicConfigs, topicIds, zookeeper } = this.#options;
    const identity = topicIds.cachedIdentityOf(topic);
    const isLoaded = identity !== undefined && this.#loaded.has(identity);
    if (!isLoaded || !topicConfigs.of(topic).errorsDeadletterqueueGroupEnable)
      await topicConfigs.load(zookeeper, [topic]);
    if (identity !== undefined) this.#loaded.add(identity);
    return topicConfigs.of(topic);
  }

  /** The wanted partition, modulo their number, or another while that one is out of reach. */
  #choose(topic: string, config: TopicConfig, wantedPartition: number): Destination | LetterProblem {
    const { metadata, brokerId } = this.#options.peers;
    const faults = this.#options.faults();
    const all = metadata.partitions(topic);
    const led = all.filter(({ leader }) => metadata.broker(leader) !== undefined);
    const reachable = led.filter(({ leader }) => !cannotReach(faults, brokerId, leader));
    const chosen =
      reachable.find(({ partition }) => partition === wantedPartition % all.length) ??
      reachable[wantedPartition % reachable.length];
    if (chosen === undefined) return led.length === 0 ? NO_LEADER : LINK_CUT;
    const bytesMax = Math.min(config.maxMessageBytes, config.segmentBytes);
    return {
      topic,
      partition: chosen.partition,
      leader: chosen.leader,
      bytesMax,
      needsKeys: config.cleanupPolicy.includes("compact"),
    };
  }
}
