import type { KeyObject, X509Certificate } from "node:crypto";

export interface StorePasswords {
  readonly store: string | undefined;
  readonly key: string | undefined;
  /** False for a trust store, whose private keys stay encrypted. */
  readonly readsKeys: boolean;
}

export interface StoreContent {
  readonly keys: readonly KeyObject[];
  readonly certificates: readonly X509Certificate[];
  /** The certificates that count in a trust store. As in Java, the issuers in a private key's chain do not. */
  readonly trusted: readonly X509Certificate[];
}

/** A problem whose message is safe to show. */
export class StoreError extends Error {}

export function wrongPassword(of: "store" | "key", given: string | undefined): StoreError {
  return new StoreError(given === undefined ? `the ${of} is encrypted: set its password` : `wrong ${of} password`);
}
