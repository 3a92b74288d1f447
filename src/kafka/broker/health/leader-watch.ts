import type { BrokerConfig } from "../../config/broker-config.ts";
import type { Partition } from "../../replication/partition.ts";
import type { InSyncMin } from "../../replication/produce.ts";
import { hasFaults, type Faults } from "../../znodes/demotion-policy.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import { decideHandOver, followersToDrop, type LeaderDecision, type LeaderRules } from "./leader-policy.ts";

/** How long a follower with a fault may lag, beyond the wait of an idle fetch. */
const LAG_MS = 500;

/** Applies the leader's policy to this broker's partitions. */
export class LeaderWatch {
  readonly #inSyncMin: InSyncMin;
  readonly #evictsEarly: boolean;
  readonly #rules: Omit<LeaderRules, "inSyncMin">;

  constructor(config: BrokerConfig, metadata: MetadataCache, inSyncMin: InSyncMin) {
    this.#inSyncMin = inSyncMin;
    this.#evictsEarly = config.evictsDemoted;
    this.#rules = {
      lagMsMax: config.replicaFetchWaitMaxMs + LAG_MS,
      isRegistered: (id) => metadata.broker(id) !== undefined,
    };
  }

  decide(partition: Partition, faults: Faults): LeaderDecision {
    const status = partition.status();
    return status === undefined ? "stay" : decideHandOver(faults, status, this.#rulesOf(partition));
  }

  /** A partition that is about to be handed over keeps its followers, because one of them is to take over. */
  followersToDrop(partition: Partition, lasting: Faults, reported: Faults): number[] {
    const status = this.#evictsEarly && hasFaults(lasting) ? partition.status() : undefined;
    if (status === undefined) return [];
    const rules = this.#rulesOf(partition);
    return decideHandOver(reported, status, rules) === "stay" ? followersToDrop(lasting, status, rules) : [];
  }

  #rulesOf(partition: Partition): LeaderRules {
    return { ...this.#rules, inSyncMin: this.#inSyncMin(partition) };
  }
}
