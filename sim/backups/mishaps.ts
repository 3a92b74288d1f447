import { must } from "../../src/lib/assert.ts";
import type { Prng } from "../../src/lib/prng.ts";
import { loseSegments } from "../operators/disk-copy.ts";
import { FIRST_RETENTION_MS, type AgingCluster } from "./aging-cluster.ts";

/** The ways in which the topic `accounts` loses keys that nobody has deleted. Each follows a complete backup. */
export class Mishaps {
  hasStruck = false;
  #correctionDay: number | undefined;
  readonly #source: AgingCluster;
  readonly #draws: Prng;

  constructor(source: AgingCluster) {
    this.#source = source;
    this.#draws = source.site.world.prng("mishaps");
  }

  /** The loss may include the first segment, which moves the log's start. */
  async loseSegments(): Promise<void> {
    const { site } = this.#source;
    this.hasStruck = true;
    await site.cluster.stopBrokers(120_000);
    const broker = must(site.cluster.brokers[0], "the broker");
    loseSegments(broker, "accounts-0", () => this.#draws.chance(1, 2));
    await site.start();
    await site.world.run({ forMs: FIRST_RETENTION_MS });
  }

  /** Retention empties the topic. The policy is corrected before the next run, or after up to three weeks. */
  async setWrongPolicy(): Promise<void> {
    const { site, day } = this.#source;
    this.hasStruck = true;
    this.#correctionDay ??= day + this.#draws.pick([0, 3, 21]);
    const policy = this.#draws.pick(["delete", "compact,delete"]);
    await this.#set(policy, 1);
    await site.world.run({ forMs: 2000 });
    await this.#set(policy, -1);
  }

  async correctPolicyIfDue(): Promise<void> {
    if (this.#correctionDay !== this.#source.day) return;
    this.#correctionDay = undefined;
    await this.#set("compact", -1);
  }

  #set(policy: string, retentionMs: number): Promise<void> {
    const configs = { "cleanup.policy": policy, "retention.ms": String(retentionMs) };
    return this.#source.setConfigs({ type: "topic", name: "accounts" }, configs);
  }
}
