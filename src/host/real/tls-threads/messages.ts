import { Secret } from "../../../lib/config/key.ts";
import { errorCode, isOperational, OperationalError, relayed } from "../../../lib/error.ts";
import type { TlsAcceptOptions, TlsConnectOptions, TlsCredentials, TlsIdentity } from "../../tls.ts";

/** Credentials as plain data. */
export interface PlainCredentials extends Omit<TlsCredentials, "identity"> {
  /** The same for all copies of one object, so that a thread can reuse what it has derived. */
  readonly id: number;
  readonly identity: (Omit<TlsIdentity, "key"> & { readonly key: string }) | undefined;
}

export type Handshake =
  | { readonly side: "server"; readonly options: Omit<TlsAcceptOptions, "credentials"> }
  | { readonly side: "client"; readonly options: Omit<TlsConnectOptions, "credentials"> };

/** To the thread, about one connection. Byte counts are totals since its handshake. */
export type Command =
  | {
      readonly kind: "open";
      readonly fd: number;
      readonly credentials: PlainCredentials;
      readonly handshake: Handshake;
    }
  /** The thread reads until it has passed on this much. */
  | { readonly kind: "allow"; readonly bytes: number }
  | { readonly kind: "end" | "destroy" | "reset" };

/** From the thread. */
export type Report =
  | { readonly kind: "secured"; readonly certificate: Uint8Array | undefined }
  /** The kernel has taken this much. */
  | { readonly kind: "written"; readonly bytes: number }
  | { readonly kind: "end" }
  | { readonly kind: "closed"; readonly error: PlainError | undefined };

/** How many written bytes the thread reports at a time. */
export const WRITTEN_STEP_BYTES = 512 * 1024;

const ids = new WeakMap<TlsCredentials, number>();
let lastId = 0;

export function plainCredentials(credentials: TlsCredentials): PlainCredentials {
  const id = ids.get(credentials) ?? ++lastId;
  ids.set(credentials, id);
  const { identity } = credentials;
  return { ...credentials, id, identity: identity && { ...identity, key: identity.key.reveal() } };
}

export function credentialsOf(plain: PlainCredentials): TlsCredentials {
  const { identity } = plain;
  return { ...plain, identity: identity && { ...identity, key: new Secret(identity.key) } };
}

/** An error loses its code on the way between threads. */
export interface PlainError {
  readonly code: string;
  readonly message: string;
}

export function plainError(error: Error): PlainError {
  return { code: (isOperational(error) ? errorCode(error) : undefined) ?? "ERR_THREAD", message: error.message };
}

export function errorOf({ code, message }: PlainError): Error {
  return new OperationalError(relayed(code), message);
}
