import { createPrivateKey, getCipherInfo, pbkdf2Sync, type KeyObject } from "node:crypto";
import {
  DER_INTEGER,
  DER_SEQUENCE,
  derChildren,
  derElements,
  derInteger,
  derObjectId,
  derOctets,
  type DerElement,
} from "../../lib/bytes/der.ts";
import { errorCode } from "../../lib/error.ts";
import { decipher, type Cipher } from "./ciphers.ts";
import { iterationsOf, jceksBytes, pkcs12Bytes, repeatedDigest } from "./key-derivation.ts";
import { UnsupportedCipher } from "./store-content.ts";

/** Password-based encryption, as in PKCS8 keys and in PKCS12 and JCEKS stores. Sources: RFC 8018, RFC 7292. */

/** Undefined if the password is wrong. The plaintext is always one ASN.1 sequence. Throws UnsupportedCipher. */
export async function decrypt(
  algorithm: DerElement | undefined,
  data: Buffer,
  password: string,
): Promise<Buffer | undefined> {
  return decryptSequence(cipherOf(algorithm, password), data);
}

/** One wrong key in 256 gives valid padding, so the structure is checked too. */
export async function decryptSequence(cipher: Cipher, data: Buffer): Promise<Buffer | undefined> {
  const plain = await decipher(cipher, data);
  try {
    const [whole, ...rest] = derElements(plain ?? Buffer.alloc(0));
    return whole?.tag === DER_SEQUENCE && rest.length === 0 && derChildren(whole).length > 0 ? plain : undefined;
  } catch {
    return undefined;
  }
}

/** Decrypts an EncryptedPrivateKeyInfo. Undefined if the password is wrong. Throws UnsupportedCipher. */
export async function decryptKey(info: DerElement | undefined, password: string): Promise<KeyObject | undefined> {
  const [algorithm, data] = derChildren(info);
  try {
    const key = await decrypt(algorithm, derOctets(data), password);
    return key && pkcs8Key(key);
  } catch (error) {
    if (!(error instanceof UnsupportedCipher)) throw error;
    // OpenSSL has further algorithms, such as scrypt and Camellia.
    try {
      return createPrivateKey({ key: info?.encoded ?? "", format: "der", type: "pkcs8", passphrase: password });
    } catch (refusal) {
      if (errorCode(refusal) === "ERR_OSSL_BAD_DECRYPT") return undefined;
      throw error;
    }
  }
}

export function pkcs8Key(key: Buffer): KeyObject {
  return createPrivateKey({ key, format: "der", type: "pkcs8" });
}

const PBES2 = "1.2.840.113549.1.5.13";
const PBKDF2 = "1.2.840.113549.1.5.12";
const JCEKS = "1.3.6.1.4.1.42.2.19.1";

const PBES1: Readonly<Record<string, readonly [digest: string, cipher: string]>> = {
  "1.2.840.113549.1.5.3": ["md5", "des-cbc"],
  "1.2.840.113549.1.5.6": ["md5", "rc2-cbc"],
  "1.2.840.113549.1.5.10": ["sha1", "des-cbc"],
  "1.2.840.113549.1.5.11": ["sha1", "rc2-cbc"],
};

const PKCS12: Readonly<Record<string, readonly [cipher: string, keyBytes: number]>> = {
  "1.2.840.113549.1.12.1.1": ["rc4", 16],
  "1.2.840.113549.1.12.1.2": ["rc4", 5],
  "1.2.840.113549.1.12.1.3": ["des-ede3-cbc", 24],
  "1.2.840.113549.1.12.1.4": ["des-ede-cbc", 16],
  "1.2.840.113549.1.12.1.5": ["rc2-cbc", 16],
  "1.2.840.113549.1.12.1.6": ["rc2-cbc", 5],
};

function cipherOf(algorithm: DerElement | undefined, password: string): Cipher {
  const [type, parameters] = derChildren(algorithm);
  const id = derObjectId(type);
  const [pbes1, pkcs12] = [PBES1[id], PKCS12[id]];
  if (id === PBES2) return pbes2Cipher(parameters, password);
  if (pbes1 === undefined && pkcs12 === undefined && id !== JCEKS) throw new UnsupportedCipher(id);
  const [saltElement, count] = derChildren(parameters);
  const [salt, iterations] = [derOctets(saltElement), iterationsOf(count)];
  if (pkcs12 !== undefined) {
    const derivation = { digest: "sha1", password, salt, iterations };
    return { name: pkcs12[0], key: pkcs12Bytes(derivation, "key", pkcs12[1]), iv: pkcs12Bytes(derivation, "iv", 8) };
  }
  const bytes =
    pbes1 === undefined
      ? jceksBytes(password, salt, iterations)
      : repeatedDigest(pbes1[0], Buffer.concat([Buffer.from(password), salt]), iterations).subarray(0, 16);
  return { name: pbes1?.[1] ?? "des-ede3-cbc", key: bytes.subarray(0, -8), iv: bytes.subarray(-8) };
}

const HMAC_DIGESTS: Readonly<Record<string, string>> = {
  "1.2.840.113549.2.6": "md5",
  "1.2.840.113549.2.7": "sha1",
  "1.2.840.113549.2.8": "sha224",
  "1.2.840.113549.2.9": "sha256",
  "1.2.840.113549.2.10": "sha384",
  "1.2.840.113549.2.11": "sha512",
  "1.2.840.113549.2.12": "sha512-224",
  "1.2.840.113549.2.13": "sha512-256",
};

const RC2_CBC = "1.2.840.113549.3.2";

function pbes2Cipher(parameters: DerElement | undefined, password: string): Cipher {
  const [[kdf, kdfParameters] = [], [type, iv] = []] = derChildren(parameters).map(derChildren);
  const [salt, cost, ...more] = derChildren(kdfParameters);
  const [kdfId, id] = [derObjectId(kdf), derObjectId(type)];
  if (kdfId !== PBKDF2) throw new UnsupportedCipher(kdfId);
  const stated = more.find(({ tag }) => tag === DER_INTEGER);
  const { name, keyBytes } = id === RC2_CBC ? { name: "rc2-cbc", keyBytes: rc2KeyBytes(stated) } : cipherNamed(id);
  const hmac = more.find(({ tag }) => tag === DER_SEQUENCE);
  const hmacId = hmac && derObjectId(derChildren(hmac)[0]);
  const digest = hmacId === undefined ? "sha1" : HMAC_DIGESTS[hmacId];
  if (digest === undefined) throw new UnsupportedCipher(hmacId);
  const key = pbkdf2Sync(password, derOctets(salt), iterationsOf(cost), keyBytes, digest);
  return { name, key, iv: derOctets(id === RC2_CBC ? derChildren(iv).at(-1) : iv) };
}

function rc2KeyBytes(stated: DerElement | undefined): number {
  return stated === undefined ? 16 : Math.min(derInteger(stated), 128);
}

const CIPHER_NAMES: Readonly<Record<string, string>> = {
  "1.3.14.3.2.7": "des-cbc",
  "1.2.840.113549.3.7": "des-ede3-cbc",
  "2.16.840.1.101.3.4.1.2": "aes-128-cbc",
  "2.16.840.1.101.3.4.1.22": "aes-192-cbc",
  "2.16.840.1.101.3.4.1.42": "aes-256-cbc",
};

/** `id` is an object identifier or OpenSSL's name. Throws UnsupportedCipher. */
export function cipherNamed(id: string): { readonly name: string; readonly keyBytes: number } {
  const name = CIPHER_NAMES[id] ?? id;
  const keyBytes = { "des-cbc": 8, "rc2-cbc": 16 }[name] ?? getCipherInfo(name)?.keyLength;
  if (keyBytes === undefined) throw new UnsupportedCipher(name);
  return { name, keyBytes };
}
