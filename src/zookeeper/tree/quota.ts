import { ancestorsOf, depthOf, QUOTA_PATH } from "./paths.ts";

/** Limits and usage of subtrees. Sources: Quotas, StatsTrack, PathTrie. */

export const LIMITS_NAME = "zookeeper_limits";
export const STATS_NAME = "zookeeper_stats";

export interface QuotaNumbers {
  /** Number of znodes, including the subtree's root; -1 for no limit. */
  readonly count: number;
  /** Bytes of data; -1 for no limit. */
  readonly bytes: number;
}

export function formatQuota(quota: QuotaNumbers): string {
  return `count=${quota.count},bytes=${quota.bytes}`;
}

/** Also accepts the 3.8 format, which appends hard limits. Unparsable text means no limit. */
export function parseQuota(text: string): QuotaNumbers {
  const match = /^count=(-?\d+),bytes=(-?\d+)/.exec(text);
  return match === null ? { count: -1, bytes: -1 } : { count: Number(match[1]), bytes: Number(match[2]) };
}

export function limitsPath(path: string): string {
  return `${QUOTA_PATH}${path}/${LIMITS_NAME}`;
}

export function statsPath(path: string): string {
  return `${QUOTA_PATH}${path}/${STATS_NAME}`;
}

/**
 * The path that the limits and stats nodes under `parent` apply to; undefined outside the quota tree or for the root.
 */
export function quotaTarget(parent: string): string | undefined {
  return parent.startsWith(`${QUOTA_PATH}/`) ? parent.slice(QUOTA_PATH.length) : undefined;
}

/** The paths that have limits. */
export class QuotaPaths {
  readonly #paths = new Set<string>();
  #depthMax = 0;

  add(path: string): void {
    this.#depthMax = Math.max(this.#depthMax, depthOf(path));
    this.#paths.add(path);
  }

  delete(path: string): void {
    this.#paths.delete(path);
  }

  /** The nearest path with limits at or above `path`. */
  covering(path: string): string | undefined {
    if (this.#paths.size === 0) return undefined;
    return this.#paths.has(path) ? path : ancestorsOf(path, this.#depthMax).find((above) => this.#paths.has(above));
  }
}
