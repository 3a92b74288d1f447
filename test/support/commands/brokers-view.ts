import { expect } from "vitest";
import type { Decoded } from "../../../src/codec/schema.ts";
import { realHost } from "../../../src/host/real/host.ts";
import { BrokerConnection } from "../../../src/kafka/client/connection/broker-connection.ts";
import type { ClientSecurity } from "../../../src/kafka/client/connection/security.ts";
import { createTopics } from "../../../src/kafka/protocol/messages/create-topics.ts";
import { metadata } from "../../../src/kafka/protocol/messages/metadata.ts";
import { eventually } from "../harness/processes.ts";

export interface PartitionLayout {
  readonly leader: number;
  readonly epoch: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
}

/** A broker on this machine. */
export interface BrokerAt {
  /** Its log output, if available. */
  readonly output?: string;
  readonly id: number;
  /** Defaults to 127.0.0.1. */
  readonly address?: string;
  readonly port: number;
  /** `host:port` */
  readonly bootstrap: string;
  readonly running: boolean;
}

const host = realHost({ logLevel: "silent" });

/** Observes a cluster through the Kafka protocol only, regardless of how it was started. */
export class BrokersView<B extends BrokerAt = BrokerAt> {
  readonly brokers: readonly B[];
  security: ClientSecurity | undefined;

  constructor(brokers: readonly B[]) {
    this.brokers = brokers;
  }

  get bootstrap(): string {
    return this.brokers.map(({ bootstrap }) => bootstrap).join(",");
  }

  broker(id: number): B {
    const found = this.brokers.find((broker) => broker.id === id);
    if (found === undefined) throw new Error(`no broker ${id}`);
    return found;
  }

  /** The running brokers, except `id`. */
  others(id?: number): B[] {
    return this.brokers.filter((broker) => broker.running && broker.id !== id);
  }

  async connect(broker: BrokerAt): Promise<BrokerConnection> {
    return BrokerConnection.connect(host, {
      host: broker.address ?? "127.0.0.1",
      port: broker.port,
      clientId: "test",
      connectTimeoutMs: 1000,
      requestTimeoutMs: 5000,
      security: this.security,
    });
  }

  /** The controller's id according to a broker's metadata. */
  async controller(): Promise<number | undefined> {
    const [asked] = this.others();
    if (asked === undefined) return undefined;
    const { controllerId } = await this.#cluster(asked);
    return controllerId < 0 ? undefined : controllerId;
  }

  /** The cluster metadata of one broker. */
  async #cluster(asked: BrokerAt): Promise<Decoded<typeof metadata.response>> {
    const connection = await this.connect(asked);
    try {
      return await connection.send(metadata, 9, {
        topics: [],
        allowAutoTopicCreation: false,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      });
    } finally {
      connection.close();
    }
  }

  /** A topic's partitions in one broker's Metadata response. Empty if the broker does not know the topic. */
  async layout(asked: BrokerAt, topic: string): Promise<PartitionLayout[]> {
    const connection = await this.connect(asked);
    try {
      const answer = await connection.send(metadata, 9, {
        topics: [{ name: topic }],
        allowAutoTopicCreation: false,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      });
      const partitions = answer.topics[0]?.partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex) ?? [];
      return partitions.map(({ leaderId, leaderEpoch, replicaNodes, isrNodes }) => ({
        leader: leaderId,
        epoch: leaderEpoch,
        replicas: replicaNodes,
        isr: isrNodes.toSorted((a, b) => a - b),
      }));
    } finally {
      connection.close();
    }
  }

  /**
   * Waits until `holds` is true for the metadata of every running broker. The 60 s limit allows for session
   * timeouts, elections and JVM warm-up.
   */
  async until(what: string, topic: string, holds: (layout: readonly PartitionLayout[]) => boolean): Promise<void> {
    let last = "";
    const everywhere = async (): Promise<boolean> => {
      const layouts = await Promise.all(
        this.others().map((broker) => this.layout(broker, topic).catch((error: unknown) => String(error))),
      );
      last = JSON.stringify(layouts);
      return layouts.every((layout) => typeof layout !== "string" && layout.length > 0 && holds(layout));
    };
    await eventually(what, everywhere, 60_000).catch((error: unknown) => {
      const logs = this.others().map(({ id, output }) => `Broker ${id}:\n${output?.slice(-8000) ?? ""}`);
      throw new Error(`${String(error)}; the brokers say: ${last}\n${logs.join("\n")}`);
    });
  }

  /** Resolves with the controller once it knows every broker. A broker starts serving slightly earlier. */
  async waitForAllBrokers(): Promise<B> {
    const controller = this.broker(await eventually("a controller", () => this.controller()));
    await eventually(
      "the controller knows every broker",
      async () => (await this.#cluster(controller)).brokers.length === this.brokers.length,
    );
    return controller;
  }

  /** Asks the controller to create a topic with a replica on every broker. */
  async createTopic(name: string, partitions: number): Promise<void> {
    const connection = await this.connect(await this.waitForAllBrokers());
    try {
      const answer = await connection.send(
        createTopics,
        5,
        {
          topics: [
            { name, numPartitions: partitions, replicationFactor: this.brokers.length, assignments: [], configs: [] },
          ],
          timeoutMs: 10_000,
          validateOnly: false,
        },
        20_000,
      );
      expect(answer.topics[0]).toMatchObject({ errorCode: 0 });
    } finally {
      connection.close();
    }
  }

  async inSync(topic: string): Promise<void> {
    await this.until("every replica is in the ISR", topic, (layout) =>
      layout.every(({ isr, replicas }) => isr.length === replicas.length),
    );
  }

  async preferred(topic: string): Promise<void> {
    await this.until("every preferred replica leads", topic, (layout) =>
      layout.every(({ leader, replicas }) => leader === replicas[0]),
    );
  }
}
