import { createHash, createPrivateKey, timingSafeEqual, X509Certificate, type KeyObject } from "node:crypto";
import { derChildren, derElements } from "../../lib/der.ts";
import { StoreError, wrongPassword, type StoreContent, type StorePasswords } from "./store-content.ts";

export const JKS_MAGIC = 0xfeed_feed;
const PRIVATE_KEY_ENTRY = 1;
const DIGEST_BYTES = 20;
/** The format mixes this text into its checksum. */
const CHECKSUM_SALT = Buffer.from("Mighty Aphrodite");

/** Reads Java's own key store format. As in Java, the checksum is verified only if there is a password. */
export function readJks(bytes: Buffer, passwords: StorePasswords): StoreContent {
  const body = bytes.subarray(0, -DIGEST_BYTES);
  if (passwords.store !== undefined) {
    const checksum = sha1(utf16(passwords.store), CHECKSUM_SALT, body);
    if (!timingSafeEqual(checksum, bytes.subarray(-DIGEST_BYTES)))
      throw new StoreError("wrong store password, or the file is damaged");
  }
  let at = 4;
  const take = (length: number): Buffer => {
    if (at + length > body.length) throw new RangeError("the store ends early");
    return body.subarray(at, (at += length));
  };
  const integer = (length: number): number => take(length).readUIntBE(0, length);
  const version = integer(4);
  const certificate = (): X509Certificate => {
    if (version > 1) take(integer(2)); // Its type, which is always X.509.
    return new X509Certificate(take(integer(4)));
  };
  const keys: KeyObject[] = [];
  const certificates: X509Certificate[] = [];
  const trusted: X509Certificate[] = [];
  for (let entries = integer(4); entries > 0; entries--) {
    const kind = integer(4);
    take(integer(2) + 8); // Its alias and date.
    const key = kind === PRIVATE_KEY_ENTRY ? take(integer(4)) : undefined;
    const chain: X509Certificate[] = [];
    for (let left = key === undefined ? 1 : integer(4); left > 0; left--) chain.push(certificate());
    if (key !== undefined && passwords.readsKeys) keys.push(decryptKey(key, passwords.key));
    certificates.push(...chain);
    trusted.push(...chain.slice(0, 1));
  }
  return { keys, certificates, trusted };
}

/** The key is stored between a salt and a checksum, XORed with a chain of digests that begins at the salt. */
function decryptKey(info: Buffer, password: string | undefined): KeyObject {
  const stored = derChildren(derElements(info)[0])[1]?.content ?? Buffer.alloc(0);
  const secret = utf16(password ?? "");
  const key = Buffer.from(stored.subarray(DIGEST_BYTES, -DIGEST_BYTES));
  let digest = stored.subarray(0, DIGEST_BYTES);
  for (const [index, byte] of key.entries()) {
    if (index % DIGEST_BYTES === 0) digest = sha1(secret, digest);
    key[index] = byte ^ digest.readUInt8(index % DIGEST_BYTES);
  }
  if (!timingSafeEqual(sha1(secret, key), stored.subarray(-DIGEST_BYTES))) throw wrongPassword("key", password);
  return createPrivateKey({ key, format: "der", type: "pkcs8" });
}

function utf16(text: string): Buffer {
  return Buffer.from(text, "utf16le").swap16();
}

function sha1(...parts: readonly Buffer[]): Buffer {
  return createHash("sha1").update(Buffer.concat(parts)).digest();
}
