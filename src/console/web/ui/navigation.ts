import type { LucideIcon } from "lucide-react";
import type { ComponentType } from "react";
import { navigate as setLocation, useSearch } from "wouter/use-browser-location";
import { BASE_PATH } from "./base-path.ts";
import type { usePageNames } from "./messages.ts";

export interface PageEntry {
  /** A pattern such as `/topics/:topic`. */
  readonly path: string;
  readonly component: ComponentType;
  /** Puts the page in the navigation. `g` and then `key` opens it. */
  readonly nav?: {
    readonly name: keyof ReturnType<typeof usePageNames>;
    readonly icon: LucideIcon;
    readonly order: number;
    readonly key: string;
  };
}

type Query = Readonly<Record<string, string | number | undefined>>;

export function withQuery(path: string, query: Query, base = ""): string {
  const params = new URLSearchParams(base);
  for (const [name, value] of Object.entries(query)) {
    if (value === undefined) params.delete(name);
    else params.set(name, String(value));
  }
  return params.size === 0 ? path : `${path}?${params}`;
}

/** Names that may hold any character go in the query: a browser would resolve `..` in a path. */
export const links = {
  topic: (topic: string): string => `/topics/${encodeURIComponent(topic)}`,
  records: (topic: string, query: Query = {}): string => withQuery("/records", { topic, ...query }),
  subject: (subject: string, version?: number): string => withQuery("/schemas", { subject, version }),
  group: (id: string): string => withQuery("/groups", { id }),
  zookeeperGroup: (id: string): string => withQuery("/groups", { id, in: "zookeeper" }),
  broker: (id: number): string => `/brokers/${id}`,
  znode: (path: string): string => withQuery("/zookeeper", { path }),
  acls: (query: Query): string => withQuery("/acls", query),
  quotas: (user: string): string => withQuery("/quotas", { user }),
};

export function navigate(path: string, { replace = false } = {}): void {
  setLocation(BASE_PATH + path, { replace });
}

/** Changes some parameters of the page's address. Undefined removes one. */
export function setParams(query: Query, { push = false } = {}): void {
  setLocation(withQuery(location.pathname, query, location.search), { replace: !push });
}

/** Like useState, but kept in the page's address, so that a link shows the same view. */
export function useParam(name: string, initial = ""): [string, (value: string) => void] {
  const current = new URLSearchParams(useSearch()).get(name) ?? initial;
  return [current, (value) => setParams({ [name]: value === initial ? undefined : value })];
}
