import { must } from "../../src/lib/assert.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { orUndefined } from "../kafka/client.ts";
import type { Scenario } from "../kafka/scenario.ts";
import type { Acks, DrawnPartition } from "./draw.ts";

export const WRITE_EVERY_MS = 250;
const METADATA_EVERY_MS = 500;
/** A full disk fails a write only when the file needs another page. */
const PADDING = "x".repeat(1000);

export interface Acknowledgement {
  readonly acks: Acks;
  readonly value: string;
  readonly atMs: number;
}

interface PartitionHistory {
  readonly topic: string;
  readonly acknowledged: Acknowledgement[];
  /** In order of their terms. */
  readonly leaders: number[];
  leaderEpoch: number;
}

/**
 * Running producers, which stay with a leader until a write fails. They then take the newest leader that any broker
 * has named, so that neither side is luckier than the other in whom it asks.
 */
export class Workload {
  readonly histories = new Map<string, PartitionHistory>();
  readonly #scenario: Scenario;
  readonly #tasks: Promise<void>[] = [];
  #isOver = false;

  constructor(scenario: Scenario, partitions: readonly DrawnPartition[]) {
    this.#scenario = scenario;
    for (const { topic, replicas, acks } of partitions) {
      const history: PartitionHistory = { topic, acknowledged: [], leaders: replicas.slice(0, 1), leaderEpoch: 0 };
      this.histories.set(topic, history);
      this.#tasks.push(...acks.map((one) => this.#produce(history, one)));
    }
    this.#tasks.push(...scenario.cluster.brokerIds.map((id) => this.#watchLeaders(id)));
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#tasks);
  }

  async #produce({ topic, leaders, acknowledged }: PartitionHistory, acks: Acks): Promise<void> {
    const scenario = this.#scenario;
    const client = scenario.newClient();
    let broker = must(leaders[0], "leader");
    await client.pause(client.draws.below(WRITE_EVERY_MS));
    for (let count = 0; !this.#isOver; count++) {
      const value = `${acks}/${count}`;
      const code = await scenario.writing(broker, topic, [`${value} ${PADDING}`], { acks, client });
      if (code === ErrorCode.NONE) acknowledged.push({ acks, value, atMs: scenario.world.nowMs });
      await client.pause(WRITE_EVERY_MS);
      if (code !== ErrorCode.NONE) broker = must(leaders.at(-1), "leader");
    }
    await client.close();
  }

  async #watchLeaders(broker: number): Promise<void> {
    const client = this.#scenario.newClient();
    while (!this.#isOver) {
      const response = await orUndefined(client.describe(broker, null));
      for (const { name, partitions } of response?.topics ?? []) {
        const history = must(this.histories.get(name ?? ""), "a drawn topic");
        for (const { leaderId, leaderEpoch } of partitions) {
          if (leaderId < 0 || leaderEpoch <= history.leaderEpoch) continue;
          history.leaderEpoch = leaderEpoch;
          if (leaderId !== history.leaders.at(-1)) history.leaders.push(leaderId);
        }
      }
      await client.pause(METADATA_EVERY_MS);
    }
    await client.close();
  }
}
