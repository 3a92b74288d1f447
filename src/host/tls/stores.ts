import type { KeyObject, X509Certificate } from "node:crypto";
import { Secret } from "../../lib/config/key.ts";
import { OperationalError, plainMessage, toError } from "../../lib/error.ts";
import type { Disk } from "../disk.ts";
import type { TlsIdentity } from "../tls.ts";
import { JKS_MAGIC, readJks } from "./jks.ts";
import { readPem } from "./pem.ts";
import { StoreError, type StoreContent, type StorePasswords } from "./store-content.ts";
import { isSignedBy } from "./trust.ts";

/** A bundle of every public authority has about 250 KB. */
export const STORE_BYTES_MAX = 4 * 1024 * 1024;

/** A key store or trust store, or a part of one. The format (PEM, PKCS12 or JKS) is recognised from the content. */
export type StoreSource = {
  /** The config that names the store, for messages. */
  readonly setting: string;
  readonly password?: Secret | undefined;
} & ({ readonly path: string } | { readonly pem: Secret });

type Files = Pick<Disk, "readFile">;

/**
 * The first private key in the sources that has a certificate there, with its chain. `keyPassword` defaults to the
 * store's password. Throws ERR_TLS_STORE.
 */
export async function loadIdentity(
  disk: Files,
  sources: readonly StoreSource[],
  keyPassword?: Secret,
): Promise<TlsIdentity> {
  const keys: KeyObject[] = [];
  const certificates: X509Certificate[] = [];
  for (const source of sources) {
    const store = passwordOf(source);
    const content = await open(disk, source, { store, key: keyPassword?.reveal() ?? store, readsKeys: true });
    keys.push(...content.keys);
    certificates.push(...content.certificates);
  }
  for (const key of keys) {
    const own = certificates.find((certificate) => certificate.checkPrivateKey(key));
    if (own === undefined) continue;
    const pem = key.export({ type: "pkcs8", format: "pem" }).toString();
    return { key: new Secret(pem), chain: chainOf(own, certificates).map(String) };
  }
  const lack = keys.length === 0 ? "no private key" : "no certificate for the private key";
  throw new OperationalError("ERR_TLS_STORE", `${sources.map(nameOf).join(" and ")}: found ${lack}`);
}

/** The certificates that a trust store trusts, in PEM format. Throws ERR_TLS_STORE. */
export async function loadTrusted(disk: Files, source: StoreSource): Promise<string[]> {
  const { trusted } = await open(disk, source, { store: passwordOf(source), key: undefined, readsKeys: false });
  if (trusted.length === 0) throw new OperationalError("ERR_TLS_STORE", `${nameOf(source)}: found no certificate`);
  return trusted.map(String);
}

function chainOf(own: X509Certificate, certificates: readonly X509Certificate[]): X509Certificate[] {
  const chain = [own];
  for (const last of chain) {
    const issuer = certificates.find((other) => isSignedBy(last, other));
    if (issuer !== undefined && !chain.some((known) => known.raw.equals(issuer.raw))) chain.push(issuer);
  }
  return chain;
}

function passwordOf({ password }: StoreSource): string | undefined {
  return password?.reveal() === "" ? undefined : password?.reveal();
}

function nameOf(source: StoreSource): string {
  return "path" in source ? `${source.setting} (${source.path})` : source.setting;
}

async function open(disk: Files, source: StoreSource, passwords: StorePasswords): Promise<StoreContent> {
  const fail = (what: string): never => {
    throw new OperationalError("ERR_TLS_STORE", `${nameOf(source)}: ${what}`);
  };
  const bytes =
    "pem" in source
      ? Buffer.from(source.pem.reveal())
      : await disk
          .readFile(source.path, STORE_BYTES_MAX)
          .catch((error: unknown) => fail(`the file can't be read: ${plainMessage(toError(error))}`));
  try {
    return await parse(bytes, passwords);
  } catch (error) {
    // Other messages come from parsers, and might quote the content.
    return fail(error instanceof StoreError ? error.message : "the content is damaged, or is not PEM, PKCS12 or JKS");
  }
}

const DER_SEQUENCE = 0x30;

async function parse(bytes: Buffer, passwords: StorePasswords): Promise<StoreContent> {
  if (bytes.length >= 4 && bytes.readUInt32BE(0) === JKS_MAGIC) return readJks(bytes, passwords);
  if (bytes[0] === DER_SEQUENCE && !bytes.includes("-----BEGIN "))
    return (await import("./pkcs12.ts")).readPkcs12(bytes, passwords);
  if (!bytes.includes("-----BEGIN ")) throw new StoreError("the content is not PEM, PKCS12 or JKS");
  return readPem(bytes.toString("latin1"), passwords);
}
