import dns from "node:dns";
import type { LookupFunction } from "node:net";

type Callback = Parameters<LookupFunction>[2];

/**
 * Runs one look-up of a name at a time, and gives its result to all who wait. A look-up cannot be canceled and only a
 * few run at once, so the retries for a name whose DNS server does not respond would otherwise queue up in front of all
 * other names. Nothing is cached: a peer may come back under another address.
 */
export function sharingLookup(lookup: LookupFunction): LookupFunction {
  const waiting = new Map<string, Callback[]>();
  return (name, options, callback) => {
    const key = JSON.stringify([name, options]);
    const callbacks = waiting.get(key);
    if (callbacks !== undefined) return void callbacks.push(callback);
    const all = [callback];
    lookup(name, options, (...result) => {
      waiting.delete(key);
      for (const each of all) each(...result);
    });
    waiting.set(key, all);
  };
}

export const sharedLookup = sharingLookup((name, options, callback) => dns.lookup(name, options, callback));
