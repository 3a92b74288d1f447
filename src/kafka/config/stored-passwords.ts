import type { Random } from "../../host/random.ts";
import { OperationalError } from "../../lib/error.ts";
import type { BrokerConfig } from "./broker-config.ts";
import { brokerKeys } from "./broker-keys.ts";
import { isBrokerKey, parseListenerKey } from "./listener-keys.ts";
import { decodePassword, encodePassword } from "./password-encoder.ts";

type Settings = ReadonlyMap<string, string>;

function isPassword(name: string): boolean {
  const key = parseListenerKey(name)?.key ?? name;
  return isBrokerKey(key) && brokerKeys[key].type === "password";
}

/** The content of a broker's znode for these configs. Throws ERR_CONFIG if a password among them can't be encrypted. */
export function encodePasswords(
  settings: Settings,
  config: BrokerConfig,
  random: Random,
  remedy = "set password.encoder.secret in the broker's server.properties, and restart it",
): Settings {
  const encode = (name: string, password: string): string => {
    const secret = config.passwordEncoderSecret;
    if (secret === undefined) throw new OperationalError("ERR_CONFIG", `${name} can't be stored: ${remedy}`);
    const encoding = {
      keyFactoryAlgorithm: config.passwordEncoderKeyfactoryAlgorithm ?? "PBKDF2WithHmacSHA512",
      cipherAlgorithm: config.passwordEncoderCipherAlgorithm,
      keyLength: config.passwordEncoderKeyLength,
      iterations: config.passwordEncoderIterations,
    };
    return encodePassword(password, secret, encoding, random);
  };
  return new Map([...settings].map(([name, value]) => [name, isPassword(name) ? encode(name, value) : value]));
}

export interface DecodedSettings {
  readonly settings: Settings;
  /** The passwords that neither secret decrypts. They are not in `settings`. */
  readonly unreadable: readonly string[];
  /** The passwords that only password.encoder.old.secret decrypts. */
  readonly outdated: Settings;
}

export function decodePasswords(stored: Settings, config: BrokerConfig): DecodedSettings {
  const { passwordEncoderSecret: secret, passwordEncoderOldSecret: oldSecret } = config;
  const settings = new Map<string, string>();
  const unreadable: string[] = [];
  const outdated = new Map<string, string>();
  for (const [name, text] of stored) {
    const current = isPassword(name) ? secret && decodePassword(text, secret) : text;
    const value = current ?? (oldSecret && decodePassword(text, oldSecret));
    if (value === undefined) unreadable.push(name);
    else settings.set(name, value);
    if (value !== undefined && current === undefined) outdated.set(name, value);
  }
  return { settings, unreadable, outdated };
}
