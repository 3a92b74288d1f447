import type { JSONWebKeySet, JWTPayload, JWTVerifyGetKey } from "jose";
import type { Timer } from "../../../host/clock.ts";
import { Condition } from "../../../host/condition.ts";
import type { Logger } from "../../../host/log.ts";
import { errorCode, toError } from "../../../lib/error.ts";
import { providerError, readEndpoint, type ProviderEndpoint, type ProviderHost } from "./identity-provider.ts";
import { parseJsonObject, scopesOf, verdictFor, type TokenVerdict } from "./oauthbearer.ts";

export interface SignedValidation {
  readonly keySet: ProviderEndpoint;
  readonly refreshMs: number;
  readonly audiences: readonly string[];
  readonly issuer: string | undefined;
  readonly clockSkewSeconds: number;
  readonly userClaim: string;
  readonly scopeClaim: string;
  /** Whether it starts while the key set can't be read, and refuses all tokens until it can. */
  readonly startsWithoutKeys?: boolean;
}

type Jose = typeof import("jose");

/** Anyone can send a token with an unknown key, so that causes a reload no more often than this. */
const RELOAD_MS_MIN = 10_000;

/** Why jose refused a token. Its own messages may quote the token. */
const REASONS: Readonly<Record<string, string>> = {
  ERR_JWT_EXPIRED: "the token has expired",
  ERR_JWKS_NO_MATCHING_KEY: "the key set has no key for the token",
  ERR_JWS_SIGNATURE_VERIFICATION_FAILED: "the token's signature is wrong",
  ERR_JOSE_NOT_SUPPORTED: "the token is not signed with a public-key algorithm",
};

/**
 * Checks JWTs against an identity provider's key set (JWKS), which it keeps up to date (KIP-768).
 * Source: ValidatorAccessTokenValidator.java and RefreshingHttpsJwks.java of Kafka 3.8.0.
 */
export class SignedTokenValidator {
  readonly #host: ProviderHost;
  readonly #jose: Jose;
  readonly #settings: SignedValidation;
  readonly #stale: Condition;
  #keys: JWTVerifyGetKey;
  #loadedMs = -Infinity;
  #loading = Promise.resolve();
  #isLoading = false;
  #timer: Timer | undefined;
  #closed = false;

  private constructor(host: ProviderHost, log: Logger, settings: SignedValidation, jose: Jose, keys: JWTVerifyGetKey) {
    this.#host = host;
    this.#jose = jose;
    this.#settings = settings;
    this.#keys = keys;
    this.#stale = new Condition(host, log, { lasting: true });
    this.#schedule(settings.refreshMs);
  }

  /** Rejects with ERR_IDENTITY_PROVIDER if the key set can't be read. */
  static async start(host: ProviderHost, log: Logger, settings: SignedValidation): Promise<SignedTokenValidator> {
    const jose = await import("jose");
    if (settings.startsWithoutKeys !== true)
      return new SignedTokenValidator(host, log, settings, jose, await readKeys(host, jose, settings.keySet));
    const validator = new SignedTokenValidator(host, log, settings, jose, jose.createLocalJWKSet({ keys: [] }));
    validator.#reload();
    return validator;
  }

  async validate(token: string): Promise<TokenVerdict> {
    const { audiences, clockSkewSeconds, scopeClaim, userClaim } = this.#settings;
    let claims: JWTPayload;
    try {
      claims = await this.#verify(token, this.#keys).catch(async (error: unknown) => {
        if (errorCode(error) !== "ERR_JWKS_NO_MATCHING_KEY") throw error;
        if (this.#host.clock.monotonicMs() - this.#loadedMs >= RELOAD_MS_MIN) this.#reload();
        await this.#loading;
        return this.#verify(token, this.#keys);
      });
    } catch (error) {
      if (error instanceof this.#jose.errors.JWTClaimValidationFailed)
        return { kind: "invalid", reason: `the token's ${error.claim} claim is missing or not as expected` };
      return { kind: "invalid", reason: REASONS[errorCode(error) ?? ""] ?? "the token is not a valid signed JWT" };
    }
    if (audiences.length === 0 && claims.aud !== undefined)
      return {
        kind: "invalid",
        reason: "the token has an audience, but sasl.oauthbearer.expected.audience is not set",
      };
    if (scopesOf(claims[scopeClaim]) === undefined)
      return { kind: "invalid", reason: `the token's ${scopeClaim} claim is not a list of scopes` };
    return verdictFor(claims, userClaim, (claims.exp ?? 0) + clockSkewSeconds);
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#stale.close();
  }

  async #verify(token: string, keys: JWTVerifyGetKey): Promise<JWTPayload> {
    const { audiences, issuer, clockSkewSeconds } = this.#settings;
    try {
      const { payload } = await this.#jose.jwtVerify(token, keys, {
        currentDate: new Date(this.#host.clock.wallMs()),
        clockTolerance: clockSkewSeconds,
        requiredClaims: ["exp", "iat"],
        ...(audiences.length > 0 && { audience: [...audiences] }),
        ...(issuer !== undefined && { issuer }),
      });
      return payload;
    } catch (error) {
      if (!(error instanceof this.#jose.errors.JWKSMultipleMatchingKeys)) throw error;
      // The token does not name its key, so each one that fits is tried.
      let failure: unknown = error;
      for await (const key of error) {
        try {
          return await this.#verify(token, () => key);
        } catch (next) {
          failure = next;
          if (errorCode(next) !== "ERR_JWS_SIGNATURE_VERIFICATION_FAILED") break;
        }
      }
      throw toError(failure);
    }
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel();
    if (!this.#closed) this.#timer = this.#host.timers.after(delayMs, () => this.#reload());
  }

  #reload(): void {
    if (this.#isLoading) return;
    this.#isLoading = true;
    this.#loading = this.#load();
  }

  /** Never rejects: after a failure the last keys stay in use. */
  async #load(): Promise<void> {
    const { keySet, refreshMs } = this.#settings;
    try {
      this.#keys = await readKeys(this.#host, this.#jose, keySet);
      this.#stale.end("Refreshed the keys for OAUTHBEARER tokens");
      this.#schedule(refreshMs);
    } catch (error) {
      this.#stale.holds(() => ({
        message: "Cannot refresh the keys for OAUTHBEARER tokens; the last ones, if any, stay in use",
        reason: toError(error).message,
        action: "Check the identity provider",
      }));
      this.#schedule(Math.min(refreshMs, RELOAD_MS_MIN));
    }
    this.#loadedMs = this.#host.clock.monotonicMs();
    this.#isLoading = false;
  }
}

async function readKeys(host: ProviderHost, jose: Jose, endpoint: ProviderEndpoint): Promise<JWTVerifyGetKey> {
  const keySet: unknown = parseJsonObject(await readEndpoint(host, endpoint));
  try {
    return jose.createLocalJWKSet(keySet as JSONWebKeySet);
  } catch {
    throw providerError(endpoint, 'expected a JSON Web Key Set, such as {"keys":[…]}');
  }
}
