import type { KeyObject, X509Certificate } from "node:crypto";
import type { StoreOrigin } from "../tls.ts";

export interface StorePasswords {
  readonly store: string | undefined;
  readonly key: string | undefined;
  /** False for a trust store, whose private keys stay encrypted. */
  readonly readsKeys: boolean;
}

export interface StoredKey {
  readonly key: KeyObject;
  readonly alias?: string | undefined;
}

export interface StoreContent {
  readonly format: StoreOrigin["format"];
  readonly keys: readonly StoredKey[];
  readonly certificates: readonly X509Certificate[];
  /** The certificates that count in a trust store. As in Java, the issuers in a private key's chain do not. */
  readonly trusted: readonly X509Certificate[];
  /** What the store holds that may have been mistaken for a key or a certificate. */
  readonly hint?: string | undefined;
}

/** A problem whose message is safe to show. FILE in it stands for the store's path. */
export class StoreError extends Error {}

/** The store or key is encrypted in a way that can't be read, so nothing is known about the password. */
export class UnsupportedCipher extends Error {}

export class MissingPassword extends StoreError {}

export function wrongPassword(of: "store" | "key", given: string | undefined): StoreError {
  if (given === undefined) return new MissingPassword(`the ${of} is encrypted`);
  const slip = SLIPS.find(([pattern]) => pattern.test(given))?.[1];
  return new StoreError(`wrong ${of} password${slip === undefined ? "" : ` (${slip})`}`);
}

/** For a store that has opened with its own password. */
export function wrongKeyPassword({ store, key }: StorePasswords): StoreError {
  if (key === undefined || key !== store) return wrongPassword("key", key);
  return new StoreError(
    "wrong key password: the store's is right, but the key has its own. Set ssl.key.password, " +
      "or for ZooKeeper or a cluster file make them equal with keytool -keypasswd -keystore FILE -alias ALIAS",
  );
}

const SLIPS: readonly (readonly [RegExp, string])[] = [
  [/^(["']).*\1$/, "quotes around a value are part of it"],
  [/\s#/, "a comment behind a value is part of it"],
  [/\P{ASCII}/u, String.raw`a properties file is read as ISO 8859-1: write other characters as \uXXXX`],
];
