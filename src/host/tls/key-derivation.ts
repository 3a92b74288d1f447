import { hash } from "node:crypto";
import { derInteger, type DerElement } from "../../lib/bytes/der.ts";
import { StoreError } from "./store-content.ts";

/** The key derivations of older stores, which node:crypto does not offer. */

/** Java has the same limit. */
const ITERATIONS_MAX = 5_000_000;

export function iterationsOf(element: DerElement | undefined): number {
  const iterations = element === undefined ? 1 : derInteger(element);
  if (iterations > ITERATIONS_MAX)
    throw new StoreError(`its password is hashed ${iterations} times, and the limit is ${ITERATIONS_MAX}`);
  return iterations;
}

export function digestOf(algorithm: string, ...parts: readonly Buffer[]): Buffer {
  return hash(algorithm, Buffer.concat(parts), "buffer");
}

/** PBKDF1 (RFC 8018). */
export function repeatedDigest(algorithm: string, input: Buffer, iterations: number): Buffer {
  let digest = input;
  for (let left = iterations; left > 0; left--) digest = hash(algorithm, digest, "buffer");
  return digest;
}

export function utf16(text: string): Buffer {
  return Buffer.from(text, "utf16le").swap16();
}

export interface Pkcs12Derivation {
  readonly digest: string;
  readonly password: string;
  readonly salt: Buffer;
  readonly iterations: number;
}

const PURPOSES = { key: 1, iv: 2, mac: 3 };

/** RFC 7292, appendix B. */
export function pkcs12Bytes(
  { digest, password, salt, iterations }: Pkcs12Derivation,
  purpose: keyof typeof PURPOSES,
  length: number,
): Buffer {
  const block = /^sha(384|512)/.test(digest) ? 128 : 64;
  const filled = (bytes: Buffer): Buffer =>
    bytes.length === 0 ? bytes : Buffer.alloc(block * Math.ceil(bytes.length / block), bytes);
  const input = Buffer.concat([filled(salt), filled(utf16(`${password}\0`))]);
  let output = Buffer.alloc(0);
  while (output.length < length) {
    const next = repeatedDigest(digest, Buffer.concat([Buffer.alloc(block, PURPOSES[purpose]), input]), iterations);
    output = Buffer.concat([output, next]);
    // Each block of the input, as one number, grows by the repeated digest plus one.
    const addend = Buffer.alloc(block, next);
    for (let at = input.length - 1, carry = 0; at >= 0; at--) {
      const sum = input.readUInt8(at) + addend.readUInt8(at % block) + (at % block === block - 1 ? 1 : carry);
      input[at] = sum & 0xff;
      carry = sum >> 8;
    }
  }
  return output.subarray(0, length);
}

/** OpenSSL's EVP_BytesToKey, for keys with a DEK-Info header. */
export function openSslBytes(password: string, salt: Buffer, length: number): Buffer {
  let output = Buffer.alloc(0);
  while (output.length < length)
    output = Buffer.concat([output, digestOf("md5", output.subarray(-16), Buffer.from(password), salt)]);
  return output.subarray(0, length);
}

/** The key and the IV of PBEWithMD5AndTripleDES, which protects the keys in a JCEKS store. */
export function jceksBytes(password: string, salt: Buffer, iterations: number): Buffer {
  const [first, second] = [salt.subarray(0, 4), salt.subarray(4)];
  const secret = Buffer.from(password, "latin1");
  const halves = [first.equals(second) ? Buffer.from(first.toReversed()) : first, second].map((half) => {
    let digest = half;
    for (let left = iterations; left > 0; left--) digest = digestOf("md5", digest, secret);
    return digest;
  });
  return Buffer.concat(halves);
}
