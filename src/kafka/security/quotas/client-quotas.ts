import type { Decoded } from "../../../codec/schema.ts";
import type { Clock } from "../../../host/clock.ts";
import { longMax } from "../../../lib/config/key.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import { isAuthorized, onCluster } from "../../network/authorizer.ts";
import type { RequestMeter } from "../../network/request-meter.ts";
import type { RequestMeters, RequestContext } from "../../network/request.ts";
import type { Api } from "../../protocol/api.ts";
import { apis } from "../../protocol/apis.ts";
import { COPY_ACKS } from "../../protocol/extensions.ts";
import { isControlClientId, isPeerClientId } from "../../protocol/peer-client-ids.ts";
import { CLIENT_QUOTA_KEYS, type ClientQuotaKey, type QuotaEntity, type QuotaValues } from "../../protocol/quotas.ts";
import { QuotaTable, type Account } from "./quota-table.ts";

export type QuotaConfig = Pick<
  BrokerConfig,
  | "quotaProducerDefault"
  | "quotaConsumerDefault"
  | "quotaWindowNum"
  | "quotaWindowSizeSeconds"
  | "controllerQuotaWindowNum"
  | "controllerQuotaWindowSizeSeconds"
>;

/** What each request is charged for reading and writing its socket, which cannot be measured per request. */
export const SOCKET_MS = 0.025;
/** request_percentage counts percent of a second. */
const PERCENT_PER_MS = 0.1;

/** From these versions on, mutations over the quota are refused; before, they only throttle (KIP-599). */
const STRICT_FROM: ReadonlyMap<number, number> = new Map([
  [apis.createTopics.key, 6],
  [apis.deleteTopics.key, 5],
  [apis.createPartitions.key, 3],
]);

const CLUSTER_ACTION = onCluster("ClusterAction");
const VERIFICATION_FROM = 4;

/** Kafka averages over at least all windows but the current one. */
export function burstSecondsOf(config: Pick<QuotaConfig, "quotaWindowNum" | "quotaWindowSizeSeconds">): number {
  return Math.max(1, config.quotaWindowNum - 1) * config.quotaWindowSizeSeconds;
}

/** This broker's quotas by user and client id. Source: ClientQuotaManager.scala and its subclasses, KafkaApis.scala. */
export class ClientQuotas implements RequestMeters {
  readonly tables: Readonly<Record<ClientQuotaKey, QuotaTable>>;
  readonly #clock: Clock;
  readonly #windowSeconds: number;
  #isEmpty = true;

  constructor(config: QuotaConfig, clock: Clock) {
    const burstSeconds = burstSecondsOf(config);
    const ifSet = (rate: number): number | undefined => (rate < longMax ? rate : undefined);
    this.tables = {
      producer_byte_rate: new QuotaTable(burstSeconds, ifSet(config.quotaProducerDefault)),
      consumer_byte_rate: new QuotaTable(burstSeconds, ifSet(config.quotaConsumerDefault)),
      request_percentage: new QuotaTable(burstSeconds),
      controller_mutation_rate: new QuotaTable(
        config.controllerQuotaWindowNum * config.controllerQuotaWindowSizeSeconds,
      ),
    };
    this.#clock = clock;
    this.#windowSeconds = config.quotaWindowSizeSeconds;
    this.set({ clientId: null }, {});
  }

  /** Replaces all quotas of the entity. */
  set(entity: QuotaEntity, values: QuotaValues): void {
    for (const key of CLIENT_QUOTA_KEYS) this.tables[key].set(entity, values[key]);
    this.#isEmpty = CLIENT_QUOTA_KEYS.every((key) => this.tables[key].isEmpty);
  }

  meterOf(api: Api, request: unknown, context: RequestContext): RequestMeter | undefined {
    if (this.#isEmpty) return undefined;
    if (isInterBroker(api, request, context) && isAuthorized(context, CLUSTER_ACTION)) return undefined;
    const accountOf = (key: ClientQuotaKey, applies: boolean): Account | undefined =>
      applies ? this.tables[key].accountOf(context.principal.name, context.clientId ?? "") : undefined;
    const isProduce = api.key === apis.produce.key;
    const isUnanswered = isProduce && (request as Decoded<typeof apis.produce.request>).acks === 0;
    const strictFrom = STRICT_FROM.get(api.key);
    const accounts: Accounts = {
      produce: accountOf("producer_byte_rate", isProduce),
      fetch: accountOf("consumer_byte_rate", api.key === apis.fetch.key || api.key === apis.shareFetch.key),
      time: accountOf("request_percentage", !isUnanswered),
      mutations: accountOf("controller_mutation_rate", strictFrom !== undefined),
    };
    if ((accounts.produce ?? accounts.fetch ?? accounts.time ?? accounts.mutations) === undefined) return undefined;
    return new Meter(accounts, this.#clock, this.#windowSeconds, context.apiVersion >= (strictFrom ?? 0));
  }
}

/** Brokers may log in as the same user as applications, so the principal alone does not tell. */
function isInterBroker(api: Api, request: unknown, { apiVersion, clientId }: RequestContext): boolean {
  if (isPeerClientId(clientId ?? "")) return true;
  switch (api.key) {
    // Health checks. An application's id may be a number too, so such an id exempts nothing else.
    case apis.apiVersions.key:
    case apis.metadata.key:
      return isControlClientId(clientId ?? "");
    case apis.leaderAndIsr.key:
    case apis.stopReplica.key:
    case apis.updateMetadata.key:
    case apis.controlledShutdown.key:
    case apis.alterIsr.key:
    case apis.writeTxnMarkers.key:
    case apis.readShareGroupState.key:
    case apis.writeShareGroupState.key:
      return true;
    // A standby has the source's quotas, and its follower writes for all of the source's producers.
    case apis.produce.key:
      return (request as Decoded<typeof apis.produce.request>).acks === COPY_ACKS;
    case apis.addPartitionsToTxn.key:
      return apiVersion >= VERIFICATION_FROM;
    // Followers send their id and repairs a negative one; consumers send -1.
    case apis.fetch.key:
    case apis.listOffsets.key:
      return (request as { readonly replicaId: number }).replicaId !== -1;
    // Before version 3 the field is missing and defaults to -2.
    case apis.offsetForLeaderEpoch.key:
      return (request as { readonly replicaId: number }).replicaId >= 0;
    default:
      return false;
  }
}

type Accounts = Readonly<Record<"produce" | "fetch" | "time" | "mutations", Account | undefined>>;

class Meter implements RequestMeter {
  readonly #accounts: Accounts;
  readonly #clock: Clock;
  readonly #windowSeconds: number;
  readonly #isStrict: boolean;
  /** A throttled Fetch has an empty response, so one that has read records is never throttled: the next one is. */
  #fetch: "admitted" | "throttled" | undefined;
  #throttlesMutations = false;

  constructor(accounts: Accounts, clock: Clock, windowSeconds: number, isStrict: boolean) {
    this.#accounts = accounts;
    this.#clock = clock;
    this.#windowSeconds = windowSeconds;
    this.#isStrict = isStrict;
  }

  handled(requestBytes: number, busyMs: number): number {
    const nowMs = this.#clock.monotonicMs();
    const { produce } = this.#accounts;
    produce?.bucket.take(requestBytes, produce.rule, nowMs);
    this.#chargeTime(busyMs + SOCKET_MS, nowMs);
    return this.#fetch === "admitted" ? 0 : Math.max(waitMsOf(produce, nowMs), this.#timeWaitMs(nowMs));
  }

  completed(): number {
    if (this.#fetch === "admitted") return 0;
    const nowMs = this.#clock.monotonicMs();
    const { produce, fetch, time, mutations } = this.#accounts;
    const own = produce ?? fetch ?? (this.#throttlesMutations ? mutations : undefined);
    const [ownMs, timeMs] = [waitMsOf(own, nowMs), this.#timeWaitMs(nowMs)];
    // Clients take an empty Fetch response without a throttle time for a broken session.
    const throttleMs = Math.max(ownMs, timeMs, this.#fetch === "throttled" ? 1 : 0);
    const rule = (ownMs >= timeMs ? own : time)?.rule;
    if (throttleMs > 0 && rule !== undefined) {
      rule.throttles++;
      rule.throttleMs += throttleMs;
    }
    return throttleMs;
  }

  exceededQuota(): string {
    const nowMs = this.#clock.monotonicMs();
    const { produce, time } = this.#accounts;
    return produce !== undefined && waitMsOf(produce, nowMs) >= this.#timeWaitMs(nowMs)
      ? `The client's producer_byte_rate is ${produce.rule.rate} bytes a second on each broker.`
      : `The client's request_percentage is ${time?.rule.rate}.`;
  }

  encoded(responseBytes: number, busyMs: number): void {
    // The client would still be in debt after its throttle time, and never get records.
    if (this.#fetch === "throttled") return;
    const nowMs = this.#clock.monotonicMs();
    const { fetch } = this.#accounts;
    fetch?.bucket.take(responseBytes, fetch.rule, nowMs);
    this.#chargeTime(busyMs, nowMs);
  }

  admitFetch(): number {
    const nowMs = this.#clock.monotonicMs();
    const { fetch } = this.#accounts;
    this.#fetch = waitMsOf(fetch, nowMs) > 0 || this.#timeWaitMs(nowMs) > 0 ? "throttled" : "admitted";
    if (this.#fetch === "throttled") return 0;
    if (fetch === undefined) return Infinity;
    return Math.ceil(Math.max(fetch.bucket.balance(fetch.rule, nowMs), fetch.rule.rate * this.#windowSeconds));
  }

  admitMutations(partitions: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    const { mutations } = this.#accounts;
    const isRefused = this.#isStrict && waitMsOf(mutations, nowMs) > 0;
    if (!isRefused) mutations?.bucket.take(partitions, mutations.rule, nowMs);
    this.#throttlesMutations ||= isRefused || !this.#isStrict;
    return !isRefused;
  }

  /** A pause of the whole process is charged to the request that it hits, so the debt is limited. */
  #chargeTime(ms: number, nowMs: number): void {
    const { time } = this.#accounts;
    time?.bucket.take(ms * PERCENT_PER_MS, time.rule, nowMs, time.rule.rate * time.rule.burstSeconds);
  }

  /** At most one window, so that heartbeats still arrive in time. */
  #timeWaitMs(nowMs: number): number {
    return Math.min(waitMsOf(this.#accounts.time, nowMs), this.#windowSeconds * 1000);
  }
}

function waitMsOf(account: Account | undefined, nowMs: number): number {
  return account?.bucket.waitMs(account.rule, nowMs) ?? 0;
}
