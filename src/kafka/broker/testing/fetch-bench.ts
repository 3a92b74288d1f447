import { ZERO_UUID } from "../../../codec/model.ts";
import type { Decoded, Input } from "../../../codec/schema.ts";
import { Pace } from "../../../host/scheduler/pace.ts";
import { StatePool } from "../../../host/state-limits.ts";
import type { TopicConfig } from "../../config/topic-config.ts";
import { offsetsIn } from "../../log/testing.ts";
import { RecordWork } from "../../log/work/record-work.ts";
import { allowAll, ANONYMOUS } from "../../network/authorizer.ts";
import type { ConnectionLife, RequestContext, Route } from "../../network/request.ts";
import { byPattern, type Acl } from "../../protocol/acls.ts";
import type { Api } from "../../protocol/api.ts";
import { ErrorCode, errorName } from "../../protocol/error-codes.ts";
import type { fetchRequest } from "../../protocol/messages/fetch.ts";
import type { updateMetadataRequest } from "../../protocol/messages/update-metadata.ts";
import type { Leadership, Partition } from "../../replication/partition.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import { PartitionBench } from "../../replication/testing/partition-bench.ts";
import { AclAuthorizer } from "../../security/acl/acl-authorizer.ts";
import { ConsumerSessions } from "../fetch/consumer-sessions.ts";
import type { FetchResponse } from "../fetch/fetch-response.ts";
import { fetchRoute } from "../handlers/fetch.ts";
import { MetadataCache } from "../metadata/metadata-cache.ts";
import { LISTENER } from "./served.ts";

/** Fetch offsets by `topic-partition`. From version 13 on, `topic` is a topic id. */
export type Offsets = Readonly<Record<string, number>>;

export interface TestFetch extends Partial<Omit<Input<typeof fetchRequest>, "topics" | "forgottenTopicsData">> {
  readonly forgotten?: readonly string[];
  readonly context?: Partial<RequestContext>;
}

export interface TestFetched {
  readonly error: number;
  readonly id: number;
  /** In response order: the name, then the error, the preferred replica, or the offsets and the high watermark. */
  readonly partitions: readonly string[];
}

/** A test fixture: the fetch route of broker 1, for consumers. Broker N is in rack `rN`. */
export class FetchBench extends PartitionBench {
  readonly metadata = new MetadataCache();
  readonly sessions: ConsumerSessions;
  readonly topicIds = {
    names: new Map<string, string>(),
    version: 0,
    nameOf: (id: string): string | undefined => this.topicIds.names.get(id),
    learn: (): Promise<void> => Promise.resolve(),
  };
  readonly pool: StatePool;
  readonly #config = { version: 0, compressionType: "producer" as TopicConfig["compressionType"] };
  readonly #route: Route;

  constructor({ slots = 10, tailBytesMax = 1e6 } = {}) {
    super({ tailBytesMax });
    const { host } = this.node;
    const { random, clock, timers, buffers } = host;
    const find = (topic: string, index: number): Partition | ErrorCode =>
      this.partitions.get(`${topic}-${index}`) ?? ErrorCode.NOT_LEADER_OR_FOLLOWER;
    const pool = (this.pool = new StatePool(host));
    const localPartitions = (): number => this.partitions.size;
    this.sessions = new ConsumerSessions({ slots, random, timers, traffic: this.traffic, pool, localPartitions });
    this.#route = fetchRoute({
      metadata: this.metadata,
      replicas: { find, isRackAware: true } as unknown as ReplicaManager,
      sessions: this.sessions,
      topicIds: this.topicIds,
      clock,
      buffers,
      work: new RecordWork(host),
      configOf: () => ({
        compressionType: this.#config.compressionType,
        messageDownconversionEnable: true,
        messageFormatVersion: "2.7-IV2",
      }),
      configVersion: () => this.#config.version,
      fetchBytesMax: 1e6,
    });
  }

  /** Of all topics. */
  setCompressionType(type: TopicConfig["compressionType"]): void {
    this.#config.compressionType = type;
    this.#config.version++;
  }

  /** Like `led`, and adds the partition to the metadata. */
  add(name: string, leadership: Partial<Leadership> = {}): Partition {
    const { topic, partition: partitionIndex } = split(name);
    const { replicas = [1] } = leadership;
    this.metadata.update({
      liveBrokers: [1, 2, 3].map((id) => ({ id, rack: `r${id}`, endpoints: [{ listener: LISTENER }] })),
      topicStates: [{ topicName: topic, partitionStates: [{ partitionIndex, leader: 1, replicas }] }],
    } as unknown as Decoded<typeof updateMetadataRequest>);
    return this.led({ ...leadership, replicas }, topic, partitionIndex);
  }

  /** Starts a fetch: by default in version 12, without a session and without waiting. */
  async start(offsets: Offsets, { forgotten = [], context, ...fields }: TestFetch = {}): Promise<TestFetched> {
    const byId = (context?.apiVersion ?? 0) >= 13;
    const topicOf = (name: string): object =>
      byId ? { topic: "", topicId: split(name).topic } : { topic: split(name).topic, topicId: ZERO_UUID };
    const limits = { currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1, partitionMaxBytes: 1e6 };
    const request = {
      replicaId: -1,
      replicaState: { replicaId: -1 },
      maxWaitMs: 0,
      minBytes: 1,
      maxBytes: 1e6,
      isolationLevel: 0,
      sessionId: 0,
      sessionEpoch: -1,
      rackId: "",
      topics: Object.entries(offsets).map(([name, fetchOffset]) => ({
        ...topicOf(name),
        partitions: [{ partition: split(name).partition, fetchOffset, ...limits }],
      })),
      forgottenTopicsData: forgotten.map((name) => ({ ...topicOf(name), partitions: [split(name).partition] })),
      ...fields,
    };
    const response = await this.handle(request, context);
    const partitions = response.responses.flatMap(({ topic, topicId, partitions: results }) =>
      results.map((result) => `${byId ? topicId : topic}-${result.partitionIndex} ${summarize(result)}`),
    );
    return { error: response.errorCode ?? ErrorCode.NONE, id: response.sessionId ?? 0, partitions };
  }

  async handle(request: Decoded<Api["request"]>, context?: Partial<RequestContext>): Promise<FetchResponse> {
    return (await this.#route.handle(request, {
      listenerName: LISTENER,
      clientHost: "10.0.0.1",
      principal: ANONYMOUS,
      authorizer: allowAll,
      clientId: "consumer",
      apiVersion: 12,
      connectionId: "",
      connectionNumber: 0,
      pace: new Pace(),
      ...context,
    })) as FetchResponse;
  }

  fetch(offsets: Offsets, request?: TestFetch): Promise<TestFetched> {
    return this.settle(this.start(offsets, request));
  }

  /** Creates a session and fetches in it once, so that it watches its partitions. All its requests have `fields`. */
  async session(offsets: Offsets, fields: TestFetch = {}): Promise<TestSession> {
    const { id } = await this.fetch(offsets, { ...fields, sessionEpoch: 0 });
    const session = new TestSession(this, id, fields);
    await session.fetch();
    return session;
  }
}

export class TestSession {
  readonly id: number;
  readonly #bench: FetchBench;
  readonly #fields: TestFetch;
  #epoch = 1;

  constructor(bench: FetchBench, id: number, fields: TestFetch = {}) {
    this.#bench = bench;
    this.id = id;
    this.#fields = fields;
  }

  start(offsets: Offsets = {}, request: TestFetch = {}): Promise<TestFetched> {
    return this.#bench.start(offsets, { ...this.#fields, sessionId: this.id, sessionEpoch: this.#epoch++, ...request });
  }

  /** Returns the partitions of the response, or its top-level error. */
  async fetch(offsets?: Offsets, request?: TestFetch): Promise<readonly string[] | string> {
    const { error, partitions } = await this.#bench.settle(this.start(offsets, request));
    return error === ErrorCode.NONE ? partitions : errorName(error);
  }
}

/** An authorizer, and a function that makes these topics the only ones that the anonymous user may read. */
export function acls(): { authorizer: AclAuthorizer; grant: (...topics: string[]) => void } {
  const authorizer = new AclAuthorizer({ superUsers: [], allowsWithoutAcls: false, denials: { add: () => undefined } });
  const grant = (...topics: string[]): void => {
    const granted = topics.map((name): Acl => ({
      resourceType: "Topic",
      name,
      patternType: "Literal",
      principal: "User:ANONYMOUS",
      host: "*",
      operation: "Read",
      permission: "Allow",
    }));
    authorizer.update({ isComplete: true, stored: byPattern(granted).map((one) => ({ ...one, version: 0 })) });
  };
  return { authorizer, grant };
}

export class TestConnection implements ConnectionLife {
  isClosed = false;
  readonly #watchers = new Set<() => void>();

  watchClose(onClose: () => void): () => void {
    this.#watchers.add(onClose);
    return () => this.#watchers.delete(onClose);
  }

  markAsFollower(): void {
    throw new Error("the bench serves only consumers");
  }

  close(): void {
    this.isClosed = true;
    for (const onClose of this.#watchers) onClose();
  }
}

function split(name: string): { topic: string; partition: number } {
  const at = name.lastIndexOf("-");
  return { topic: name.slice(0, at), partition: Number(name.slice(at + 1)) };
}

function summarize(result: FetchResponse["responses"][number]["partitions"][number]): string {
  if (result.errorCode !== ErrorCode.NONE) return errorName(result.errorCode);
  if (result.preferredReadReplica !== undefined) return `prefers ${result.preferredReadReplica}`;
  const offsets = offsetsIn(Buffer.concat(result.records ?? [])).map(([first]) => first);
  return `[${offsets.join(" ")}] hw ${result.highWatermark}`;
}
