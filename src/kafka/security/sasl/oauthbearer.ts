import {
  decodeSaslName,
  loginFailure,
  NO_TOKEN,
  OTHER_IDENTITY,
  type ClientLogin,
  type ServerExchange,
  type ServerStep,
} from "./mechanism.ts";

/** SASL OAUTHBEARER (RFC 7628). Source: OAuthBearerSaslServer.java, OAuthBearerClientInitialResponse.java. */

export type TokenVerdict =
  | { readonly kind: "valid"; readonly user: string; readonly expiresWallMs: number }
  | { readonly kind: "invalid"; readonly reason: string; readonly missingScope?: string };

export type TokenValidator = (token: string) => TokenVerdict | Promise<TokenVerdict>;

export type Claims = Readonly<Record<string, unknown>>;

const SEPARATOR = "\u0001";
const PAIR = /^[A-Za-z]+=[!-~ \t\r\n]+$/;
const TOKEN = /^[\w.~+/-]+=*$/;

export function oauthBearerServer(validate: TokenValidator, userPrefix = ""): ServerExchange {
  let refusal: ServerStep | undefined;
  return async (message) => {
    // A refusal is a challenge, which the client acknowledges before the exchange fails.
    if (refusal !== undefined) return refusal;
    const request = parseRequest(message.toString());
    if (request === undefined) return { kind: "failed", reason: "malformed OAUTHBEARER message" };
    const verdict = await validate(request.token);
    if (verdict.kind === "invalid") {
      const { reason, missingScope } = verdict;
      const status =
        missingScope === undefined
          ? '{"status":"invalid_token"}'
          : `{"status":"insufficient_scope", "scope":${JSON.stringify(missingScope)}}`;
      refusal = { kind: "failed", reason, message: status };
      return { kind: "challenge", token: Buffer.from(status), refusal: reason };
    }
    const { user, expiresWallMs } = verdict;
    if (request.identity !== "" && request.identity !== user) return OTHER_IDENTITY;
    return { kind: "authenticated", token: NO_TOKEN, user: userPrefix + user, expiresWallMs };
  };
}

/** Extensions are checked for their form only: nothing here reads them. */
function parseRequest(message: string): { readonly identity: string; readonly token: string } | undefined {
  // oxlint-disable-next-line odradek/no-message-matching -- a message of the protocol
  if (!message.endsWith(SEPARATOR + SEPARATOR)) return undefined;
  const [header = "", ...pairs] = message.slice(0, -2).split(SEPARATOR);
  const match = /^n,(?:a=([^,]+))?,$/.exec(header);
  const identity = decodeSaslName(match?.[1] ?? "");
  const token = /^auth=bearer +([^ ].*)$/is.exec(pairs.find((pair) => pair.startsWith("auth=")) ?? "")?.[1] ?? "";
  if (match === null || identity === undefined || !pairs.every((pair) => PAIR.test(pair))) return undefined;
  return isBearerToken(token) ? { identity, token } : undefined;
}

export function isBearerToken(text: string): boolean {
  return TOKEN.test(text);
}

export function isExtension(name: string, value: string): boolean {
  return name !== "auth" && /^[A-Za-z]+$/.test(name) && PAIR.test(`${name}=${value}`);
}

export function oauthBearerLogin(
  currentToken: () => string | Promise<string>,
  extensions: ReadonlyMap<string, string>,
): ClientLogin {
  return async (send) => {
    const pairs = [
      `auth=Bearer ${await currentToken()}`,
      ...[...extensions].map(([name, value]) => `${name}=${value}`),
    ];
    const answer = await send(Buffer.from(["n,,", ...pairs, "", ""].join(SEPARATOR)));
    if (answer.length === 0) return;
    await send(Buffer.from(SEPARATOR));
    throw loginFailure("it refused the token");
  };
}

/** Decodes the header or the claims of a JWT, without verifying anything. Returns undefined unless it is an object. */
export function decodeTokenPart(part: string | undefined): Claims | undefined {
  return parseJsonObject(Buffer.from(part ?? "", "base64url").toString());
}

/** Returns undefined instead of JSON.parse's error, which quotes the text. */
export function parseJsonObject(text: string): Claims | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null && !Array.isArray(value) ? (value as Claims) : undefined;
  } catch {
    return undefined;
  }
}

/** The verdict on a token whose other checks have passed. */
export function verdictFor(claims: Claims, userClaim: string, expiresSeconds: number): TokenVerdict {
  const user = claims[userClaim];
  return typeof user === "string" && user.trim() !== ""
    ? { kind: "valid", user, expiresWallMs: Math.round(expiresSeconds * 1000) }
    : { kind: "invalid", reason: `the token names no user in its ${userClaim} claim` };
}

/** A scope claim is a list, or a text with spaces between the scopes. Returns undefined for anything else. */
export function scopesOf(claim: unknown = []): readonly string[] | undefined {
  if (typeof claim === "string") return claim.split(" ").filter((scope) => scope !== "");
  return Array.isArray(claim) && claim.every((scope) => typeof scope === "string") ? claim : undefined;
}
