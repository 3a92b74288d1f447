import type { Clock } from "../../../host/clock.ts";
import { decodeTokenPart, scopesOf, verdictFor, type Claims, type TokenValidator } from "./oauthbearer.ts";

/**
 * Kafka's unsigned tokens, for development: anyone can make one for any user.
 * Source: OAuthBearerUnsecuredValidatorCallbackHandler.java, OAuthBearerUnsecuredLoginCallbackHandler.java.
 */

export interface UnsecuredValidation {
  readonly userClaim: string;
  readonly scopeClaim: string;
  readonly requiredScopes: readonly string[];
  readonly clockSkewMs: number;
}

export interface UnsecuredTokens {
  readonly claims: Claims;
  readonly lifetimeSeconds: number;
}

export function unsecuredValidator(clock: Clock, settings: UnsecuredValidation): TokenValidator {
  return (token) => {
    const [header, body, ...signature] = token.split(".");
    const claims = decodeTokenPart(body);
    if (decodeTokenPart(header)?.["alg"] !== "none" || claims === undefined || signature.join("") !== "")
      return {
        kind: "invalid",
        reason: "expected an unsecured JWT; set sasl.oauthbearer.jwks.endpoint.url for signed ones",
      };
    const { exp, iat = -Infinity } = claims;
    if (typeof exp !== "number" || typeof iat !== "number" || exp <= iat)
      return { kind: "invalid", reason: "the token's exp or iat claim is invalid" };
    const nowMs = clock.wallMs();
    if (iat * 1000 > nowMs + settings.clockSkewMs)
      return { kind: "invalid", reason: "the token was issued in the future" };
    if (exp * 1000 <= nowMs - settings.clockSkewMs) return { kind: "invalid", reason: "the token has expired" };
    const scopes = scopesOf(claims[settings.scopeClaim]) ?? [];
    if (!settings.requiredScopes.every((scope) => scopes.includes(scope))) {
      const missingScope = `[${settings.requiredScopes.join(", ")}]`;
      return { kind: "invalid", reason: "the token lacks a required scope", missingScope };
    }
    return verdictFor(claims, settings.userClaim, exp);
  };
}

export function unsecuredToken(nowWallMs: number, { claims, lifetimeSeconds }: UnsecuredTokens): string {
  const iat = nowWallMs / 1000;
  const parts = [{ alg: "none" }, { ...claims, iat, exp: iat + lifetimeSeconds }];
  return `${parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".")}.`;
}
