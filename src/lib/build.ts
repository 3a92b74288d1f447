import { createRequire } from "node:module";

export interface Build {
  readonly version: string;
  /** The full hash; null if the sources were not in a git checkout. */
  readonly commit: string | null;
  /**
   * Differs between any two builds of different code: `0.2.0-1a2b3c4` for a commit, `0.2.0-1a2b3c4-dirty.HASH` with
   * uncommitted changes, and `0.2.0-src.HASH` without a commit. It has only characters that parsers of `srvr` accept.
   */
  readonly build: string;
  /** The time of the commit, or else of package.json, in ISO 8601. */
  readonly date: string;
}

/** The read-only broker config that holds `build`. Apache Kafka does not have it. */
export const BUILD_CONFIG = "odradek.build";
/** The `Build` of a package or an installation, as JSON. */
export const BUILD_FILE = "dist/bundle/build.json";

/** Defined by scripts/bundle.js. */
declare const BUNDLED_BUILD: Build | undefined;

/** Tests and the simulation run unbundled. What they send must not depend on the commit, or a seed would not repeat. */
function unbundled(): Build {
  const { version } = createRequire(import.meta.url)("odradek/package.json") as { readonly version: string };
  return { version, commit: null, build: `${version}-src`, date: "1970-01-01T00:00:00.000Z" };
}

export const BUILD: Build = typeof BUNDLED_BUILD === "object" ? BUNDLED_BUILD : /* @__PURE__ */ unbundled();

export const IS_BUNDLED = typeof BUNDLED_BUILD === "object";

/** Returns `text` if it can be a build's name. Names come from other machines, and are printed. */
export function validBuild(text: string | null | undefined): string | undefined {
  return /^[\w.-]{1,80}$/.exec(text ?? "")?.[0];
}

/** The `build` in the content of a BUILD_FILE. */
export function buildIn(json: string | undefined): string | undefined {
  return validBuild(/"build": *"([^"]*)"/.exec(json ?? "")?.[1]);
}
