import { createHash, timingSafeEqual } from "node:crypto";
import type { Random } from "../../host/random.ts";
import type { Secret } from "../../lib/config/key.ts";
import { OperationalError } from "../../lib/error.ts";

/** The SASL mechanism DIGEST-MD5 (RFC 2831), for authentication only, as ZooKeeper uses it. */

export interface DigestService {
  readonly protocol: string;
  /** Also the realm. */
  readonly serverName: string;
}

export const CLIENT_SERVICE: DigestService = { protocol: "zookeeper", serverName: "zk-sasl-md5" };
export const QUORUM_SERVICE: DigestService = { protocol: "zookeeper-quorum", serverName: "zk-quorum-sasl-md5" };

export interface DigestLogin {
  readonly user: string;
  readonly password: Secret;
}

/** The RFC's limit on a response. */
export const TOKEN_BYTES_MAX = 4096;
const NONCE_BYTES = 30;
const FIRST_USE = "00000001";

/** The message never quotes a token. */
export function authenticationError(reason: string): OperationalError {
  return new OperationalError("ERR_AUTHENTICATION", reason);
}

/** One exchange. The client's first token is empty, and its second answers the challenge. */
export class DigestServer {
  /** Set once the client has proved its password. */
  user: string | undefined;
  readonly #service: DigestService;
  readonly #passwords: ReadonlyMap<string, Secret>;
  readonly #nonce: string;
  #tokens = 0;

  constructor(service: DigestService, passwords: ReadonlyMap<string, Secret>, random: Random) {
    this.#service = service;
    this.#passwords = passwords;
    this.#nonce = random.bytes(NONCE_BYTES).toString("base64");
  }

  /** Returns the next token. Throws ERR_AUTHENTICATION, after which every further token fails too. */
  evaluate(token: Buffer): Buffer {
    const realm = this.#service.serverName;
    this.#tokens += 1;
    if (this.#tokens === 1 && token.length === 0)
      return Buffer.from(`realm="${realm}",nonce="${this.#nonce}",qop="auth",charset=utf-8,algorithm=md5-sess`);
    const isAnswer = this.#tokens === 2;
    this.#tokens = Infinity;
    if (!isAnswer)
      throw authenticationError("the client does not use DIGEST-MD5, and this member's JAAS section has no Kerberos");

    const fields = parseDirectives(token);
    const [user, cnonce, uri] = [fields.get("username"), fields.get("cnonce"), fields.get("digest-uri")];
    const isWellFormed =
      fields.get("nonce") === this.#nonce &&
      fields.get("realm") === realm &&
      Number.parseInt(fields.get("nc") ?? "", 16) === 1 &&
      (fields.get("qop") ?? "auth") === "auth" &&
      uri?.toLowerCase() === uriOf(this.#service);
    if (!isWellFormed || user === undefined || cnonce === undefined || uri === undefined)
      throw authenticationError("the DIGEST-MD5 response does not answer the challenge");
    const authzid = fields.get("authzid");
    if ((authzid ?? user) !== user) throw authenticationError("a user can't act as another one");
    const password = this.#passwords.get(user);
    // An unknown user takes as long as a wrong password.
    const proof = prover({ user, password: password?.reveal() ?? "", realm, nonce: this.#nonce, cnonce, uri, authzid });
    if (!isEqual(fields.get("response"), proof("AUTHENTICATE")) || password === undefined)
      throw authenticationError("wrong user name or password");
    this.user = user;
    return Buffer.from(`rspauth=${proof("")}`);
  }
}

/** One exchange, which begins with an empty token. */
export class DigestClient {
  readonly #service: DigestService;
  readonly #login: DigestLogin;
  readonly #cnonce: string;
  #serverProof: string | undefined;

  constructor(service: DigestService, login: DigestLogin, random: Random) {
    this.#service = service;
    this.#login = login;
    this.#cnonce = random.bytes(NONCE_BYTES).toString("base64");
  }

  /** Returns the next token, or undefined once the server has proved that it knows the password too. */
  evaluate(token: Buffer): Buffer | undefined {
    const fields = parseDirectives(token);
    if (this.#serverProof !== undefined) {
      if (isEqual(fields.get("rspauth"), this.#serverProof)) return undefined;
      throw authenticationError("the server does not know the password, so it may be an impostor");
    }
    const nonce = fields.get("nonce");
    if (nonce === undefined) throw authenticationError("the server's DIGEST-MD5 challenge has no nonce");
    const { user, password } = this.#login;
    const [realm, cnonce, uri] = [fields.get("realm") ?? "", this.#cnonce, uriOf(this.#service)];
    const proof = prover({ user, password: password.reveal(), realm, nonce, cnonce, uri, authzid: undefined });
    this.#serverProof = proof("");
    const quoted = Object.entries({ username: user, realm, nonce, cnonce, "digest-uri": uri }).map(
      ([name, value]) => `${name}="${value.replace(/["\\]/g, "\\$&")}"`,
    );
    return Buffer.from(`charset=utf-8,${quoted.join(",")},nc=${FIRST_USE},qop=auth,response=${proof("AUTHENTICATE")}`);
  }
}

function uriOf({ protocol, serverName }: DigestService): string {
  return `${protocol}/${serverName}`;
}

interface Exchange {
  readonly user: string;
  readonly password: string;
  readonly realm: string;
  readonly nonce: string;
  readonly cnonce: string;
  readonly uri: string;
  readonly authzid: string | undefined;
}

/** The client's proof is that of the method AUTHENTICATE, and the server's that of the empty method. */
export function prover({ user, password, realm, nonce, cnonce, uri, authzid }: Exchange): (method: string) => string {
  const md5 = (...parts: readonly (string | Buffer)[]): Buffer =>
    parts.reduce((hash, part) => hash.update(part), createHash("md5")).digest();
  // Each of the three is hashed as ISO 8859-1 if it can be.
  const narrow = (text: string): Buffer => Buffer.from(text, /[\u0100-\u{10ffff}]/u.test(text) ? "utf8" : "latin1");
  const secret = md5(narrow(user), ":", narrow(realm), ":", narrow(password));
  const key = md5(secret, `:${nonce}:${cnonce}`, authzid === undefined ? "" : `:${authzid}`).toString("hex");
  return (method) =>
    md5(`${key}:${nonce}:${FIRST_USE}:${cnonce}:auth:${md5(`${method}:${uri}`).toString("hex")}`).toString("hex");
}

function isEqual(given: string | undefined, expected: string): boolean {
  const [a, b] = [Buffer.from(given ?? ""), Buffer.from(expected)];
  return a.length === b.length && timingSafeEqual(a, b);
}

/** Parses `name=value,name="value"`. Throws ERR_AUTHENTICATION. */
function parseDirectives(token: Buffer): Map<string, string> {
  if (token.length > TOKEN_BYTES_MAX) throw authenticationError(`a SASL token exceeds ${TOKEN_BYTES_MAX} bytes`);
  const text = token.toString().replace(/^[\s,]+/, "");
  const directive = /([\w-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s,"]+))\s*(?:,[\s,]*|$)/sy;
  const fields = new Map<string, string>();
  while (directive.lastIndex < text.length) {
    const [, name, quoted, plain] = directive.exec(text) ?? [];
    if (name === undefined || fields.has(name.toLowerCase())) throw authenticationError("malformed DIGEST-MD5 token");
    fields.set(name.toLowerCase(), plain ?? quoted?.replace(/\\(.)/gs, "$1") ?? "");
  }
  return fields;
}
