import type { Decoded, Input } from "../../../codec/schema.ts";
import type { Clock } from "../../../host/clock.ts";
import type { StatePool } from "../../../host/state-limits.ts";
import { isAuthorized, onCluster, onTopic, onTransactionalId, principalText } from "../../network/authorizer.ts";
import type { Exchange } from "../../network/exchange.ts";
import type { LoginFailure, RefusalObserver, Sender } from "../../network/listener-services.ts";
import type { ConnectionLife, Reply, RequestContext } from "../../network/request.ts";
import type { Api } from "../../protocol/api.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { REFUSAL_STAGES } from "../../protocol/extensions.ts";
import type { describeClusterResponse } from "../../protocol/messages/describe-cluster.ts";
import { produce } from "../../protocol/messages/produce.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import { RefusalHistory, type RefusalEntry } from "./refusal-history.ts";
import { refusalsIn, refusedBatches, type RefusedItem, type Splitting } from "./refusals-in.ts";

type DescribedRefusal = NonNullable<Input<typeof describeClusterResponse>["refusals"]>[number];

/** Bounds the work for a request that names thousands of topics. */
const ITEMS_PER_REQUEST_MAX = 20;

/** Java splits a batch down to its batch.size, which helps only if it has misjudged the compression. */
const SPLITTING: ReadonlyMap<string, Splitting> = new Map([
  ["apache-kafka-java", "compressed"],
  ["odradek", "all"],
]);

/** The writes that this broker has refused or throttled lately, by client and topic, and the logins that failed. */
export class WriteRefusals implements RefusalObserver {
  readonly #clock: Clock;
  readonly #metadata: Pick<MetadataCache, "hasTopic">;
  readonly #history: RefusalHistory;
  /** Anybody can fail to log in, so those who know no user's name must not displace the others' entries. */
  readonly #logins: { readonly ofUsers: RefusalHistory; readonly ofStrangers: RefusalHistory };
  readonly #splitting = new WeakMap<ConnectionLife, Splitting>();

  constructor(clock: Clock, pool: StatePool, metadata: Pick<MetadataCache, "hasTopic">) {
    this.#clock = clock;
    this.#metadata = metadata;
    this.#history = new RefusalHistory(clock, pool);
    this.#logins = { ofUsers: new RefusalHistory(clock, pool), ofStrangers: new RefusalHistory(clock, pool) };
  }

  /** Takes the name that a client gives in ApiVersions. */
  noteSoftware({ connection }: RequestContext, name: string): void {
    const splitting = SPLITTING.get(name);
    if (connection !== undefined && splitting !== undefined) this.#splitting.set(connection, splitting);
  }

  failed({ route, body, context }: Exchange, reply: Reply<Api>): void {
    const splitting = (context.connection && this.#splitting.get(context.connection)) ?? "none";
    this.#addAll(context, refusalsIn(route.api, body, reply, context, splitting));
  }

  /** Takes the response that a write with acks=0 does not get. */
  unanswered(response: Input<typeof produce.response>, context: RequestContext): void {
    this.#addAll(context, refusedBatches(response));
  }

  throttled({ route, body, context, meter }: Exchange, delayMs: number): void {
    if (route.api.key !== produce.key) return;
    const detail = meter?.exceededQuota();
    const code = ErrorCode.THROTTLING_QUOTA_EXCEEDED;
    for (const { name: topic } of (body as Decoded<typeof produce.request>).topicData.slice(0, ITEMS_PER_REQUEST_MAX))
      this.#add(context, { stage: "write", code, topic, detail, delayMs });
  }

  oversized(sender: Sender, bytes: number, bytesMax: number): void {
    const detail = `A request of ${bytes} bytes is larger than socket.request.max.bytes, ${bytesMax}.`;
    this.#add(sender, { stage: "frame", code: ErrorCode.MESSAGE_TOO_LARGE, detail });
  }

  failedLogin({ clientHost, clientId, user, reason }: LoginFailure): void {
    this.#logins[user === undefined ? "ofStrangers" : "ofUsers"].add({
      principal: user === undefined ? "" : principalText({ type: "User", name: user }),
      clientHost,
      clientId,
      topic: "",
      transactionalId: "",
      stage: "login",
      code: ErrorCode.SASL_AUTHENTICATION_FAILED,
      detail: reason,
    });
  }

  /** Those that the caller may see. */
  async describe(context: RequestContext): Promise<DescribedRefusal[]> {
    const entries = await context.pace.filter(
      [this.#history, ...Object.values(this.#logins)].flatMap((history) => history.entries()),
      (entry) => !this.#isCured(entry) && isAuthorized(context, describeActionOf(entry)),
    );
    return context.pace.map(entries, (entry) => {
      const nowMs = this.#clock.monotonicMs();
      const lastMs = Math.min(entry.lastMs, nowMs);
      const mayKnowId = isAuthorized(context, onTransactionalId("Describe", entry.transactionalId));
      return {
        ...entry,
        transactionalId: mayKnowId ? entry.transactionalId : "",
        stage: REFUSAL_STAGES.indexOf(entry.stage),
        firstAgeMs: Math.floor(nowMs - entry.firstMs),
        lastAgeMs: Math.floor(nowMs - lastMs),
        runMs: Math.floor(lastMs - entry.runStartMs),
      };
    });
  }

  #addAll(sender: Sender, items: Iterable<RefusedItem>): void {
    let count = 0;
    for (const item of items) {
      if (!this.#isCured(item)) this.#add(sender, item);
      if (++count === ITEMS_PER_REQUEST_MAX) return;
    }
  }

  #add({ principal, clientHost, clientId }: Sender, item: RefusedItem): void {
    this.#history.add({
      principal: principalText(principal),
      clientHost,
      clientId: clientId ?? "",
      topic: item.topic ?? "",
      transactionalId: item.transactionalId ?? "",
      stage: item.stage,
      code: item.code,
      detail: item.detail ?? "",
      producerEpoch: item.producerEpoch,
      delayMs: item.delayMs,
    });
  }

  /** A topic that is just being created or enlarged is unknown to some brokers for a moment. */
  #isCured({ code, topic = "" }: RefusedItem): boolean {
    return code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && this.#metadata.hasTopic(topic);
  }
}

function describeActionOf({ topic, transactionalId }: RefusalEntry): ReturnType<typeof onTopic> {
  if (topic !== "") return onTopic("Describe", topic);
  return transactionalId === "" ? onCluster("Describe") : onTransactionalId("Describe", transactionalId);
}
