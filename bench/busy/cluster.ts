import { appendFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { partitionOffsets } from "../../src/kafka/client/partition-offsets.ts";
import { ErrorCode, errorName } from "../../src/kafka/protocol/error-codes.ts";
import { electLeaders } from "../../src/kafka/protocol/messages/elect-leaders.ts";
import { must } from "../../src/lib/assert.ts";
import { ignoreOperational } from "../../src/lib/error.ts";
import { kraftLeader } from "../../test/support/apache/kraft-leader.ts";
import { REQUEST_MS_MAX } from "../../test/support/busy/replay-connection.ts";
import { ownClient } from "../../test/support/clusters/own-client.ts";
import { eventually } from "../../test/support/harness/processes.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { plan } from "../contestants/plan.ts";
import type { Settings } from "../settings.ts";
import { createPartitionsEverywhere } from "../topics.ts";
import { assignmentOf, BROKERS, TOPIC, type Engine, type Victim } from "./scenario.ts";

/** Apache Kafka needs minutes for thousands of partitions on two cores. */
export const SETTLE_MS_MAX = 300_000;
const PREFERRED_ELECTION = 0;

export function settingsOf(engine: Engine): Settings {
  return {
    // Its timer would move leaders in some rounds and not in others.
    "auto.leader.rebalance.enable": false,
    // As in the other outages, each side has the session timeout that it ships.
    ...(engine === "odradek" && { "zookeeper.session.timeout.ms": 6000 }),
  };
}

/** One engine's three nodes, which serve all of its rounds. */
export class BusyCluster {
  readonly servers: Contestant;
  readonly #client: KafkaClient;
  readonly #logs: string | undefined;
  #output = "";

  private constructor(servers: Contestant, logs: string | undefined) {
    this.servers = servers;
    this.#client = ownClient(servers.bootstrap, "bench", REQUEST_MS_MAX);
    this.#logs = logs;
  }

  /** Each process's output is appended to a file in the directory `logs`. */
  static async plan(engine: Engine, logs: string | undefined): Promise<BusyCluster> {
    if (logs !== undefined) mkdirSync(logs, { recursive: true });
    return new BusyCluster(await plan(engine, "apart", { settings: () => settingsOf(engine) }), logs);
  }

  async start(partitions: number): Promise<void> {
    this.servers.launch();
    for (const index of this.servers.roots.keys()) this.#follow(index);
    await this.servers.serving();
    await createPartitionsEverywhere(this.servers, TOPIC, partitions, { assignment: assignmentOf(partitions) });
  }

  async brokerFor(victim: Victim): Promise<number> {
    const controller = await eventually("a controller is known", () => this.#controller().catch(ignoreOperational));
    return victim === "controller"
      ? controller
      : must(
          BROKERS.find((id) => id !== controller),
          "another broker",
        );
  }

  async kill(broker: number): Promise<void> {
    await this.servers.node(this.servers.brokerProcess(broker)).stop("SIGKILL");
  }

  ensureRunning(broker: number): void {
    const index = this.servers.brokerProcess(broker);
    if (this.servers.node(index).running) return;
    this.servers.startNode(index);
    this.#follow(index);
  }

  /** What the processes have logged since the last call. */
  takeOutput(): string {
    const output = this.#output;
    this.#output = "";
    return output;
  }

  /** Resolves when every broker reports whole ISRs and the preferred leaders. */
  async settle(): Promise<void> {
    for (const broker of BROKERS)
      await eventually(
        `broker ${broker} reports whole ISRs and the preferred leaders`,
        () => sleep(300).then(() => this.#settleOnce(broker).catch(ignoreOperational)),
        SETTLE_MS_MAX,
      );
  }

  async endOffsets(partitions: number): Promise<number[]> {
    const queries = Array.from({ length: partitions }, (_, partition) => ({
      topic: TOPIC,
      partition,
      at: "latest" as const,
    }));
    const results = await partitionOffsets(this.#client, queries);
    const failed = results.find(({ code }) => code !== ErrorCode.NONE);
    if (failed !== undefined)
      throw new Error(`Partition ${failed.partition} has no end offset: ${errorName(failed.code)}`);
    return results.map(({ offset }) => offset);
  }

  async stop(): Promise<void> {
    await Promise.all([this.#client.close(), this.servers.kill()]);
  }

  async #settleOnce(broker: number): Promise<boolean> {
    const { topics } = await this.#client.metadata(null, { from: broker });
    const partitions = topics.flatMap((topic) => topic.partitions);
    const isWhole = partitions.length > 0 && partitions.every(({ isrNodes }) => isrNodes.length === BROKERS.length);
    if (!isWhole) return false;
    if (partitions.every(({ leaderId, replicaNodes }) => leaderId === replicaNodes[0])) return true;
    const request = { electionType: PREFERRED_ELECTION, topicPartitions: null, timeoutMs: REQUEST_MS_MAX };
    await this.#client.send("controller", electLeaders, () => request);
    return false;
  }

  async #controller(): Promise<number | undefined> {
    const id =
      this.servers.name === "kraft" ? await kraftLeader(this.#client) : (await this.#client.metadata([])).controllerId;
    return BROKERS.find((broker) => broker === id);
  }

  #follow(index: number): void {
    const broker = BROKERS.find((id) => this.servers.brokerProcess(id) === index);
    const name = broker === undefined ? `member-${index + 1}` : `broker-${broker}`;
    const file = this.#logs && join(this.#logs, `${this.servers.name}-${name}.log`);
    const { stdout, stderr } = this.servers.node(index).child;
    for (const stream of [stdout, stderr])
      stream?.on("data", (text: string) => {
        this.#output += text;
        if (file !== undefined) appendFileSync(file, text);
      });
  }
}
