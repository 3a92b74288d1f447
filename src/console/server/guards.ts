import type { MiddlewareHandler } from "hono";
import { HttpError } from "./errors.ts";

const HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; font-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "same-origin",
  "x-content-type-options": "nosniff",
};

export const securityHeaders: MiddlewareHandler = async (c, next) => {
  await next();
  for (const [name, value] of Object.entries(HEADERS)) c.res.headers.set(name, value);
  if (!c.res.headers.has("cache-control")) c.res.headers.set("cache-control", "no-store");
};

/**
 * Refuses names that the console was not told about: the owner of a foreign name can point it at this machine, and the
 * browser would then treat the console as that site. An IP address cannot be pointed elsewhere.
 */
export function checkHost(names: readonly string[]): MiddlewareHandler {
  const known = new Set(["localhost", ...names.map((name) => name.toLowerCase())]);
  return (c, next) => {
    const name = (c.req.header("host") ?? "").toLowerCase().replace(/:\d+$/, "");
    if (known.has(name) || /^(\d{1,3}(\.\d{1,3}){3}|\[[\da-f:.]+\])$/.test(name)) return next();
    throw new HttpError(
      403,
      "ERR_HOST",
      "the console does not know the host name in this address: use its IP address, or allow the name with --allow-host (--console-allow-host for odradek up)",
    );
  };
}

/** Refuses what pages of other origins send. Browsers leave out Origin on some requests, but not Sec-Fetch-Site. */
export const checkOrigin: MiddlewareHandler = (c, next) => {
  const [origin, site, host] = ["origin", "sec-fetch-site", "host"].map((name) => c.req.header(name)?.toLowerCase());
  const isOwn = origin === undefined || origin === `http://${host}` || origin === `https://${host}`;
  if (isOwn && (site === undefined || site === "same-origin" || site === "none")) return next();
  throw new HttpError(403, "ERR_ORIGIN", "the console takes no requests from other sites' pages");
};
