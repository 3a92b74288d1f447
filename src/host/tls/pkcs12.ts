import { createHmac, X509Certificate, type KeyObject } from "node:crypto";
import { derChildren, derElements, derObjectId, derOctets, type DerElement } from "../../lib/bytes/der.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import { iterationsOf, pkcs12Bytes } from "./key-derivation.ts";
import { decrypt, decryptKey, pkcs8Key } from "./pbe.ts";
import {
  UnsupportedCipher,
  wrongPassword,
  type StoreContent,
  type StoredKey,
  type StorePasswords,
} from "./store-content.ts";

const ENCRYPTED_DATA = "1.2.840.113549.1.7.6";
const KEY_BAG = "1.2.840.113549.1.12.10.1.1";
const ENCRYPTED_KEY_BAG = "1.2.840.113549.1.12.10.1.2";
const CERTIFICATE_BAG = "1.2.840.113549.1.12.10.1.3";
const FRIENDLY_NAME = "1.2.840.113549.1.9.20";
const LOCAL_KEY_ID = "1.2.840.113549.1.9.21";
/** keytool marks trusted certificates with this attribute. */
const TRUSTED_KEY_USAGE = "2.16.840.1.113894.746875.1.1";

const MAC_DIGESTS: Readonly<Record<string, string>> = {
  "1.2.840.113549.2.5": "md5",
  "1.3.14.3.2.26": "sha1",
  "2.16.840.1.101.3.4.2.1": "sha256",
  "2.16.840.1.101.3.4.2.2": "sha384",
  "2.16.840.1.101.3.4.2.3": "sha512",
  "2.16.840.1.101.3.4.2.4": "sha224",
  "2.16.840.1.101.3.4.2.5": "sha512-224",
  "2.16.840.1.101.3.4.2.6": "sha512-256",
};

interface Bag {
  readonly type: string;
  readonly value: DerElement | undefined;
  readonly attributes: ReadonlyMap<string, DerElement | undefined>;
}

/** RFC 7292. Node's own reader opens neither trust stores nor the RC2 encryption of Java 8's keytool. */
export async function readPkcs12(bytes: Buffer, passwords: StorePasswords): Promise<StoreContent> {
  const bags = await bagsOf(bytes, passwords.store);
  const keyBags = bags.filter(({ type }) => type === KEY_BAG || type === ENCRYPTED_KEY_BAG);
  const keys: StoredKey[] = [];
  for (const bag of passwords.readsKeys ? keyBags : [])
    keys.push({ key: await keyOf(bag, passwords), alias: aliasOf(bag) });
  const certificateBags = bags.filter(({ type }) => type === CERTIFICATE_BAG);
  const isTrusted = ({ attributes }: Bag): boolean =>
    keyBags.length === 0 || attributes.has(TRUSTED_KEY_USAGE) || attributes.has(LOCAL_KEY_ID);
  return {
    format: "PKCS12",
    keys,
    certificates: certificateBags.map(certificateOf),
    trusted: certificateBags.filter(isTrusted).map(certificateOf),
  };
}

/** As in Java, the checksum is verified only if there is a password. */
async function bagsOf(bytes: Buffer, password: string | undefined): Promise<Bag[]> {
  const [, wrapper, mac] = derChildren(derElements(bytes)[0]);
  const content = derOctets(derChildren(wrapper)[1]);
  if (mac !== undefined && password !== undefined && !hasMac(content, mac, password))
    throw wrongPassword("store", password);
  const bags: Bag[] = [];
  for (const [type, value] of derChildren(derElements(content)[0]).map(derChildren)) {
    let plain: Buffer | undefined;
    if (derObjectId(type) === ENCRYPTED_DATA) {
      const [, algorithm, data] = derChildren(derChildren(derChildren(value)[0])[1]);
      plain = await decrypt(algorithm, derOctets(data), password ?? "");
    } else plain = derOctets(value);
    if (plain === undefined) throw wrongPassword("store", password);
    pushAll(bags, derChildren(derElements(plain)[0]).map(bagOf));
  }
  return bags;
}

function hasMac(content: Buffer, mac: DerElement, password: string): boolean {
  const [info, salt, count] = derChildren(mac);
  const [algorithm, value] = derChildren(info);
  const id = derObjectId(derChildren(algorithm)[0]);
  const digest = MAC_DIGESTS[id];
  if (digest === undefined) throw new UnsupportedCipher(id);
  const expected = derOctets(value);
  const derivation = { digest, password, salt: derOctets(salt), iterations: iterationsOf(count) };
  const key = pkcs12Bytes(derivation, "mac", Math.min(expected.length, 64));
  return createHmac(digest, key).update(content).digest().equals(expected);
}

function bagOf(element: DerElement): Bag {
  const [type, value, attributes] = derChildren(element);
  const pairs = attributes === undefined ? [] : derChildren(attributes).map(derChildren);
  return {
    type: derObjectId(type),
    value: derChildren(value)[0],
    attributes: new Map(pairs.map(([name, values]) => [derObjectId(name), values])),
  };
}

/** keytool gives a key the store's password whatever -keypass says, so that one is tried too. */
async function keyOf({ type, value }: Bag, passwords: StorePasswords): Promise<KeyObject> {
  if (type === KEY_BAG) return pkcs8Key(value?.encoded ?? Buffer.alloc(0));
  for (const password of new Set([passwords.store, passwords.key])) {
    const key = await decryptKey(value, password ?? "");
    if (key !== undefined) return key;
  }
  throw wrongPassword("key", passwords.key);
}

/** Java numbers the entries that have no name. */
function aliasOf({ attributes }: Bag): string {
  const name = attributes.get(FRIENDLY_NAME);
  return name === undefined ? "1" : Buffer.from(derOctets(name)).swap16().toString("utf16le");
}

function certificateOf({ value }: Bag): X509Certificate {
  return new X509Certificate(derOctets(derChildren(value)[1]));
}
