import { createRequire } from "node:module";

/** Defined by scripts/bundle.js. */
declare const BUNDLED_VERSION: string | undefined;

const version =
  typeof BUNDLED_VERSION === "string"
    ? BUNDLED_VERSION
    : (createRequire(import.meta.url)("odradek/package.json") as { readonly version: string }).version;

/** Clients and monitoring tools parse this as `3.5.9`. The suffix is ours, in Apache's format. */
export const SERVER_VERSION = `3.5.9-odradek-${version}, built on 11/22/2026 00:00 GMT`;
