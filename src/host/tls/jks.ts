import { timingSafeEqual, X509Certificate, type KeyObject } from "node:crypto";
import { derChildren, derElements, derObjectId, derOctets } from "../../lib/bytes/der.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import { digestOf, utf16 } from "./key-derivation.ts";
import { decryptKey, pkcs8Key } from "./pbe.ts";
import {
  StoreError,
  wrongKeyPassword,
  wrongPassword,
  type StoreContent,
  type StoredKey,
  type StorePasswords,
} from "./store-content.ts";

const FORMATS: Readonly<Record<string, "JKS" | "JCEKS">> = { feedfeed: "JKS", cececece: "JCEKS" };
const PRIVATE_KEY_ENTRY = 1;
const SECRET_KEY_ENTRY = 3;
const JKS_KEY_PROTECTION = "1.3.6.1.4.1.42.2.17.1.1";
const DIGEST_BYTES = 20;
/** The format mixes this text into its checksum. */
const CHECKSUM_SALT = Buffer.from("Mighty Aphrodite");

export function javaFormatOf(bytes: Buffer): "JKS" | "JCEKS" | undefined {
  return FORMATS[bytes.toString("hex", 0, 4)];
}

/** Reads Java's own key store formats. As in Java, the checksum is verified only if there is a password. */
export async function readJks(bytes: Buffer, passwords: StorePasswords): Promise<StoreContent> {
  const body = bytes.subarray(0, -DIGEST_BYTES);
  if (passwords.store !== undefined) {
    const checksum = digestOf("sha1", utf16(passwords.store), CHECKSUM_SALT, body);
    if (!timingSafeEqual(checksum, bytes.subarray(-DIGEST_BYTES)))
      throw new StoreError(`${wrongPassword("store", passwords.store).message}, or the file is damaged`);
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
  const keys: StoredKey[] = [];
  const certificates: X509Certificate[] = [];
  const trusted: X509Certificate[] = [];
  for (let entries = integer(4); entries > 0; entries--) {
    const kind = integer(4);
    // Such an entry is a serialized Java object of unknown length.
    if (kind === SECRET_KEY_ENTRY)
      throw new StoreError(
        "a JCEKS store with secret keys can't be read: convert it with " +
          "keytool -importkeystore -srckeystore FILE -srcstoretype JCEKS -destkeystore new.p12 -deststoretype PKCS12",
      );
    const alias = take(integer(2)).toString();
    take(8); // Its date.
    const key = kind === PRIVATE_KEY_ENTRY ? take(integer(4)) : undefined;
    const chain: X509Certificate[] = [];
    for (let left = key === undefined ? 1 : integer(4); left > 0; left--) chain.push(certificate());
    if (key !== undefined && passwords.readsKeys) keys.push({ key: await readKey(key, passwords), alias });
    pushAll(certificates, chain);
    pushAll(trusted, chain.slice(0, 1));
  }
  return { format: javaFormatOf(bytes) ?? "JKS", keys, certificates, trusted };
}

async function readKey(bytes: Buffer, passwords: StorePasswords): Promise<KeyObject> {
  const password = passwords.key;
  const [info] = derElements(bytes);
  const [algorithm, data] = derChildren(info);
  const key =
    derObjectId(derChildren(algorithm)[0]) === JKS_KEY_PROTECTION
      ? unmaskKey(derOctets(data), password ?? "")
      : await decryptKey(info, password ?? "");
  if (key === undefined) throw wrongKeyPassword(passwords);
  return key;
}

/** The key is stored between a salt and a checksum, XORed with a chain of digests that begins at the salt. */
function unmaskKey(stored: Buffer, password: string): KeyObject | undefined {
  const secret = utf16(password);
  const key = Buffer.from(stored.subarray(DIGEST_BYTES, -DIGEST_BYTES));
  let digest = stored.subarray(0, DIGEST_BYTES);
  for (const [index, byte] of key.entries()) {
    if (index % DIGEST_BYTES === 0) digest = digestOf("sha1", secret, digest);
    key[index] = byte ^ digest.readUInt8(index % DIGEST_BYTES);
  }
  return timingSafeEqual(digestOf("sha1", secret, key), stored.subarray(-DIGEST_BYTES)) ? pkcs8Key(key) : undefined;
}
