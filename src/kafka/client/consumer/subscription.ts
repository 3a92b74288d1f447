import { ErrorCode } from "../../protocol/error-codes.ts";
import { brokerError, type ClusterMetadata } from "../kafka-client.ts";
import type { PartitionState } from "./assigned-partitions.ts";
import type { ConsumerSource, TopicSelection } from "./consumer-options.ts";
import { RETRY_MS } from "./consumer-tasks.ts";
import type { ConsumerContext } from "./context.ts";
import type { GroupSession } from "./group-session.ts";

const MISSING_TOPIC_RETRY_MS = 1000;

type Topics = ClusterMetadata["topics"];
type PartitionsSource = Extract<ConsumerSource, { kind: "partitions" }>;

/** Keeps a consumer's metadata fresh, and turns its source into assigned partitions or into its group's topics. */
export class Subscription {
  readonly #context: ConsumerContext;
  readonly #group: GroupSession | undefined;
  /** When the next metadata refresh is due; undefined before the first one. */
  #refreshAtMs: number | undefined;

  constructor(context: ConsumerContext, group: GroupSession | undefined) {
    this.#context = context;
    this.#group = group;
  }

  refreshIfDue(nowMs: number): void {
    if (nowMs >= (this.#refreshAtMs ?? nowMs)) this.#context.tasks.run("metadata", () => this.#refresh());
  }

  /** Schedules a metadata refresh after a backoff. */
  markLeadersStale(states: readonly PartitionState[]): void {
    const { tasks } = this.#context;
    for (const state of states) state.leaderStale = true;
    tasks.schedule("stale leaders", RETRY_MS, () => {
      if (this.#refreshAtMs !== undefined) this.#refreshAtMs = -Infinity;
      tasks.sleeper.wake();
    });
  }

  async #refresh(): Promise<void> {
    const { client, options, partitions } = this.#context;
    const { source, createTopics: create = false, metadataMaxAgeMs } = options;
    const nowMs = client.host.clock.monotonicMs();
    const isFirst = this.#refreshAtMs === undefined;
    if (!isFirst) client.forgetResponder();
    // Only clear flags set before this request: a later one may mean that this response is stale too.
    const leaderStale = [...partitions.values()].filter((state) => state.leaderStale);
    const names = topicNamesOf(source);
    const metadata = await (names === undefined ? client.metadata(null) : client.metadata(names, { create }));
    const topics = source.kind === "partitions" ? metadata.topics : selectTopics(metadata.topics, source);
    throwIfUnreadable(topics);

    if (source.kind === "partitions") this.#assignListed(source, isFirst);
    else if (this.#group === undefined) this.#assignAll(topics, isFirst);
    else this.#group.subscribe(topics.map(({ name }) => name ?? "").toSorted());
    for (const state of leaderStale) state.leaderStale = false;

    const missing = topics.find(({ errorCode }) => errorCode !== ErrorCode.NONE);
    if (source.kind === "partitions" || missing === undefined) {
      this.#refreshAtMs = nowMs + metadataMaxAgeMs;
      return;
    }
    // Retry soon, and keep consuming the topics that exist.
    options.onRetriableError?.(brokerError(`cannot read topic ${missing.name ?? ""}`, missing.errorCode));
    this.#refreshAtMs = nowMs + Math.min(metadataMaxAgeMs, MISSING_TOPIC_RETRY_MS);
  }

  #assignListed(source: PartitionsSource, isFirst: boolean): void {
    const { client, options, partitions } = this.#context;
    if (isFirst) for (const wanted of source.partitions) partitions.assign(wanted, wanted.offset ?? options.reset);
    const missing = source.partitions.find((wanted) => client.partition(wanted) === undefined);
    if (missing !== undefined)
      options.onRetriableError?.(
        brokerError(`cannot read ${missing.topic}-${missing.partition}`, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
      );
  }

  /** Partitions that appear later are read from the beginning, since all their records are new. */
  #assignAll(topics: Topics, isFirst: boolean): void {
    const { client, options, partitions } = this.#context;
    const existing = topics.filter(({ errorCode }) => errorCode === ErrorCode.NONE).map(({ name }) => name ?? "");
    for (const topic of existing) {
      for (const partition of client.partitionsOf(topic)) {
        const at = { topic, partition };
        if (partitions.get(at) === undefined) partitions.assign(at, isFirst ? options.reset : "earliest");
      }
    }
  }
}

/** Undefined for a pattern, which needs the metadata of all topics. */
function topicNamesOf(source: ConsumerSource): readonly string[] | undefined {
  if (source.kind === "partitions") return [...new Set(source.partitions.map(({ topic }) => topic))];
  return source.topics instanceof RegExp ? undefined : source.topics;
}

function selectTopics(all: Topics, { topics: wanted, internal = false }: TopicSelection): Topics {
  if (!(wanted instanceof RegExp)) return all;
  const whole = new RegExp(`^(?:${wanted.source})$`, wanted.flags);
  return all.filter(({ name, isInternal }) => name !== null && (internal || !isInternal) && whole.test(name));
}

/** A missing topic may still be created, but waiting does not help with these. */
function throwIfUnreadable(topics: Topics): void {
  const refused = topics.find(
    ({ errorCode: code }) =>
      code === ErrorCode.TOPIC_AUTHORIZATION_FAILED || code === ErrorCode.INVALID_TOPIC_EXCEPTION,
  );
  if (refused !== undefined) throw brokerError(`cannot read topic ${refused.name ?? ""}`, refused.errorCode);
}
