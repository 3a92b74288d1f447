import type { Host } from "../../../host/host.ts";
import type { Secret } from "../../../lib/config/key.ts";
import { isFile, providerError, readEndpoint, type ProviderEndpoint, type ProviderHost } from "./identity-provider.ts";
import { decodeTokenPart, isBearerToken, parseJsonObject } from "./oauthbearer.ts";

/** Tokens from an identity provider, by the client credentials grant (RFC 6749, section 4.4), or from a file. */
export interface ProviderTokens {
  readonly endpoint: ProviderEndpoint;
  readonly clientId: string;
  readonly clientSecret: Secret;
  /** Whether the id and the secret are form-encoded before they are joined. */
  readonly urlEncodes: boolean;
  readonly scope: string | undefined;
  readonly refresh: RefreshPolicy;
}

/** The sasl.login.refresh.* configs. */
export interface RefreshPolicy {
  readonly windowFactor: number;
  readonly windowJitter: number;
  readonly minPeriodMs: number;
  readonly bufferMs: number;
}

interface Token {
  readonly text: string;
  readonly refreshWallMs: number;
  readonly expiresWallMs: number;
}

/**
 * Returns a function that gives the current token, and gets a new one when a login needs it. If that fails, the last
 * token is used until it expires. Source: HttpAccessTokenRetriever.java of Kafka 3.8.0.
 */
export function providerTokens(
  host: ProviderHost & Pick<Host, "random">,
  settings: ProviderTokens,
): () => Promise<string> {
  let current: Token | undefined;
  let fetching: Promise<Token> | undefined;
  return async () => {
    if (current !== undefined && host.clock.wallMs() < current.refreshWallMs) return current.text;
    try {
      fetching ??= fetchToken(host, settings).finally(() => (fetching = undefined));
      current = await fetching;
    } catch (error) {
      if (current === undefined || host.clock.wallMs() >= current.expiresWallMs) throw error;
    }
    return current.text;
  };
}

async function fetchToken(host: ProviderHost & Pick<Host, "random">, settings: ProviderTokens): Promise<Token> {
  const { endpoint, clientId, clientSecret, scope } = settings;
  const credentials = [clientId, clientSecret.reveal()].map((part) =>
    settings.urlEncodes ? new URLSearchParams({ "": part }).toString().slice(1) : part,
  );
  const document = await readEndpoint(host, endpoint, {
    authorization: `Basic ${Buffer.from(credentials.join(":")).toString("base64")}`,
    form: { grant_type: "client_credentials", ...(scope !== undefined && { scope }) },
  });
  const text = isFile(endpoint) ? document.trim() : parseJsonObject(document)?.["access_token"];
  if (typeof text !== "string" || !isBearerToken(text)) throw providerError(endpoint, "it returned no access token");
  const expires = decodeTokenPart(text.split(".")[1])?.["exp"];
  if (typeof expires !== "number") throw providerError(endpoint, "its token is not a JWT with an exp claim");
  const expiresWallMs = expires * 1000;
  const jitter = host.random.below(1000) / 1000;
  return {
    text,
    expiresWallMs,
    refreshWallMs: refreshTime(settings.refresh, host.clock.wallMs(), expiresWallMs, jitter),
  };
}

/** `jitter` is from 0 to 1. Source: ExpiringCredentialRefreshingLogin.refreshMs. */
export function refreshTime(policy: RefreshPolicy, nowMs: number, expiresMs: number, jitter: number): number {
  const share = Math.min(1, policy.windowFactor + policy.windowJitter * jitter);
  const proposedMs = nowMs + (expiresMs - nowMs) * share;
  const [earliestMs, latestMs] = [nowMs + policy.minPeriodMs, expiresMs - policy.bufferMs];
  return earliestMs > latestMs ? proposedMs : Math.max(earliestMs, Math.min(proposedMs, latestMs));
}
