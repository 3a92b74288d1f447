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
  /** The path of a file for `odradek apply`. Its topics count as `topics`. Its users and ACLs need `secure`. */
  readonly apply?: string;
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
  readonly api: ApiName | (string & {});
  /** Fails the request with this error instead of executing it: a name such as "NOT_ENOUGH_REPLICAS", or its code. */
  readonly error?: ErrorName | (string & {}) | number;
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

/** The names that editors offer for `inject`. Any string compiles, and `inject` rejects one that it does not know. */
// oxfmt-ignore
export type ApiName =
  | "AddOffsetsToTxn" | "AddPartitionsToTxn" | "AlterClientQuotas" | "AlterConfigs" | "AlterIsr"
  | "AlterPartitionReassignments" | "AlterReplicaLogDirs" | "AlterShareGroupOffsets" | "AlterUserScramCredentials"
  | "ApiVersions" | "ConsumerGroupDescribe" | "ConsumerGroupHeartbeat" | "ControlledShutdown" | "CreateAcls"
  | "CreatePartitions" | "CreateTopics" | "DeleteAcls" | "DeleteGroups" | "DeleteRecords" | "DeleteShareGroupOffsets"
  | "DeleteTopics" | "DescribeAcls" | "DescribeClientQuotas" | "DescribeCluster" | "DescribeConfigs" | "DescribeGroups"
  | "DescribeLogDirs" | "DescribeProducers" | "DescribeShareGroupOffsets" | "DescribeTopicPartitions"
  | "DescribeTransactions" | "DescribeUserScramCredentials" | "ElectLeaders" | "EndTxn" | "Fetch" | "FindCoordinator"
  | "Heartbeat" | "IncrementalAlterConfigs" | "InitProducerId" | "JoinGroup" | "LeaderAndIsr" | "LeaveGroup"
  | "ListConfigResources" | "ListGroups" | "ListOffsets" | "ListPartitionReassignments" | "ListTransactions"
  | "Metadata" | "OffsetCommit" | "OffsetDelete" | "OffsetFetch" | "OffsetForLeaderEpoch" | "Produce"
  | "ReadShareGroupState" | "SaslAuthenticate" | "SaslHandshake" | "ShareAcknowledge" | "ShareFetch"
  | "ShareGroupDescribe" | "ShareGroupHeartbeat" | "StopReplica" | "StreamsGroupHeartbeat" | "SyncGroup"
  | "TxnOffsetCommit" | "UpdateMetadata" | "WriteShareGroupState" | "WriteTxnMarkers";

// oxfmt-ignore
export type ErrorName =
  | "BROKER_ID_NOT_REGISTERED" | "BROKER_NOT_AVAILABLE" | "CLUSTER_AUTHORIZATION_FAILED" | "CONCURRENT_TRANSACTIONS"
  | "COORDINATOR_LOAD_IN_PROGRESS" | "COORDINATOR_NOT_AVAILABLE" | "CORRUPT_MESSAGE"
  | "DELEGATION_TOKEN_AUTHORIZATION_FAILED" | "DELEGATION_TOKEN_AUTH_DISABLED" | "DELEGATION_TOKEN_EXPIRED"
  | "DELEGATION_TOKEN_NOT_FOUND" | "DELEGATION_TOKEN_OWNER_MISMATCH" | "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED"
  | "DUPLICATE_BROKER_REGISTRATION" | "DUPLICATE_RESOURCE" | "DUPLICATE_SEQUENCE_NUMBER" | "ELECTION_NOT_NEEDED"
  | "ELIGIBLE_LEADERS_NOT_AVAILABLE" | "FEATURE_UPDATE_FAILED" | "FENCED_INSTANCE_ID" | "FENCED_LEADER_EPOCH"
  | "FENCED_MEMBER_EPOCH" | "FENCED_STATE_EPOCH" | "FETCH_SESSION_ID_NOT_FOUND" | "FETCH_SESSION_TOPIC_ID_ERROR"
  | "GROUP_AUTHORIZATION_FAILED" | "GROUP_ID_NOT_FOUND" | "GROUP_MAX_SIZE_REACHED" | "GROUP_SUBSCRIBED_TO_TOPIC"
  | "ILLEGAL_GENERATION" | "ILLEGAL_SASL_STATE" | "INCONSISTENT_CLUSTER_ID" | "INCONSISTENT_GROUP_PROTOCOL"
  | "INCONSISTENT_TOPIC_ID" | "INCONSISTENT_VOTER_SET" | "INELIGIBLE_REPLICA" | "INVALID_COMMIT_OFFSET_SIZE"
  | "INVALID_CONFIG" | "INVALID_FETCH_SESSION_EPOCH" | "INVALID_FETCH_SIZE" | "INVALID_GROUP_ID" | "INVALID_PARTITIONS"
  | "INVALID_PRINCIPAL_TYPE" | "INVALID_PRODUCER_EPOCH" | "INVALID_PRODUCER_ID_MAPPING" | "INVALID_RECORD"
  | "INVALID_RECORD_STATE" | "INVALID_REGISTRATION" | "INVALID_REGULAR_EXPRESSION" | "INVALID_REPLICATION_FACTOR"
  | "INVALID_REPLICA_ASSIGNMENT" | "INVALID_REQUEST" | "INVALID_REQUIRED_ACKS" | "INVALID_SESSION_TIMEOUT"
  | "INVALID_SHARE_SESSION_EPOCH" | "INVALID_TIMESTAMP" | "INVALID_TOPIC_EXCEPTION" | "INVALID_TRANSACTION_TIMEOUT"
  | "INVALID_TXN_STATE" | "INVALID_UPDATE_VERSION" | "KAFKA_STORAGE_ERROR" | "LEADER_NOT_AVAILABLE"
  | "LISTENER_NOT_FOUND" | "LOG_DIR_NOT_FOUND" | "MEMBER_ID_REQUIRED" | "MESSAGE_TOO_LARGE" | "MISMATCHED_ENDPOINT_TYPE"
  | "NETWORK_EXCEPTION" | "NEW_LEADER_ELECTED" | "NON_EMPTY_GROUP" | "NOT_CONTROLLER" | "NOT_COORDINATOR"
  | "NOT_ENOUGH_REPLICAS" | "NOT_ENOUGH_REPLICAS_AFTER_APPEND" | "NOT_LEADER_FOR_PARTITION" | "NOT_LEADER_OR_FOLLOWER"
  | "NO_REASSIGNMENT_IN_PROGRESS" | "OFFSET_METADATA_TOO_LARGE" | "OFFSET_MOVED_TO_TIERED_STORAGE"
  | "OFFSET_NOT_AVAILABLE" | "OFFSET_OUT_OF_RANGE" | "OPERATION_NOT_ATTEMPTED" | "OUT_OF_ORDER_SEQUENCE_NUMBER"
  | "POLICY_VIOLATION" | "PREFERRED_LEADER_NOT_AVAILABLE" | "PRINCIPAL_DESERIALIZATION_FAILURE" | "PRODUCER_FENCED"
  | "REASSIGNMENT_IN_PROGRESS" | "REBALANCE_IN_PROGRESS" | "REBOOTSTRAP_REQUIRED" | "RECORD_LIST_TOO_LARGE"
  | "REPLICA_NOT_AVAILABLE" | "REQUEST_TIMED_OUT" | "RESOURCE_NOT_FOUND" | "SASL_AUTHENTICATION_FAILED"
  | "SECURITY_DISABLED" | "SHARE_SESSION_LIMIT_REACHED" | "SHARE_SESSION_NOT_FOUND" | "SNAPSHOT_NOT_FOUND"
  | "STALE_BROKER_EPOCH" | "STALE_CONTROLLER_EPOCH" | "STALE_MEMBER_EPOCH" | "TELEMETRY_TOO_LARGE"
  | "THROTTLING_QUOTA_EXCEEDED" | "TOPIC_ALREADY_EXISTS" | "TOPIC_AUTHORIZATION_FAILED" | "TOPIC_DELETION_DISABLED"
  | "TRANSACTIONAL_ID_AUTHORIZATION_FAILED" | "TRANSACTIONAL_ID_NOT_FOUND" | "TRANSACTION_ABORTABLE"
  | "TRANSACTION_COORDINATOR_FENCED" | "UNACCEPTABLE_CREDENTIAL" | "UNKNOWN_CONTROLLER_ID" | "UNKNOWN_LEADER_EPOCH"
  | "UNKNOWN_MEMBER_ID" | "UNKNOWN_PRODUCER_ID" | "UNKNOWN_SERVER_ERROR" | "UNKNOWN_SUBSCRIPTION_ID"
  | "UNKNOWN_TOPIC_ID" | "UNKNOWN_TOPIC_OR_PARTITION" | "UNRELEASED_INSTANCE_ID" | "UNSTABLE_OFFSET_COMMIT"
  | "UNSUPPORTED_ASSIGNOR" | "UNSUPPORTED_COMPRESSION_TYPE" | "UNSUPPORTED_ENDPOINT_TYPE"
  | "UNSUPPORTED_FOR_MESSAGE_FORMAT" | "UNSUPPORTED_SASL_MECHANISM" | "UNSUPPORTED_VERSION";
