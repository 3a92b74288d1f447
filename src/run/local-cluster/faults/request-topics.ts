/** Where requests name their topics, and where responses report on them. */

export type Struct = Readonly<Record<string, unknown>>;
export type TopicNameOf = (topicId: string) => string | undefined;

interface TopicFields {
  /** The request's lists of topics; different versions may use different ones. */
  readonly request: readonly string[];
  /** The response's list of topics. Without it, one topic cannot fail alone. */
  readonly response?: string;
}

/** By API name. */
export const TOPIC_FIELDS: ReadonlyMap<string, TopicFields> = new Map([
  ["Produce", { request: ["topicData"], response: "responses" }],
  ["Fetch", { request: ["topics"], response: "responses" }],
  ["ListOffsets", { request: ["topics"], response: "topics" }],
  ["Metadata", { request: ["topics"] }],
  ["OffsetCommit", { request: ["topics"], response: "topics" }],
  ["OffsetFetch", { request: ["topics"] }],
  ["OffsetDelete", { request: ["topics"] }],
  ["OffsetForLeaderEpoch", { request: ["topics"], response: "topics" }],
  ["CreateTopics", { request: ["topics"], response: "topics" }],
  ["DeleteTopics", { request: ["topics", "topicNames"], response: "responses" }],
  ["CreatePartitions", { request: ["topics"], response: "results" }],
  ["DeleteRecords", { request: ["topics"], response: "topics" }],
  ["AddPartitionsToTxn", { request: ["v3AndBelowTopics"] }],
  ["TxnOffsetCommit", { request: ["topics"], response: "topics" }],
  ["DescribeProducers", { request: ["topics"], response: "topics" }],
]);

export function listOf(struct: Struct, field: string): readonly Struct[] {
  return (struct[field] ?? []) as readonly Struct[];
}

export function topicOf(item: Struct | string, nameOf: TopicNameOf): string | undefined {
  if (typeof item === "string") return item;
  const { name, topic, topicId } = item as { name?: string | null; topic?: string; topicId?: string };
  return name || topic || nameOf(topicId ?? "");
}

/** A request for all topics names each of them. */
export function namesTopic(apiName: string, request: Struct, topic: string, nameOf: TopicNameOf): boolean {
  // From version 8, OffsetFetch lists its topics by group.
  const groups = apiName === "OffsetFetch" ? listOf(request, "groups") : [];
  return (groups.length > 0 ? groups : [request]).some((holder) =>
    (TOPIC_FIELDS.get(apiName)?.request ?? []).some(
      (field) => holder[field] === null || listOf(holder, field).some((item) => topicOf(item, nameOf) === topic),
    ),
  );
}

/** The request with only the topics that `keeps` accepts. */
export function withTopics(request: Struct, fields: TopicFields, keeps: (item: Struct) => boolean): Struct {
  return { ...request, ...Object.fromEntries(fields.request.map((at) => [at, listOf(request, at).filter(keeps)])) };
}
