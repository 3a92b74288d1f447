import { createHash, createHmac } from "node:crypto";
import type { Host } from "../../../host/host.ts";
import { scramMechanisms, type ScramMechanism } from "./mechanism.ts";
import { program } from "./salt-password.ts";

/** SCRAM's keys (RFC 5802). Like Kafka, it uses a password's UTF-8 bytes without SASLprep. */

/** The range that AlterUserScramCredentials accepts. The minimum is also the default. */
export const ITERATIONS_MIN = 4096;
export const ITERATIONS_MAX = 16_384;

const SALT_BYTES = 24;
const HASHES = {
  "SCRAM-SHA-256": { hash: "sha256", bytes: 32 },
  "SCRAM-SHA-512": { hash: "sha512", bytes: 64 },
} as const;

/** What a client sends to set a password. It is enough to log in with. */
export interface SaltedPassword {
  readonly salt: Buffer;
  readonly iterations: number;
  readonly saltedPassword: Buffer;
}

/** What brokers store. It is not enough to log in with. */
export interface ScramCredential {
  readonly salt: Buffer;
  readonly iterations: number;
  readonly storedKey: Buffer;
  readonly serverKey: Buffer;
}

/** A mechanism's number in the credential APIs. */
export function scramCode(mechanism: ScramMechanism): number {
  return scramMechanisms.indexOf(mechanism) + 1;
}

export function scramMechanismOf(code: number): ScramMechanism | undefined {
  return scramMechanisms[code - 1];
}

export function hmac(mechanism: ScramMechanism, key: Buffer, text: string): Buffer {
  return createHmac(HASHES[mechanism].hash, key).update(text).digest();
}

export function digest(mechanism: ScramMechanism, bytes: Buffer): Buffer {
  return createHash(HASHES[mechanism].hash).update(bytes).digest();
}

/** Runs on another thread. The default salt is a new one. */
export async function saltPassword(
  host: Pick<Host, "threads" | "random">,
  mechanism: ScramMechanism,
  password: string,
  iterations: number,
  salt: Buffer = host.random.bytes(SALT_BYTES),
): Promise<SaltedPassword> {
  const { salted } = await host.threads.run(program, { password, salt, iterations, ...HASHES[mechanism] });
  return { salt, iterations, saltedPassword: salted };
}

export function clientKey(mechanism: ScramMechanism, { saltedPassword }: SaltedPassword): Buffer {
  return hmac(mechanism, saltedPassword, "Client Key");
}

export function credentialOf(mechanism: ScramMechanism, salted: SaltedPassword): ScramCredential {
  return {
    salt: salted.salt,
    iterations: salted.iterations,
    storedKey: digest(mechanism, clientKey(mechanism, salted)),
    serverKey: hmac(mechanism, salted.saltedPassword, "Server Key"),
  };
}

/** The value under the mechanism's name in /config/users/<user>. Source: ScramCredentialUtils.java. */
export function encodeCredential({ salt, storedKey, serverKey, iterations }: ScramCredential): string {
  const keys = `stored_key=${storedKey.toString("base64")},server_key=${serverKey.toString("base64")}`;
  return `salt=${salt.toString("base64")},${keys},iterations=${iterations}`;
}

/** Returns undefined if the text is malformed. */
export function decodeCredential(text: string): ScramCredential | undefined {
  const fields = new Map(text.split(",").map((field) => [field.split("=", 1)[0], field.slice(field.indexOf("=") + 1)]));
  const [salt, storedKey, serverKey] = ["salt", "stored_key", "server_key"].map((name) => base64(fields.get(name)));
  const iterations = fields.get("iterations") ?? "";
  if (salt === undefined || storedKey === undefined || serverKey === undefined || !/^\d{1,10}$/.test(iterations))
    return undefined;
  return Number(iterations) < 2 ** 31 ? { salt, storedKey, serverKey, iterations: Number(iterations) } : undefined;
}

/** Returns undefined for text that is not Base64, which Buffer.from would accept. */
export function base64(text: string | undefined): Buffer | undefined {
  return text !== undefined && /^[A-Za-z0-9+/]*={0,2}$/.test(text) ? Buffer.from(text, "base64") : undefined;
}
