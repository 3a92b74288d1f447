import { createPrivateKey, type X509Certificate } from "node:crypto";
import { rootCertificates } from "node:tls";
import { USER_FILE_BYTES_MAX, type Disk } from "../../../host/disk.ts";
import { subjectOf, issuerOf } from "../../../host/tls/peer-certificate.ts";
import { loadIdentity, loadTrusted, type StoreSource } from "../../../host/tls/stores.ts";
import { isSignedBy, namesIssuer, parseCertificates, pathOf } from "../../../host/tls/trust.ts";
import { must } from "../../../lib/assert.ts";
import { DER_SEQUENCE, derChildren, derElements, derObjectId } from "../../../lib/bytes/der.ts";
import { Secret } from "../../../lib/config/key.ts";
import { OperationalError, plainMessage, toError } from "../../../lib/error.ts";
import { decodeLeniently, decodeText, textLines } from "../../../lib/text/text-file.ts";
import type { CertificateSpec } from "../cluster-file/spec.ts";
import { certificateIn } from "../security/certificates.ts";

/** Reads the certificates that the cluster file names, in the forms in which authorities hand them out. */

type Files = Pick<Disk, "readFile">;

export interface OwnCertificate {
  /** Unencrypted. */
  readonly key: string;
  /** The key's own certificate first, and the root last. */
  readonly chain: readonly X509Certificate[];
}

/** Throws ERR_TLS_STORE. */
export async function readCertificate(disk: Files, spec: CertificateSpec, nowMs: number): Promise<OwnCertificate> {
  const password = spec.passwordFile === undefined ? undefined : await readPassword(disk, spec.passwordFile);
  const sourceOf = (setting: "file" | "key" | "chain" | "authority"): StoreSource[] => {
    const path = spec[setting];
    return path === undefined
      ? []
      : [{ setting, path, password, passwordAdvice: "name a file with its password as passwordFile" }];
  };
  const files = asStores(disk);
  const identity = await loadIdentity(
    files,
    (["file", "key", "chain", "authority"] as const).flatMap(sourceOf),
    undefined,
    { prefersNewest: true },
  );
  const { trusted: named } = await loadTrusted(files, sourceOf("authority")[0]);
  const found = parseCertificates(identity.chain);
  const last = must(found.at(-1), "a certificate");
  const isComplete = namesIssuer(last, last);
  const roots = parseCertificates(named ?? (isComplete ? [last.toString()] : rootCertificates));
  const anchors = roots.filter(
    (root) => namesIssuer(root, root) && (named !== undefined || isComplete || root.validToDate.getTime() > nowMs),
  );
  // A public authority's last certificate may be a newer root that an older one has signed, for clients that know only that.
  const [whole, shortest] = [pathOf([last], anchors), pathOf(found, anchors)];
  const key = identity.key.reveal();
  if (whole.isAnchored) return { key, chain: [...found.slice(0, -1), ...whole.path] };
  if (shortest.isAnchored) return { key, chain: shortest.path };
  throw new OperationalError(
    "ERR_TLS_STORE",
    isComplete
      ? `${spec.file}: its root authority ${subjectOf(last)} is not in ${spec.authority}`
      : `${spec.file}: the certificate of ${issuerOf(last)}, which signed ${subjectOf(last)}, is missing: ` +
          "name the intermediate authorities' file as chain, and the root's as authority",
  );
}

/** Leaves out those that have signed another in the file: a chain's root would admit far more clients. Throws ERR_TLS_STORE. */
export async function readAuthorities(disk: Files, path: string): Promise<readonly X509Certificate[]> {
  const source = { setting: "clientAuthority", path, passwordAdvice: "export the authority's certificate as PEM" };
  const all = parseCertificates((await loadTrusted(asStores(disk), source)).trusted);
  return all.filter((one) => !all.some((other) => other.subject !== one.subject && isSignedBy(other, one)));
}

async function readPassword(disk: Files, path: string): Promise<Secret> {
  const bytes = await disk.readFile(path, USER_FILE_BYTES_MAX).catch((error: unknown) => {
    const reason = plainMessage(toError(error));
    throw new OperationalError("ERR_TLS_STORE", `passwordFile (${path}): the file can't be read: ${reason}`);
  });
  return new Secret(textLines(decodeText(bytes, path))[0] ?? "");
}

/** Turns DER, PKCS7 and UTF-16 into PEM. Servers read none of these, because Kafka does not. */
function asStores(disk: Files): Files {
  return {
    async readFile(path, bytesMax) {
      const bytes = await disk.readFile(path, bytesMax);
      const text = bytes[0] === DER_SEQUENCE ? fromDer(bytes) : fromText(decodeLeniently(bytes));
      return text === undefined ? bytes : Buffer.from(text);
    },
  };
}

/** Windows puts a PKCS7 bundle under the label CERTIFICATE. */
const CERTIFICATES_BLOCK = /-----BEGIN (PKCS7|PKCS #7 SIGNED DATA|CERTIFICATE)-----([^-]*)-----END \1-----/g;

function fromText(text: string): string | undefined {
  if (!text.includes("-----BEGIN ")) return undefined;
  return text.replace(CERTIFICATES_BLOCK, (block, _, body: string) => fromDer(Buffer.from(body, "base64")) ?? block);
}

const SIGNED_DATA = "1.2.840.113549.1.7.2";
const CERTIFICATES_TAG = 0xa0;

/** Undefined for anything else, such as PKCS12. Source: RFC 2315, section 9.1. */
function fromDer(bytes: Buffer): string | undefined {
  const certificate = certificateIn(bytes);
  if (certificate !== undefined) return certificate.toString();
  for (const type of ["pkcs8", "pkcs1", "sec1"] as const) {
    const key = attempt(() => createPrivateKey({ key: bytes, format: "der", type }));
    if (key !== undefined) return key.export({ type: "pkcs8", format: "pem" });
  }
  return attempt(() => {
    const [type, content] = derChildren(derElements(bytes)[0]);
    if (derObjectId(type) !== SIGNED_DATA) return undefined;
    const certificates = derChildren(derChildren(content)[0]).find(({ tag }) => tag === CERTIFICATES_TAG);
    return derChildren(certificates)
      .map(({ encoded }) => certificateIn(encoded)?.toString() ?? "")
      .join("");
  });
}

/** The stores' reader explains what these bytes are not. */
function attempt<T>(parse: () => T): T | undefined {
  try {
    return parse();
  } catch {
    return undefined;
  }
}
