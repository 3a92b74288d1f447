/** A base path is the URL prefix at which a proxy shows the console: empty, or like `/kafka`. */

export const BASE_PATH_LENGTH_MAX = 200;
/** These characters need no escaping in a URL or in HTML. */
const SEGMENTS = /^(\/[\w-][\w.-]*)*$/;
const OWN_PATHS = /^\/(api|assets)(\/|$)/;

/** Undefined if the text cannot be one. */
export function parseBasePath(text: string): string | undefined {
  const path = text.replace(/\/$/, "");
  const isValid = path.length <= BASE_PATH_LENGTH_MAX && SEGMENTS.test(path) && !OWN_PATHS.test(path);
  return isValid ? path : undefined;
}

export function isBelow(basePath: string, path: string): boolean {
  return `${path}/`.startsWith(`${basePath}/`);
}

/** Some proxies remove the prefix themselves, so a path may lack it. */
export function withoutBasePath(basePath: string, path: string): string {
  return isBelow(basePath, path) ? path.slice(basePath.length) || "/" : path;
}
