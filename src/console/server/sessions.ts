import { createHash, createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import type { Context, HonoRequest, MiddlewareHandler } from "hono";
import type { Clock } from "../../host/clock.ts";
import { withoutBasePath } from "../base-path.ts";
import { HttpError } from "./errors.ts";

export const SESSION_MS = 12 * 3_600_000;
export const TICKET_MS = 60_000;
export const TICKET_PARAMETER = "ticket";
const SESSION_HEADER = "odradek-session";

const digest = (text: string): Buffer => createHash("sha256").update(text).digest();
const same = (a: string, b: string): boolean => timingSafeEqual(digest(a), digest(b));
const expiryOf = (credential: string): number => Number.parseInt(credential, 10);

/**
 * What a browser holds in place of the console's token. It is no cookie, because browsers send those to every port of a
 * host. A page keeps its session in the origin's storage and sends it as a header. A link can send no header, so a
 * download gets a ticket for its one address. Both are valid only at the origin that asked, and end with this process.
 */
export class Sessions {
  readonly #key = randomBytes(32);
  readonly #token: string | undefined;
  readonly #clock: Clock;
  readonly #basePath: string;
  /** The sessions that were closed, until they expire. */
  readonly #closed = new Set<string>();

  /** Without a token, everyone is admitted. */
  constructor(token: string | undefined, clock: Clock, basePath = "") {
    this.#token = token;
    this.#clock = clock;
    this.#basePath = basePath;
  }

  readonly guard: MiddlewareHandler = (c, next) => {
    this.check(c);
    return next();
  };

  /** Throws ERR_TOKEN. */
  check({ req }: Context): void {
    const address = addressOf(req.url, this.#basePath);
    const hasTicket = req.method === "GET" && this.#isValid(req.query(TICKET_PARAMETER), req, address);
    if (!this.#hasToken(req) && !this.#isValid(req.header(SESSION_HEADER), req, "session") && !hasTicket) refuse();
  }

  /** Takes only the token, so that a session can't renew itself. */
  open({ req }: Context): { readonly session: string; readonly expiresAtMs: number } {
    if (!this.#hasToken(req)) refuse();
    const expiresAtMs = this.#clock.wallMs() + SESSION_MS;
    return { session: this.#sign(expiresAtMs, req, "session"), expiresAtMs };
  }

  /** Ends the request's session, and so any copy of it. */
  close({ req }: Context): void {
    for (const closed of this.#closed) if (expiryOf(closed) <= this.#clock.wallMs()) this.#closed.delete(closed);
    const session = req.header(SESSION_HEADER);
    if (session !== undefined && this.#isValid(session, req, "session")) this.#closed.add(session);
  }

  /** Adds a ticket to a path with its query. */
  ticketed({ req }: Context, url: string): string {
    const address = addressOf(url, this.#basePath);
    return `${address}&${TICKET_PARAMETER}=${this.#sign(this.#clock.wallMs() + TICKET_MS, req, address)}`;
  }

  #hasToken(request: HonoRequest): boolean {
    const bearer = /^Bearer (.+)$/i.exec(request.header("authorization") ?? "")?.[1];
    return this.#token === undefined || (bearer !== undefined && same(bearer, this.#token));
  }

  #sign(expiresAtMs: number, request: HonoRequest, purpose: string): string {
    const expiry = Math.floor(expiresAtMs);
    const subject = JSON.stringify([expiry, request.header("host")?.toLowerCase(), purpose]);
    return `${expiry}.${createHmac("sha256", this.#key).update(subject).digest("base64url")}`;
  }

  #isValid(credential: string | undefined, request: HonoRequest, purpose: string): boolean {
    if (credential === undefined || this.#closed.has(credential)) return false;
    const expiresAtMs = expiryOf(credential);
    return expiresAtMs > this.#clock.wallMs() && same(credential, this.#sign(expiresAtMs, request, purpose));
  }
}

/** The path and the query, without the base path and a ticket. */
function addressOf(url: string, basePath: string): string {
  const { pathname, searchParams } = new URL(url, "http://console");
  searchParams.delete(TICKET_PARAMETER);
  return `${withoutBasePath(basePath, pathname)}?${searchParams.toString()}`;
}

function refuse(): never {
  throw new HttpError(401, "ERR_TOKEN", "this console needs its token: send it as Authorization: Bearer TOKEN");
}
