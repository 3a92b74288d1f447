import { X509Certificate } from "node:crypto";
import { Secret } from "../../lib/config/key.ts";
import { DER_SEQUENCE, derChildren, derElements } from "../../lib/bytes/der.ts";
import { OperationalError, plainMessage, toError } from "../../lib/error.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import type { Disk } from "../disk.ts";
import type { StoreOrigin, TlsCredentials, TlsIdentity } from "../tls.ts";
import { javaFormatOf, readJks } from "./jks.ts";
import { subjectOf } from "./peer-certificate.ts";
import { readPem } from "./pem.ts";
import {
  MissingPassword,
  StoreError,
  UnsupportedCipher,
  type StoreContent,
  type StorePasswords,
} from "./store-content.ts";
import { isSignedBy } from "./trust.ts";

/** A bundle of every public authority has about 250 KB. */
export const STORE_BYTES_MAX = 4 * 1024 * 1024;

/** A key store or trust store, or a part of one. The format is recognised from the content. */
export type StoreSource = {
  /** The config that names the store, for messages. */
  readonly setting: string;
  readonly password?: Secret | undefined;
  /** What to do if it is encrypted and has no password. */
  readonly passwordAdvice?: string;
} & ({ readonly path: string } | { readonly pem: Secret });

type Files = Pick<Disk, "readFile">;

/**
 * The first private key in the sources that has a certificate there, with its chain. `keyPassword` defaults to the
 * store's password. With `prefersNewest`, a renewed certificate wins over an earlier one in the sources. Throws ERR_TLS_STORE.
 */
export async function loadIdentity(
  disk: Files,
  sources: readonly StoreSource[],
  keyPassword?: Secret,
  { prefersNewest = false } = {},
): Promise<TlsIdentity> {
  const stores: (StoreContent & { readonly origin: StoreOrigin })[] = [];
  for (const source of sources) {
    const store = passwordOf(source);
    const content = await open(disk, source, { store, key: keyPassword?.reveal() ?? store, readsKeys: true });
    stores.push({ ...content, origin: originOf(source, content) });
  }
  const name = sources.map(nameOf).join(" and ");
  const certificates = stores.flatMap((store) => store.certificates);
  if (prefersNewest) certificates.sort((a, b) => b.validToDate.getTime() - a.validToDate.getTime());
  // A store may still hold the DSA key of a first attempt, which can't be used.
  const keys = stores
    .flatMap((store) => store.keys.map((stored) => ({ ...stored, origin: store.origin })))
    .toSorted((a, b) => Number(a.key.asymmetricKeyType === "dsa") - Number(b.key.asymmetricKeyType === "dsa"));
  for (const { key, alias, origin } of keys) {
    const own = certificates.find((certificate) => certificate.checkPrivateKey(key));
    if (own === undefined) continue;
    const pem = key.export({ type: "pkcs8", format: "pem" });
    return {
      key: new Secret(pem),
      chain: chainOf(own, certificates).map(String),
      keyStore: { ...origin, name, alias },
    };
  }
  const lack = keys.length === 0 ? "no private key" : "no certificate for the private key";
  const [first] = certificates;
  const hint =
    stores.find((store) => store.hint !== undefined)?.hint ??
    (first &&
      (keys.length === 0
        ? "it holds only certificates, as a trust store does"
        : `the certificate ${subjectOf(first)} is for another key: use the key from which its request was made`));
  throw new OperationalError("ERR_TLS_STORE", `${name}: found ${lack}${hint === undefined ? "" : `; ${hint}`}`);
}

/** The certificates that a trust store trusts. Throws ERR_TLS_STORE. */
export async function loadTrusted(
  disk: Files,
  source: StoreSource | undefined,
): Promise<Pick<TlsCredentials, "trusted" | "trustStore">> {
  if (source === undefined) return { trusted: undefined };
  const content = await open(disk, source, { store: passwordOf(source), key: undefined, readsKeys: false });
  if (content.trusted.length > 0)
    return { trusted: content.trusted.map(String), trustStore: originOf(source, content) };
  const hint = content.hint === undefined ? "" : `; ${content.hint}`;
  throw new OperationalError("ERR_TLS_STORE", `${nameOf(source)}: found no certificate${hint}`);
}

function originOf(source: StoreSource, { format }: StoreContent): StoreOrigin {
  return { name: nameOf(source), path: "path" in source ? source.path : undefined, format };
}

function chainOf(own: X509Certificate, certificates: readonly X509Certificate[]): X509Certificate[] {
  const chain = [own];
  for (const last of chain) {
    const issuer = certificates.find((other) => last.checkIssued(other) && isSignedBy(last, other));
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
  const withPath = (text: string): string =>
    "path" in source ? text.replaceAll(" FILE", () => ` ${shellWord(source.path)}`) : text;
  try {
    const content = await parse(bytes, passwords);
    return { ...content, hint: content.hint && withPath(content.hint) };
  } catch (error) {
    if (error instanceof MissingPassword)
      return fail(`${error.message}: ${source.passwordAdvice ?? "set its password"}`);
    if (error instanceof StoreError) return fail(withPath(error.message));
    if (error instanceof UnsupportedCipher) return fail(withPath(cipherProblem(error, bytes)));
    // Other messages come from parsers, and might quote the content.
    return fail(`the content is damaged, or is not ${FORMATS}`);
  }
}

const FORMATS = "PEM, PKCS12, JKS or JCEKS";
const PEM_START = "-----BEGIN ";

function cipherProblem({ message: algorithm }: UnsupportedCipher, bytes: Buffer): string {
  const command = bytes.includes(PEM_START)
    ? "openssl pkey -provider legacy -provider default -aes256 -in FILE -out new.key"
    : "openssl pkcs12 -legacy -aes256 -in FILE -out new.pem";
  return `it is encrypted with the unsupported algorithm ${algorithm}, so its password can't be checked: convert it with ${command}`;
}

async function parse(bytes: Buffer, passwords: StorePasswords): Promise<StoreContent> {
  if (javaFormatOf(bytes) !== undefined) return readJks(bytes, passwords);
  if (bytes.includes(PEM_START)) return readPem(bytes.toString("latin1"), passwords);
  if (bytes[0] !== DER_SEQUENCE) throw new StoreError(`the content is not ${FORMATS}`);
  const [first] = derChildren(derElements(bytes)[0]);
  if (first?.encoded.equals(PKCS12_VERSION) === true) return (await import("./pkcs12.ts")).readPkcs12(bytes, passwords);
  throw new StoreError(
    isCertificate(bytes)
      ? "it is a certificate in DER form: convert it with openssl x509 -inform DER -in FILE -out new.pem"
      : `the content is not ${FORMATS}: convert a key in DER form with openssl pkey -inform DER -in FILE -out new.key`,
  );
}

const PKCS12_VERSION = Buffer.of(0x02, 0x01, 0x03);

function isCertificate(bytes: Buffer): boolean {
  try {
    return new X509Certificate(bytes).raw.length > 0;
  } catch {
    return false;
  }
}
