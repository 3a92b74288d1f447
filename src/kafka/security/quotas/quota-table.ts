import { createHash } from "node:crypto";
import type { QuotaEntity } from "../../protocol/quotas.ts";
import { Buckets, type Limit, type TokenBucket } from "./token-bucket.ts";

/** A name, null for the default, or undefined if the entity has no such part. */
type Name = string | null | undefined;

/** One configured quota, and how much it has throttled. */
export interface QuotaRule extends Limit {
  readonly entity: QuotaEntity;
  rate: number;
  throttles: number;
  throttleMs: number;
}

/** The quota that applies to a client, and the bucket of all clients that share it. */
export interface Account {
  readonly rule: QuotaRule;
  readonly bucket: TokenBucket;
}

/** Clients choose their ids, so longer keys are hashed. */
const KEY_LENGTH_MAX = 128;

/** The quotas of one kind, by user and client id. Source: DefaultQuotaCallback in ClientQuotaManager.scala. */
export class QuotaTable {
  readonly #burstSeconds: number;
  readonly #staticRate: number | undefined;
  readonly #byUser = new Map<Name, Map<Name, QuotaRule>>();
  readonly #buckets = new Buckets();

  /** `staticRate` applies to each client id for as long as there is no default client quota. */
  constructor(burstSeconds: number, staticRate?: number) {
    this.#burstSeconds = burstSeconds;
    this.#staticRate = staticRate;
    this.set({ clientId: null }, undefined);
  }

  get isEmpty(): boolean {
    return this.#byUser.size === 0;
  }

  get bucketCount(): number {
    return this.#buckets.size;
  }

  *rules(): Iterable<QuotaRule> {
    for (const byClient of this.#byUser.values()) yield* byClient.values();
  }

  /** An undefined rate removes the quota. */
  set(entity: QuotaEntity, configured: number | undefined): void {
    const { user, clientId } = entity;
    const rate = configured ?? (user === undefined && clientId === null ? this.#staticRate : undefined);
    const byClient = this.#byUser.get(user) ?? new Map<Name, QuotaRule>();
    const rule = byClient.get(clientId);
    if (rate === undefined) byClient.delete(clientId);
    else if (rule !== undefined) rule.rate = rate;
    else byClient.set(clientId, { entity, rate, burstSeconds: this.#burstSeconds, throttles: 0, throttleMs: 0 });
    if (byClient.size === 0) this.#byUser.delete(user);
    else this.#byUser.set(user, byClient);
  }

  /**
   * The user's quotas come first, then the default user's, then those without a user. Within each, the client id's
   * comes first, then the default client's, then the one without a client.
   */
  accountOf(user: string, clientId: string): Account | undefined {
    if (this.isEmpty) return undefined;
    const rule = this.#ruleOf(user, clientId) ?? this.#ruleOf(null, clientId) ?? this.#ruleOf(undefined, clientId);
    if (rule === undefined) return undefined;
    const { entity } = rule;
    // A default gives each name a quota of its own. A part that the entity lacks does not tell clients apart.
    const key =
      (entity.user === undefined ? "" : `${user.length}:${user}`) +
      (entity.clientId === undefined ? "" : `/${clientId}`);
    const short = key.length > KEY_LENGTH_MAX ? `#${createHash("sha256").update(key).digest("base64")}` : key;
    return { rule, bucket: this.#buckets.of(short) };
  }

  #ruleOf(user: Name, clientId: string): QuotaRule | undefined {
    const byClient = this.#byUser.get(user);
    return byClient?.get(clientId) ?? byClient?.get(null) ?? byClient?.get(undefined);
  }
}
