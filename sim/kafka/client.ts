import type { Decoded, Input } from "../../src/codec/schema.ts";
import type { Host } from "../../src/host/host.ts";
import { isOperational, OperationalError } from "../../src/lib/error.ts";
import type { Prng } from "../../src/lib/prng.ts";
import { BrokerConnection } from "../../src/kafka/client/connection/broker-connection.ts";
import type { ClientSecurity } from "../../src/kafka/client/connection/security.ts";
import { partitionName } from "../../src/kafka/log/files/names.ts";
import type { Api } from "../../src/kafka/protocol/api.ts";
import { metadata } from "../../src/kafka/protocol/messages/metadata.ts";
import { BROKER_PORT } from "./cluster-world.ts";

export interface ClientOptions {
  readonly host: Host;
  readonly name: string;
  /** Host names, in order of broker id. */
  readonly brokers: readonly string[];
  readonly draws: Prng;
  readonly timeoutMs: number;
  readonly security?: ClientSecurity;
}

/** A client's cached metadata for one partition. */
export interface KnownPartition {
  /** -1 if there is no leader. */
  readonly leader: number;
  readonly leaderEpoch: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
}

export type ClusterMetadata = Decoded<typeof metadata.response>;

/**
 * A minimal cluster client. It gets metadata from any broker, ignores metadata with an older leader epoch, and keeps
 * one connection per broker.
 */
export class ClusterClient {
  readonly host: Host;
  readonly draws: Prng;
  /** From the latest Metadata response. -1 if there is no controller. */
  controllerId = -1;
  readonly #options: ClientOptions;
  readonly #partitions = new Map<string, KnownPartition>();
  readonly #connections = new Map<number, Promise<BrokerConnection>>();

  constructor(options: ClientOptions) {
    this.#options = options;
    this.host = options.host;
    this.draws = options.draws;
  }

  partition(topic: string, partition: number): KnownPartition | undefined {
    return this.#partitions.get(partitionName(topic, partition));
  }

  /** Drops a deleted topic's metadata, since a recreated topic restarts its leader epochs. */
  forget(topic: string): void {
    for (const name of this.#partitions.keys()) if (name.startsWith(`${topic}-`)) this.#partitions.delete(name);
  }

  anyBroker(): number {
    return 1 + this.draws.below(this.#options.brokers.length);
  }

  /** Rejects with an operational error if the broker is unreachable or the request times out. */
  async send<A extends Api>(
    broker: number,
    api: A,
    version: number,
    request: Input<A["request"]>,
    timeoutMs = this.#options.timeoutMs,
  ): Promise<Decoded<A["response"]>> {
    const connection = await this.#connect(broker);
    return connection.send(api, version, request, timeoutMs);
  }

  /** Null requests all topics. Rejects as `send` does. */
  async describe(broker: number, topics: readonly string[] | null): Promise<ClusterMetadata> {
    const response = await this.send(broker, metadata, 9, {
      topics: topics?.map((name) => ({ name })) ?? null,
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    });
    this.controllerId = response.controllerId;
    return response;
  }

  /** Requests metadata from a random broker. On failure the cache is unchanged. */
  async refresh(topic: string): Promise<void> {
    const response = await orUndefined(this.describe(this.anyBroker(), [topic]));
    for (const { partitionIndex, leaderId, leaderEpoch, replicaNodes, isrNodes } of response?.topics[0]?.partitions ??
      []) {
      const name = partitionName(topic, partitionIndex);
      const known = this.#partitions.get(name);
      if (known !== undefined && known.leaderEpoch > leaderEpoch) continue;
      this.#partitions.set(name, { leader: leaderId, leaderEpoch, replicas: replicaNodes, isr: isrNodes });
    }
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.host.timers.after(ms, resolve);
    });
  }

  async close(): Promise<void> {
    for (const connecting of this.#connections.values()) (await orUndefined(connecting))?.close();
    this.#connections.clear();
  }

  async #connect(broker: number): Promise<BrokerConnection> {
    const { brokers, name, timeoutMs, security } = this.#options;
    const open = this.#connections.get(broker);
    if (open !== undefined) {
      const connection = await orUndefined(open);
      if (connection?.closed === false) return connection;
      // Another caller may have reconnected in the meantime.
      const other = this.#connections.get(broker);
      if (other !== undefined && other !== open) return other;
    }
    const host = brokers[broker - 1];
    if (host === undefined) throw new OperationalError("ENOTFOUND", `there is no broker ${broker}`);
    const connecting = BrokerConnection.connect(this.host, {
      host,
      port: BROKER_PORT,
      clientId: name,
      connectTimeoutMs: 1000,
      requestTimeoutMs: timeoutMs,
      security,
    });
    this.#connections.set(broker, connecting);
    return connecting;
  }
}

/** Resolves to undefined on an operational error. */
export async function orUndefined<T>(promise: Promise<T>): Promise<T | undefined> {
  try {
    return await promise;
  } catch (error) {
    if (!isOperational(error)) throw error;
    return undefined;
  }
}
