import { isWildcardAddress } from "../../../host/net.ts";
import { splitList } from "../../../kafka/config/listeners.ts";
import { isLoopback } from "../../../lib/network/address.ts";
import { namesOwnHost, OWN_ADDRESS } from "../cluster-file/own-address.ts";
import type { AdoptedService, HostSpec } from "../cluster-file/spec.ts";
import type { SavedHost } from "../saved-state/schema.ts";
import { inherit, type Inheritance } from "./inherit.ts";

/** The original of a server that replaces one of a lost cluster. Undefined if that was not adopted. */
export function inheritSaved(
  hosts: readonly SavedHost[],
  node: HostSpec,
  service: AdoptedService,
): Inheritance | undefined {
  const own = hosts.find(({ id }) => id === node.id);
  const donors = (own === undefined ? hosts : [own])
    .flatMap((host) => host[service] ?? [])
    .map(({ settings, variables, environmentFiles }) => ({
      original: {
        settings: new Map(Object.entries(settings)),
        variables: new Map(Object.entries(variables)),
        environmentFiles,
      },
      hostOnly: [],
    }));
  if (donors.length === 0) return undefined;
  const inherited = inherit(donors);
  if (own?.address === node.address) return inherited;
  // In a drill the earlier servers still run, and the new ones must not advertise their names.
  const named = [...inherited.original.settings].filter(([key, value]) => namesOwnHost(key) && namesMachine(value));
  return { ...inherited, outdated: named.map(([key]) => key) };
}

function namesMachine(value: string): boolean {
  const hosts = splitList(value).map((entry) => /:\/\/\[?(.*?)\]?:\d+$/.exec(entry)?.[1] ?? entry);
  return hosts.some((host) => !["", OWN_ADDRESS].includes(host) && !isWildcardAddress(host) && !isLoopback(host));
}
