import { createPrivateKey, X509Certificate, type KeyObject } from "node:crypto";
import { derElements } from "../../lib/bytes/der.ts";
import { openSslBytes } from "./key-derivation.ts";
import { cipherNamed, decryptKey, decryptSequence } from "./pbe.ts";
import { wrongPassword, type StoreContent, type StoredKey, type StorePasswords } from "./store-content.ts";

const BLOCK = /-----BEGIN ([A-Z0-9 ]{1,40})-----((?:[^-]|-(?!-))*)-----END \1-----/g;

/** The header of OpenSSL's older encrypted keys. The IV has 8 bytes, or 16 for these ciphers. */
const DEK_INFO = /DEK-Info:\s*(?:((?:AES|ARIA|CAMELLIA|SEED|SM4)[\w-]{1,20}),(\w{32})|([\w-]{1,30}),(\w{16}))/;

/** By label: blocks that are easily taken for a key or a certificate. */
const HINTS: readonly (readonly [RegExp, string])[] = [
  [/BEGIN (NEW )?CERTIFICATE REQUEST/, "it holds a signing request: add the certificate that was issued for it"],
  [/BEGIN PKCS7/, "it holds a PKCS7 bundle: convert that with openssl pkcs7 -print_certs -in FILE"],
  [/BEGIN OPENSSH/, "it holds an SSH key: convert a copy with ssh-keygen -p -m PKCS8 -f FILE"],
];

/** Reads certificates and private keys. Line breaks are optional, because a properties file drops them. */
export async function readPem(text: string, passwords: StorePasswords): Promise<StoreContent> {
  const keys: StoredKey[] = [];
  const certificates: X509Certificate[] = [];
  for (const [, label = "", body = ""] of text.matchAll(BLOCK)) {
    if (label.endsWith("CERTIFICATE")) certificates.push(new X509Certificate(Buffer.from(body, "base64")));
    else if (/(?<!OPENSSH )PRIVATE KEY$/.test(label) && passwords.readsKeys) {
      const key = await readKey(label, body, passwords.key ?? "");
      if (key === undefined) throw wrongPassword("key", passwords.key);
      keys.push({ key });
    }
  }
  const isCut = /-----BEGIN /.test(text.replace(BLOCK, ""));
  const hint =
    HINTS.find(([pattern]) => pattern.test(text))?.[1] ??
    (isCut ? "a BEGIN line has no END line; in a properties file, end each line but the last with \\" : undefined);
  return { format: "PEM", keys, certificates, trusted: certificates, hint };
}

/** Undefined if the password is wrong. */
async function readKey(label: string, body: string, password: string): Promise<KeyObject | undefined> {
  const header = DEK_INFO.exec(body);
  const data = Buffer.from(header === null ? body : body.slice(header.index + header[0].length), "base64");
  if (label.startsWith("ENCRYPTED")) return decryptKey(derElements(data)[0], password);
  if (header === null) return plainKey(label, data);
  const { name, keyBytes } = cipherNamed((header[1] ?? header[3] ?? "").toLowerCase());
  const iv = Buffer.from(header[2] ?? header[4] ?? "", "hex");
  const plain = await decryptSequence({ name, key: openSslBytes(password, iv.subarray(0, 8), keyBytes), iv }, data);
  return plain && plainKey(label, plain);
}

function plainKey(label: string, der: Buffer): KeyObject {
  const lines = der.toString("base64").replace(/.{1,64}/g, "$&\n");
  return createPrivateKey(`-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`);
}
