import { createCipheriv, createDecipheriv, pbkdf2Sync, type CipherGCM, type DecipherGCM } from "node:crypto";
import type { Random } from "../../host/random.ts";
import type { Secret } from "../../lib/config/key.ts";
import { OperationalError } from "../../lib/error.ts";

/** How a password is encrypted. The names of the algorithms are Java's. */
export interface PasswordEncoding {
  readonly keyFactoryAlgorithm: string;
  readonly cipherAlgorithm: string;
  readonly keyLength: number;
  readonly iterations: number;
}

const SALT_BYTES = 256;
const TAG_BITS = 128;
const ITERATIONS_MAX = 1_000_000;

/**
 * Encrypts a password for a broker's znode. Throws ERR_CONFIG for an encoding that is not supported.
 * Source of the format: kafka/utils/PasswordEncoder.scala.
 */
export function encodePassword(password: string, secret: Secret, encoding: PasswordEncoding, random: Random): string {
  const salt = random.bytes(SALT_BYTES);
  const { name, key, isGcm } = cipherOf(secret, salt, encoding);
  const vector = random.bytes(isGcm ? 12 : 16);
  const cipher = createCipheriv(name, key, vector);
  const encrypted = [cipher.update(password, "utf8"), cipher.final()];
  if (isGcm) encrypted.push((cipher as CipherGCM).getAuthTag());
  return Object.entries({
    ...encoding,
    salt: salt.toString("base64"),
    encryptedPassword: Buffer.concat(encrypted).toString("base64"),
    passwordLength: password.length,
    initializationVector: vector.toString("base64"),
    ...(isGcm && { authenticationTagLength: TAG_BITS }),
  })
    .map(([field, value]) => `${field}:${value}`)
    .join(",");
}

/** Undefined if the text is malformed or was encrypted with another secret. */
export function decodePassword(text: string, secret: Secret): string | undefined {
  const fields = new Map(text.split(",").map((pair) => pair.split(":").map((part) => part.trim()) as [string, string]));
  const bytes = (field: string): Buffer => Buffer.from(fields.get(field) ?? "", "base64");
  try {
    const { name, key, isGcm } = cipherOf(secret, bytes("salt"), {
      keyFactoryAlgorithm: fields.get("keyFactoryAlgorithm") ?? "",
      cipherAlgorithm: fields.get("cipherAlgorithm") ?? "",
      keyLength: Number(fields.get("keyLength")),
      iterations: Number(fields.get("iterations")),
    });
    const decipher = createDecipheriv(name, key, bytes("initializationVector"));
    const encrypted = bytes("encryptedPassword");
    const end = encrypted.length - (isGcm ? TAG_BITS / 8 : 0);
    if (isGcm) (decipher as DecipherGCM).setAuthTag(encrypted.subarray(end));
    const password = Buffer.concat([decipher.update(encrypted.subarray(0, end)), decipher.final()]).toString("utf8");
    return password.length === Number(fields.get("passwordLength")) ? password : undefined;
  } catch {
    return undefined;
  }
}

function cipherOf(
  secret: Secret,
  salt: Buffer,
  { keyFactoryAlgorithm, cipherAlgorithm, keyLength, iterations }: PasswordEncoding,
): { readonly name: string; readonly key: Buffer; readonly isGcm: boolean } {
  const digest = /^PBKDF2WithHmac(SHA(?:1|224|256|384|512))$/i.exec(keyFactoryAlgorithm)?.[1];
  const mode = /^AES\/(CBC(?=\/PKCS5Padding$)|GCM(?=\/(?:No|PKCS5)Padding$))/.exec(cipherAlgorithm)?.[1];
  if (digest === undefined) throw unsupported("keyfactory.algorithm", "PBKDF2WithHmacSHA512, or another SHA digest");
  if (mode === undefined) throw unsupported("cipher.algorithm", "AES/CBC/PKCS5Padding or AES/GCM/NoPadding");
  if (![128, 192, 256].includes(keyLength)) throw unsupported("key.length", "128, 192 or 256");
  if (iterations > ITERATIONS_MAX) throw unsupported("iterations", `at most ${ITERATIONS_MAX}`);
  const key = pbkdf2Sync(secret.reveal(), salt, iterations, keyLength / 8, digest);
  return { name: `aes-${keyLength}-${mode.toLowerCase()}`, key, isGcm: mode === "GCM" };
}

function unsupported(key: string, expected: string): OperationalError {
  return new OperationalError("ERR_CONFIG", `passwords can't be stored: password.encoder.${key} must be ${expected}`);
}
