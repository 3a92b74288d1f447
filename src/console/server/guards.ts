import type { MiddlewareHandler } from "hono";
import { hostHeaderCheck } from "../../lib/network/host-header.ts";
import { HttpError } from "./errors.ts";

const HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; font-src 'self'; " +
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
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

/** Refuses host names that the console was not told about. */
export function checkHost(names: readonly string[]): MiddlewareHandler {
  const isKnown = hostHeaderCheck(names);
  return (c, next) => {
    if (isKnown(c.req.header("host"))) return next();
    throw new HttpError(
      403,
      "ERR_HOST",
      "the console does not know the host name in this address: " +
        "use its IP address, or allow the name with --allow-host (--console-allow-host for odradek up)",
    );
  };
}

/** Refuses what pages of other origins send. Browsers leave out Origin on some requests, but not Sec-Fetch-Site. */
export const checkOrigin: MiddlewareHandler = (c, next) => {
  const [origin, site, host] = ["origin", "sec-fetch-site", "host"].map((name) => c.req.header(name)?.toLowerCase());
  const isOwn = origin === undefined || origin === `http://${host}` || origin === `https://${host}`;
  if (isOwn && (site === undefined || site === "same-origin" || site === "none")) return next();
  throw new HttpError(
    403,
    "ERR_ORIGIN",
    "the console takes no requests from other sites' pages. A proxy must pass the Host header on unchanged, with its port",
  );
};
