import { placeOf } from "../../../src/codec/encoding.ts";
import { defaultOf, ZERO_UUID, type Field, type Fields, type Type } from "../../../src/codec/model.ts";
import { LIST_MAX, Reader, SHORT_LIST_MAX, STRING_BYTES_MAX } from "../../../src/codec/reader.ts";
import type { Api } from "../../../src/kafka/protocol/api.ts";
import { apis } from "../../../src/kafka/protocol/apis.ts";
import { encodeFrame } from "../../../src/kafka/protocol/frame.ts";
import { requestHeader, requestHeaderVersion } from "../../../src/kafka/protocol/header.ts";
import { requestLimitsOf } from "../../../src/kafka/protocol/request-limits.ts";
import { buildBatch } from "../../../src/kafka/records/build.ts";
import { must } from "../../../src/lib/assert.ts";

/** Generates the most expensive requests of every API from its declaration, for a test and a benchmark. */

type Values = Readonly<Record<string, unknown>>;

/**
 * One version of an API. `values` gives fields, by name at any depth, what they need to get past the handler's checks:
 * the topic t, the group g and the transactional id x exist.
 */
export interface WorstRow {
  readonly api: Api;
  readonly version: number;
  readonly values: Values;
  /** Why repeated items each get a result, if they do. */
  readonly answersRepeats?: string;
  /** For a request that waits for ZooKeeper once for each item, which takes minutes at the limit. */
  readonly itemsMax?: number;
}

function row(api: Api, version: number, values: Values = {}, more: Partial<WorstRow> = {}): WorstRow {
  return { api, version, values, ...more };
}

const records = [buildBatch([{ key: null, value: Buffer.from("v"), timestamp: 1 }])];
const fetching = { maxBytes: 1_000_000, partitionMaxBytes: 1000 };
const joining = { sessionTimeoutMs: 6000, rebalanceTimeoutMs: 1, protocolType: "consumer", groupId: "joined" };
const acl = {
  resourceType: 2,
  resourcePatternType: 3,
  principal: "User:p",
  host: "*",
  operation: 3,
  permissionType: 3,
};
const anyAcl = { resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1 };
const altering = { resourceType: 2, validateOnly: true, name: "retention.ms", value: "1" };
const byPosition = { answersRepeats: "results follow the request by position" };
const fromBroker = { answersRepeats: "each entry is a separate order or question of a broker" };
const slow = { itemsMax: 2500 };
/** The broker decodes these, and refuses their epoch: applying them would end its part in the cluster. */
const stale = { brokerEpoch: 0 };

export const WORST_ROWS: readonly WorstRow[] = [
  row(apis.produce, 9, { acks: 1, timeoutMs: 1000, records }),
  row(apis.fetch, 3, fetching),
  row(apis.fetch, 12, { ...fetching, sessionEpoch: 0 }),
  row(apis.fetch, 12, { ...fetching, sessionEpoch: 0, replicaId: 2 }),
  row(apis.fetch, 18, fetching),
  row(apis.listOffsets, 7, { replicaId: -1, timestamp: 1 }),
  row(apis.metadata, 9, { allowAutoTopicCreation: false, includeTopicAuthorizedOperations: true }),
  row(apis.metadata, 12, { allowAutoTopicCreation: false }),
  row(apis.leaderAndIsr, 4, stale, fromBroker),
  row(apis.stopReplica, 3, stale, fromBroker),
  row(apis.updateMetadata, 6, stale),
  row(apis.controlledShutdown, 3, { brokerId: 99 }),
  row(apis.offsetCommit, 0),
  row(apis.offsetCommit, 8),
  row(apis.offsetFetch, 0),
  row(apis.offsetFetch, 8),
  row(apis.findCoordinator, 4),
  row(apis.joinGroup, 3, { ...joining, protocols: [{ name: "p", metadata: Buffer.alloc(0) }] }),
  row(apis.joinGroup, 9, { ...joining, protocols: [{ name: "p", metadata: Buffer.alloc(0) }] }),
  row(apis.heartbeat, 4),
  row(apis.leaveGroup, 5),
  row(apis.syncGroup, 4),
  row(apis.describeGroups, 5, { includeAuthorizedOperations: true, wantsActivity: true }),
  row(apis.listGroups, 5),
  row(apis.saslHandshake, 1),
  row(apis.apiVersions, 3),
  row(
    apis.createTopics,
    7,
    { name: "new", numPartitions: 1, replicationFactor: 1, validateOnly: true, assignments: [], configs: [] },
    slow,
  ),
  row(apis.createTopics, 7, {
    name: "new",
    numPartitions: 50_000,
    replicationFactor: 9,
    validateOnly: true,
    assignments: [],
    configs: [],
  }),
  row(apis.deleteTopics, 5, { topicNames: "gone" }),
  row(apis.deleteTopics, 6, { name: "gone", topicId: ZERO_UUID }),
  row(apis.deleteRecords, 2),
  row(apis.initProducerId, 4, { transactionalId: "other", transactionTimeoutMs: 1000 }),
  row(apis.offsetForLeaderEpoch, 4),
  row(apis.addPartitionsToTxn, 3),
  row(apis.addPartitionsToTxn, 5, { verifyOnly: true }, fromBroker),
  row(apis.addOffsetsToTxn, 3),
  row(apis.endTxn, 3),
  row(apis.writeTxnMarkers, 1, { name: "gone" }, fromBroker),
  row(apis.txnOffsetCommit, 3),
  row(apis.describeAcls, 3, anyAcl),
  row(apis.createAcls, 3, acl, { ...byPosition, ...slow }),
  row(apis.deleteAcls, 3, { ...anyAcl, principalFilter: "User:p" }, { ...byPosition, ...slow }),
  row(apis.describeConfigs, 4, {
    resourceType: 2,
    includeSynonyms: true,
    includeDocumentation: true,
    configurationKeys: null,
  }),
  row(apis.alterConfigs, 2, altering),
  row(apis.alterReplicaLogDirs, 2),
  row(apis.describeLogDirs, 4),
  row(apis.saslAuthenticate, 2),
  row(apis.createPartitions, 3, { count: 20_000, validateOnly: true, assignments: null }),
  row(apis.deleteGroups, 2, { groupsNames: "gone" }),
  row(apis.electLeaders, 2),
  row(apis.incrementalAlterConfigs, 1, altering),
  row(apis.alterPartitionReassignments, 1),
  row(apis.listPartitionReassignments, 0),
  row(apis.offsetDelete, 0),
  row(apis.describeClientQuotas, 1, { entityType: "user" }),
  row(apis.alterClientQuotas, 1, { entityType: "user", key: "producer_byte_rate", value: 1, validateOnly: true }),
  row(apis.describeUserScramCredentials, 0),
  row(apis.alterUserScramCredentials, 0, { mechanism: 1 }, slow),
  row(apis.alterIsr, 0),
  row(apis.describeCluster, 1),
  row(apis.describeProducers, 0),
  row(apis.describeTransactions, 0),
  row(apis.listTransactions, 2, { transactionalIdPattern: ".*" }),
  row(apis.consumerGroupHeartbeat, 1, { groupId: "modern", memberId: "m", rebalanceTimeoutMs: 1000 }),
  row(apis.consumerGroupDescribe, 1, { includeAuthorizedOperations: true }),
  row(apis.listConfigResources, 1),
  row(apis.describeTopicPartitions, 0),
  row(apis.shareGroupHeartbeat, 1, { groupId: "workers", memberId: "m" }),
  row(apis.shareGroupDescribe, 1, { includeAuthorizedOperations: true }),
  row(apis.alterShareGroupOffsets, 0, { groupId: "queue" }),
  row(apis.describeShareGroupOffsets, 1, { groupId: "queue" }),
  row(apis.shareFetch, 2, { groupId: "queue", memberId: "m", maxRecords: 1, acknowledgementBatches: [] }),
  row(apis.shareAcknowledge, 2, { groupId: "queue", memberId: "m", shareSessionEpoch: 1 }),
  row(apis.readShareGroupState, 0, { groupId: "queue" }, fromBroker),
  row(apis.writeShareGroupState, 1, { groupId: "queue" }, fromBroker),
  row(apis.deleteShareGroupOffsets, 0, { groupId: "queue" }),
  row(apis.streamsGroupHeartbeat, 1),
];

/**
 * most: as many distinct items as the limit allows. repeated: as many copies of one item. single: that item once.
 * longest: every string of the largest size, in as many items as the limit allows. The last two exceed a limit by one.
 */
export type Shape = "most" | "repeated" | "single" | "longest" | "too many" | "too long";

const EXISTING: readonly (readonly [RegExp, string])[] = [
  [/^(groupId|groups|coordinatorKeys)$/, "g"],
  [/transactionalId/i, "x"],
  [/^(name|topic|topicName|resourceName)$/, "t"],
];
const NUMBERED = /^(partition|partitionIndex|index|partitions|partitionIndexes|producerIdFilters)$/;

/** The paths of all lists that the row's version has. A request without lists has only the empty path. */
export function listsOf({ api, version }: WorstRow): string[][] {
  const under = (fields: Fields): string[][] =>
    Object.entries(fields).flatMap(([name, field]) => {
      if (field.type.kind !== "array" || placeOf(api.request, field, version) === "absent") return [];
      const inner = field.type.element.kind === "struct" ? under(field.type.element.fields) : [];
      return [[name], ...inner.map((path) => [name, ...path])];
    });
  const paths = under(api.request.fields);
  return paths.length === 0 ? [[]] : paths;
}

export interface WorstRequest {
  readonly chunks: readonly Buffer[];
  readonly bytes: number;
  /** The length of the list. */
  readonly count: number;
  /** Whether the list describes one item, instead of holding several. */
  readonly isShort: boolean;
}

export interface WorstOptions {
  readonly shape: Shape;
  /** The limit that applies to the sender. */
  readonly itemsMax: number;
  /** The id of the topic t. */
  readonly topicId: string;
}

export function itemsMaxOf({ api }: WorstRow, isBroker: boolean): number {
  const { itemsMax, brokerItemsMax = itemsMax } = requestLimitsOf(api);
  return isBroker ? brokerItemsMax : itemsMax;
}

/** Fills the list at `path`. Returns undefined if the request has no list or string to which the shape applies. */
export function worstRequest(one: WorstRow, path: readonly string[], options: WorstOptions): WorstRequest | undefined {
  const { api, version } = one;
  const { shape, itemsMax } = options;
  if (path.length === 0 && (shape === "repeated" || shape === "too many")) return undefined;
  if (shape === "too long" && !api.request.isFlexible(version)) return undefined;
  const draw = new Draw(one, options);
  const itemsOf = (count: number): number => {
    const reader = new Reader(api.request.encode(draw.struct(api.request.fields, path, count), version));
    // The limit decides what a long string counts as.
    reader.restartLimited(0, itemsMax);
    api.request.read(reader, version);
    return reader.bad ? Infinity : reader.items;
  };
  let count = shape === "too many" ? itemsMax + 1 : 1;
  if (path.length > 0 && (shape === "most" || shape === "repeated" || shape === "longest")) {
    const [first, second] = [itemsOf(1), itemsOf(2)];
    count = Math.min(1 + Math.floor((itemsMax - first) / (second - first)), draw.isShort ? SHORT_LIST_MAX : LIST_MAX);
    if (!(count >= 1)) return undefined;
  }
  const value = draw.struct(api.request.fields, path, count);
  if (shape === "too long" && !draw.hasString) return undefined;
  const clientId = shape === "longest" ? "c".repeat(STRING_BYTES_MAX) : "worst";
  // A list's length is refused before its elements are read, so padding can stand for them.
  const chunks = frameOf(api, version, value, clientId, Buffer.alloc(shape === "too many" ? count : 0));
  return { chunks, count, isShort: draw.isShort, bytes: chunks.reduce((sum, chunk) => sum + chunk.length, 0) };
}

export function frameOf(
  api: Api,
  version: number,
  value: Values,
  clientId = "worst",
  padding = Buffer.alloc(0),
): readonly Buffer[] {
  const header = { requestApiKey: api.key, requestApiVersion: version, correlationId: 1, clientId };
  const chunks = encodeFrame(
    { schema: requestHeader, version: requestHeaderVersion(api, version), value: header },
    { schema: api.request, version, value },
  );
  const first = must(chunks[0], "the frame's length");
  first.writeInt32BE(first.readInt32BE() + padding.length);
  return padding.length === 0 ? chunks : [...chunks, padding];
}

class Draw {
  /** Whether the list that was filled is a short one. */
  isShort = false;
  hasString = false;
  readonly #row: WorstRow;
  readonly #options: WorstOptions;

  constructor(one: WorstRow, options: WorstOptions) {
    this.#row = one;
    this.#options = options;
  }

  /** `path` is undefined off the way to the list that is filled. */
  struct(fields: Fields, path: readonly string[] | undefined, count: number, isRoot = true): Values {
    const { api, version, values } = this.#row;
    const valueOf = (name: string, field: Field): unknown => {
      const { type } = field;
      if (placeOf(api.request, field, version) === "absent") return defaultOf(field);
      if (type.kind !== "array") return this.#value(name, type, field);
      if (name !== path?.[0]) {
        if (typeof values[name] === "object") return values[name];
        return isRoot ? [] : [this.#value(name, type.element)];
      }
      const { element } = type;
      if (path.length > 1 && element.kind === "struct")
        return [this.struct(element.fields, path.slice(1), count, false)];
      this.isShort = field.isShort === true;
      if (this.#options.shape === "too many") return { length: count, [Symbol.iterator]: () => [].values() };
      const first = this.#value(name, element);
      const isRepeated = this.#options.shape === "repeated";
      const vary = variation(element);
      return Array.from({ length: count }, (_, index) => (isRepeated || index === 0 ? first : vary(first, index)));
    };
    return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, valueOf(name, field)]));
  }

  #value(name: string, type: Type, field?: Field): unknown {
    const { shape, topicId } = this.#options;
    const given = this.#row.values[name];
    if (type.kind === "struct") return this.struct(type.fields, undefined, 1, false);
    if (type.kind === "string") {
      this.hasString = true;
      if (shape === "longest" || shape === "too long")
        return "s".repeat(STRING_BYTES_MAX + Number(shape === "too long"));
      if (typeof given === "string") return given;
      return EXISTING.find(([names]) => names.test(name))?.[1] ?? (field === undefined ? "" : defaultOf(field));
    }
    if (field === undefined) return NUMBERED.test(name) ? 0 : 1;
    return given ?? (type.kind === "uuid" ? topicId : defaultOf(field));
  }
}

/** Returns a function that makes distinct items from the first: it changes their number, or else their names and id. */
function variation(type: Type): (first: unknown, index: number) => unknown {
  if (type.kind === "string")
    return (first, index) =>
      (first as string).length > 100
        ? `${(first as string).slice(8)}${String(index).padStart(8, "0")}`
        : `${first as string}${index}`;
  if (type.kind === "uuid")
    return (first, index) => (first === ZERO_UUID ? first : `${String(index).padStart(21, "B")}A`);
  if (type.kind !== "struct") return (_, index) => index;
  const entries = Object.entries(type.fields);
  const numbered = entries.filter(([key, field]) => NUMBERED.test(key) && field.type.kind !== "array");
  const named = entries.filter(
    ([key, field]) => /^(string|uuid)$/.test(field.type.kind) && !/^(entityType|host|value|principalFilter)$/.test(key),
  );
  const nested = entries.filter(([key]) => key === "entity");
  const changes = (numbered.length > 0 ? numbered : [...named, ...nested]).map(([key, field]) => {
    if (field.type.kind !== "array") return [key, variation(field.type)] as const;
    const vary = variation(field.type.element);
    return [key, (list: unknown, index: number) => [vary((list as unknown[])[0], index)]] as const;
  });
  return (first, index) => {
    const item: Record<string, unknown> = { ...(first as Values) };
    for (const [key, vary] of changes) if (item[key] !== null) item[key] = vary(item[key], index);
    return item;
  };
}
