import process from "node:process";
import { OperationalError } from "../../lib/error.ts";
import type { ClientAuth, TlsCredentials } from "../tls.ts";

/** A store may name the few public authorities that its clients use. One with more is a copy of a system's list. */
export const PUBLIC_AUTHORITIES_MAX = 10;

/** The names of a port's configs, for messages. */
export interface ClientAuthKeys {
  readonly trustStore: string;
  readonly clientAuth: string;
}

/**
 * Anyone can get a certificate from a public authority, so a port that identifies its clients by their certificates must
 * name the authorities that it means. Throws ERR_TLS_SETTINGS.
 */
export function checkClientAuthorities(
  { trusted, trustStore }: Pick<TlsCredentials, "trusted" | "trustStore">,
  clientAuth: ClientAuth,
  keys: ClientAuthKeys,
): void {
  if (clientAuth === "none") return;
  if (trusted === undefined) throw new OperationalError("ERR_TLS_SETTINGS", missingClientAuthorities(keys));
  if (trusted.length <= PUBLIC_AUTHORITIES_MAX) return;
  const count = countPublic(trusted);
  if (count > PUBLIC_AUTHORITIES_MAX)
    throw new OperationalError(
      "ERR_TLS_SETTINGS",
      `${trustStore?.name ?? "its trust store"} holds ${count} public authorities, so anyone could get a certificate ` +
        `that is accepted: ${remedy(keys)}`,
    );
}

export function missingClientAuthorities(keys: ClientAuthKeys): string {
  return `it asks clients for certificates, but has no trust store to check them against: ${remedy(keys)}`;
}

function remedy({ trustStore, clientAuth }: ClientAuthKeys): string {
  return `set ${trustStore} to a store with only the authorities of your own certificates, or set ${clientAuth}=none`;
}

function countPublic(trusted: readonly string[]): number {
  const known = new Set(process.getBuiltinModule("node:tls").rootCertificates.map(withoutSpace));
  return trusted.filter((pem) => known.has(withoutSpace(pem))).length;
}

function withoutSpace(pem: string): string {
  return pem.replaceAll(/\s/g, "");
}
