// This file's declarations are the package's types, so they must not refer to other files or to Node's types.

declare global {
  // As in TypeScript's lib "esnext.disposable", which users need not enable.
  interface SymbolConstructor {
    readonly dispose: unique symbol;
    readonly asyncDispose: unique symbol;
  }
  interface Disposable {
    [Symbol.dispose](): void;
  }
  interface AsyncDisposable {
    [Symbol.asyncDispose](): PromiseLike<void>;
  }
}

export interface LocalClusterOptions {
  /** 3 by default. Must match the cluster in `directory`, if there is one. */
  readonly nodes?: number;
  /** Where the cluster's files are kept. By default a temporary directory, which `close` removes. */
  readonly directory?: string;
  /** Runs all nodes in this process, on its event loop, which starts faster. By default each node is a process. */
  readonly inProcess?: boolean;
  /** Extra settings for each node's server.properties. Ignored if the cluster already exists. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>;
  /** Created at the start unless they exist, and again by `reset`. */
  readonly topics?: readonly (string | TopicOptions)[];
  /** Every port needs TLS and credentials, and ACLs deny by default. Must match the cluster in `directory`, if any. */
  readonly secure?: boolean;
  /** Also starts a schema registry with Confluent's API, in a process of its own. */
  readonly registry?: boolean;
}

/** For `new Kafka(…)` of kafkajs. Only a secure cluster has `ssl` and `sasl`. */
export interface KafkajsOptions {
  brokers: string[];
  ssl?: { ca: string[] };
  sasl?: { mechanism: "plain"; username: string; password: string };
}

/** The paths of a secure cluster's client files. All but `ca` log in as the super user admin. */
export interface ClientFiles {
  /** Properties for Java clients, Kafka's scripts and `--command-config`. */
  readonly java: string;
  /** Properties for Java producers and consumers, with short timeouts that follow a failover sooner. */
  readonly javaApplication: string;
  /** Properties for librdkafka and `kcat -F`. */
  readonly librdkafka: string;
  /** JSON for `new Kafka(…)`. */
  readonly kafkajs: string;
  /** The certificate that every client must trust, in PEM format. */
  readonly ca: string;
}

export interface TopicOptions {
  readonly name: string;
  /** By default num.partitions, which is 1. */
  readonly partitions?: number;
  /** By default the number of nodes, up to 3. */
  readonly replicationFactor?: number;
  /** Topic configs, such as `{ "cleanup.policy": "compact" }`. */
  readonly config?: Readonly<Record<string, string | number | boolean>>;
}

/** A string is written as UTF-8. */
export type Data = string | Uint8Array;

export interface RecordOptions {
  readonly key?: Data | null;
  /** Null is a tombstone. */
  readonly value: Data | null;
  readonly headers?: Readonly<Record<string, Data | null>>;
  /** By default chosen from the key, as Kafka's Java producer does. */
  readonly partition?: number;
  /** Milliseconds since the epoch; by default now. */
  readonly timestamp?: number;
}

/** A record, or only its value. */
export type RecordInput = Data | RecordOptions;

export interface RecordPosition {
  readonly partition: number;
  readonly offset: number;
}

export interface ConsumeOptions {
  /** Waits until there are at least this many records. */
  readonly count?: number;
  /** By default all partitions. */
  readonly partition?: number;
  /** Also returns the records of open and aborted transactions. */
  readonly readUncommitted?: boolean;
  /** How keys, values and headers are returned: as strings, which is the default, or as Buffers. */
  readonly encoding?: "utf8" | "bytes";
  /** 30,000 by default. */
  readonly timeoutMs?: number;
}

export interface ConsumedRecord<T extends Data = string> extends RecordPosition {
  readonly topic: string;
  readonly timestamp: number;
  readonly key: T | null;
  readonly value: T | null;
  /** Of headers with the same name, the last. */
  readonly headers: Record<string, T | null>;
}

/** Give `error`, `disconnect` or `delayMs`; a delay can be combined with either of the others. */
export interface InjectOptions {
  /** The API's name in Kafka's protocol, such as "Produce", "Fetch" or "OffsetCommit". */
  readonly api: string;
  /** Fails the request with this error instead of executing it: a name such as "NOT_ENOUGH_REPLICAS", or its code. */
  readonly error?: string | number;
  /** Closes the connection instead of executing the request. */
  readonly disconnect?: boolean;
  /** Holds back the response. The request takes effect at once. */
  readonly delayMs?: number;
  /** Matches only requests that name this topic. */
  readonly topic?: string;
  /** How many requests to hit, across all nodes. By default all, until the injection is removed. */
  readonly times?: number;
}

export interface Injection {
  /** How many requests it has hit. */
  readonly count: number;
  /** Also sends the responses that it is holding back. */
  remove(): Promise<void>;
}

/** A cluster for tests. Nodes are numbered from 1. */
export interface LocalCluster {
  /** `host:port` of each broker, in order of node. */
  readonly brokers: string[];
  /** `host:port,…` of the brokers, as every Kafka client takes it. */
  readonly bootstrapServers: string;
  /** `host:port,…` of the ZooKeeper members. */
  readonly zookeeperConnect: string;
  /** Ready options for kafkajs. In a secure cluster they log in as the super user admin. */
  readonly kafkajs: KafkajsOptions;
  /** The same for clients that are built on librdkafka. */
  readonly librdkafka: Readonly<Record<string, string>>;
  /** Undefined unless the cluster is secure. */
  readonly clientFiles: ClientFiles | undefined;
  /** Undefined without the option `registry`. In a secure cluster it takes the CA and the login of `kafkajs`. */
  readonly registryUrl: string | undefined;

  /** Resolves when every broker knows the topic's leaders. Rejects if the topic exists. */
  createTopic(topic: string | TopicOptions, options?: Omit<TopicOptions, "name">): Promise<void>;
  /** Writes the records with acks=all, and resolves with their positions in the same order. */
  produce(topic: string, records: RecordInput | readonly RecordInput[]): Promise<RecordPosition[]>;
  /** Reads all committed records of a topic without a group, ordered by partition and offset. */
  consume(topic: string, options?: ConsumeOptions & { readonly encoding?: "utf8" }): Promise<ConsumedRecord[]>;
  consume(
    topic: string,
    options: ConsumeOptions & { readonly encoding: "bytes" },
  ): Promise<ConsumedRecord<Uint8Array>[]>;
  /** Ends all faults, starts all nodes, removes transactions, groups, topics and schemas, and creates the `topics` option. */
  reset(): Promise<void>;
  /** Resolves when the nodes that are not down, paused or isolated lead all partitions and make up their ISRs. */
  waitUntilHealthy(options?: { readonly timeoutMs?: number }): Promise<void>;
  /** The node that leads a partition, by default partition 0. Waits for a failover that is due. */
  leaderOf(topic: string, partition?: number): Promise<number>;
  /** The last 2,000 log lines of one node or of each, as text. Also works after `close`. */
  logs(node?: number): string;

  /** Kills a node like kill -9; it stays down. With `inProcess`, stops it without a controlled shutdown. */
  kill(node: number): Promise<void>;
  /** Stops a node with a controlled shutdown, which moves its leaders first; it stays down. */
  stop(node: number): Promise<void>;
  /** Starts a killed or stopped node. Resolves when its broker serves requests. */
  start(node: number): Promise<void>;
  /** Freezes a node: its connections stay open, but it responds to nobody. */
  pause(node: number): Promise<void>;
  resume(node: number): Promise<void>;
  /** Cuts a node off from the other nodes. Clients still reach it. */
  isolate(node: number): Promise<void>;
  /** Ends every isolation. */
  heal(): Promise<void>;
  /** Makes clients' requests fail, slow down or lose their connection. Resolves when every node does so. */
  inject(options: InjectOptions): Promise<Injection>;

  /** Stops all nodes, and removes a temporary directory. */
  close(): Promise<void>;
  /** Closes the cluster at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Starts a cluster on free ports of this machine. Resolves when it is ready: every broker registered, a controller
 * elected, `topics` created. If it cannot start, rejects with the cause and leaves nothing running.
 */
export declare function startCluster(options?: LocalClusterOptions): Promise<LocalCluster>;
