import { readMinIsrs } from "../../admin/health/min-isr.ts";
import { metadataFrom } from "../../admin/health/snapshot.ts";
import { LEADER_REFUSALS } from "../../admin/health/survey-unserved.ts";
import { fullReplicasIn } from "../../admin/partition-extents.ts";
import { partitionName } from "../../admin/partitions.ts";
import type { ClusterMetadata, KafkaClient } from "../../kafka/client/kafka-client.ts";
import { ClusterAdmin } from "../../kafka/client/admin/cluster-admin.ts";
import { directoriesOn, type LogDirectory } from "../../kafka/client/admin/log-dirs.ts";
import { movesInProgress, type Reassignment } from "../../kafka/client/admin/reassignments.ts";
import { offsetsOn } from "../../kafka/client/partition-offsets.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { UNCLEAN_ELECTIONS_CONFIG } from "../../kafka/protocol/extensions.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import type { PartitionSet } from "../../kafka/znodes/partition-set.ts";
import type { Address } from "../../lib/network/address.ts";
import { ignoreOperational } from "../../lib/error.ts";

export interface StorageReading {
  /** On the monotonic clock. */
  readonly atMs: number;
  /** The high watermarks of the partitions that the broker leads, by partition name. */
  readonly offsets: ReadonlyMap<string, number>;
  readonly directories: readonly LogDirectory[];
  /** Only if it has a full log directory: the replicas there. */
  readonly full?: PartitionSet | undefined;
  /** The names of the partitions that it has refused to serve twice in a row. Once is normal while a leader changes. */
  readonly unserved?: readonly string[];
}

/** Makes a client with these timeouts for the cluster that is being watched. */
export type Connect = (bootstrap: readonly Address[], timeoutMs: number) => KafkaClient;

const STORAGE = { channel: "storage", timeoutMs: 10_000, retryTimeoutMs: 0 };

/** Reads from one broker, where a KafkaClient would turn to another. A failure resolves with undefined. */
export class BrokerReader {
  readonly address: Address;
  readonly #connect: () => KafkaClient;
  #client: KafkaClient | undefined;
  #configClient: KafkaClient | undefined;
  #refused: ReadonlySet<string> = new Set();
  #isClosed = false;

  constructor(connect: Connect, address: Address, timeoutMs: number) {
    this.address = address;
    this.#connect = () => connect([address], timeoutMs);
  }

  /** Without an id, and on a new connection, the request goes to the address. */
  async metadata(id: number | undefined, topics: null | []): Promise<ClusterMetadata | undefined> {
    try {
      if (this.#client === undefined || id === undefined || this.#client.endpointOf(id) === undefined) {
        await this.disconnect();
        if (this.#isClosed) return undefined;
        this.#client = this.#connect();
        return await this.#client.metadata(topics);
      }
      return await metadataFrom(this.#client, id, topics);
    } catch (error) {
      await this.disconnect();
      return ignoreOperational(error);
    }
  }

  async moves(): Promise<Reassignment[] | undefined> {
    return this.#client && movesInProgress(this.#client);
  }

  /** Uses a client of its own, whose wait for ZooKeeper delays no sample. */
  async minIsrs(topics: readonly string[]): Promise<Map<string, number> | undefined> {
    if (this.#isClosed) return undefined;
    const client = (this.#configClient = this.#connect());
    try {
      return await readMinIsrs(client, topics).catch(ignoreOperational);
    } finally {
      this.#configClient = undefined;
      await client.close();
    }
  }

  async uncleanElections(id: number): Promise<string | undefined> {
    if (this.#client === undefined) return undefined;
    const results = await new ClusterAdmin(this.#client)
      .describeConfigs([{ type: "broker", name: String(id) }], { synonyms: false, keys: [UNCLEAN_ELECTIONS_CONFIG] })
      .catch(ignoreOperational);
    return results?.[0]?.entries.find(({ name }) => name === UNCLEAN_ELECTIONS_CONFIG)?.value ?? undefined;
  }

  async storage(id: number, led: readonly TopicPartition[]): Promise<StorageReading | undefined> {
    const client = this.#client;
    if (client === undefined) return undefined;
    const queries = led.map(({ topic, partition }) => ({ topic, partition, at: "latest" as const }));
    try {
      const [ends, directories = []] = await Promise.all([
        offsetsOn(client, id, queries, STORAGE),
        // A user who may not describe the cluster still gets record rates.
        directoriesOn(client, id, STORAGE).catch(ignoreOperational),
      ]);
      const served = ends.filter(({ code }) => code === ErrorCode.NONE);
      const refused = ends.filter(({ code }) => LEADER_REFUSALS.has(code)).map(partitionName);
      const unserved = refused.filter((name) => this.#refused.has(name));
      this.#refused = new Set(refused);
      return {
        atMs: client.host.clock.monotonicMs(),
        offsets: new Map(served.map((end) => [partitionName(end), end.offset])),
        unserved,
        full: fullReplicasIn(directories),
        directories,
      };
    } catch (error) {
      return ignoreOperational(error);
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.disconnect(), this.#configClient?.close()]);
  }

  /** The next request connects again. */
  async disconnect(): Promise<void> {
    const client = this.#client;
    this.#client = undefined;
    await client?.close();
  }
}
