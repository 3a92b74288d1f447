import process from "node:process";
import { USER_FILE_BYTES_MAX, type Disk } from "../../host/disk.ts";
import type { Host } from "../../host/host.ts";
import {
  canonicalizesBootstrap,
  clientSecurityOf,
  DNS_LOOKUP_KEY,
} from "../../kafka/client/connection/security-properties.ts";
import type { ClientSecurity } from "../../kafka/client/connection/security.ts";
import { securityProtocols, usesSasl, usesTls } from "../../kafka/protocol/security-protocol.ts";
import { clientLoginKeys } from "../../kafka/security/sasl/client-properties.ts";
import { clientTlsKeys } from "../../kafka/security/tls/client-properties.ts";
import { encodingMistake, encodingWarning, likelyMistake } from "../../lib/config/mistakes.ts";
import { isProviderKey, resolveVariables, unusableProviders } from "../../lib/config/providers.ts";
import { OperationalError, UsageError } from "../../lib/error.ts";
import { parseLoginModule } from "../../lib/java/jaas.ts";
import { keyStoreOptionWarning } from "../../lib/java/java-options.ts";
import { parseLong } from "../../lib/text/long-text.ts";
import {
  decodeProperties,
  placeOf,
  quoteKey,
  quoteProperty,
  type Properties,
  type Property,
} from "../../lib/java/properties.ts";
import { FAILOVER_SETTINGS } from "../../lib/network/client-settings.ts";
import { JAAS_SECTION_KEY } from "../../zookeeper/client/security.ts";
import { zookeeperTlsKeys } from "../../zookeeper/client/tls-keys.ts";
import { readUserFile } from "../options/user-file.ts";
import { isProfileFile } from "../profiles/store.ts";
import { joined } from "../../lib/text/printable.ts";
import { decodeClientFile, withUsualKeys } from "./client-file.ts";

export interface PropertySources {
  readonly disk: Disk;
  /** A file in java.util.Properties syntax, and the option that named it. */
  readonly file?: { readonly option: string; readonly path: string } | undefined;
  /** `key=value` pairs and the option that supplied them. They override the file. */
  readonly pairs?: { readonly option: string; readonly values: readonly string[] } | undefined;
}

/** Splits `key=value` at the first equals sign, as Kafka's scripts do. Without one, the value is empty. */
export function parsePair(text: string, option: string): Property {
  const at = text.indexOf("=");
  return {
    key: at < 0 ? text : text.slice(0, at),
    value: at < 0 ? "" : text.slice(at + 1),
    origin: option,
    line: undefined,
  };
}

/** Resolves the variables of config providers. Throws ERR_USAGE if the file can't be read, or a ConfigError. */
export async function readProperties(sources: PropertySources): Promise<Properties> {
  return resolveVariables(await readUnresolvedProperties(sources), "the client's configuration", {
    readFile: (path) => sources.disk.readFile(path, USER_FILE_BYTES_MAX),
    environment: process.env,
  });
}

/** A client's properties, with their variables as they are written. */
export function readUnresolvedProperties(sources: PropertySources): Promise<Properties> {
  // A profile has librdkafka's keys, but is written in Java's syntax.
  return readLiteralProperties(sources, (bytes, path) =>
    withUsualKeys(isProfileFile(path) ? decodeProperties(bytes, path) : decodeClientFile(bytes, path)),
  );
}

/** For properties that do not configure this client, whose variables are not its own to resolve. */
export async function readLiteralProperties(
  { disk, file, pairs }: PropertySources,
  decode = decodeProperties,
): Promise<Properties> {
  const properties = new Map(
    file === undefined ? [] : decode(await readUserFile(disk, file, USER_FILE_BYTES_MAX), file.path),
  );
  for (const text of pairs?.values ?? []) {
    const property = parsePair(text, pairs?.option ?? "");
    properties.set(property.key, property);
  }
  return properties;
}

/**
 * The properties of a line reader or a formatter. No data is stored under them, so a file with the byte order mark of
 * UTF-8 is read as that. Reports keys that are not in `used`, flags that are neither true nor false, and text that may
 * be misread.
 */
export async function readTextProperties(
  sources: PropertySources,
  used: readonly string[],
  err: (line: string) => void,
): Promise<ReadonlyMap<string, string>> {
  const properties = await readLiteralProperties(sources);
  const keys = [...properties.keys()];
  for (const [index, property] of [...properties.values()].entries()) {
    const { key, value, origin } = property;
    if (!used.includes(key)) err(`${origin} ${quoteKey(property, keys.slice(0, index))} has no effect`);
    else if (/^(?:print|parse|ignore)\./.test(key) && !/^(?:true|false)$/i.test(value.trim()))
      err(note(property, `treated as false; ${likelyMistake(property) ?? "expected true or false"}`));
    else if (property.asMarked === undefined) {
      const mistake = encodingMistake(property);
      if (mistake !== undefined) err(note(property, mistake));
    }
  }
  return new Map([...properties].map(([key, { value, asMarked = value }]) => [key, asMarked]));
}

/** Keys that never get a "no effect" notice: the command line overrides the first, and the second is always checked. */
const ALWAYS_KNOWN = ["bootstrap.servers", "security.protocol"];

/**
 * Typed access to a client's properties. Throws ERR_USAGE, with the property's location, for an invalid value.
 * `notices` lists the properties that have no effect or are probably mistaken.
 */
export class ClientConfig {
  readonly #properties: Properties;
  readonly notices: readonly string[];

  /** @param used The keys that the caller will read. */
  constructor(properties: Properties, used: readonly string[]) {
    this.#properties = properties;
    const name = this.text("security.protocol")?.toUpperCase() ?? "PLAINTEXT";
    const protocol = securityProtocols.find((known) => known === name) ?? "PLAINTEXT";
    this.parsed("security.protocol", () => (protocol === name ? name : undefined), securityProtocols.join(" or "));
    const known = new Set([
      ...used,
      ...ALWAYS_KNOWN,
      // One file serves the commands that connect to brokers and those that connect to ZooKeeper.
      ...Object.keys(zookeeperTlsKeys),
      JAAS_SECTION_KEY,
      ...(canonicalizesBootstrap(this.text(DNS_LOOKUP_KEY)) ? [DNS_LOOKUP_KEY] : []),
      ...(usesTls(protocol) ? clientTlsKeys : []),
      ...(usesSasl(protocol) ? clientLoginKeys(this.text("sasl.mechanism") ?? this.text("sasl.mechanisms")) : []),
    ]);
    const jaas = usesSasl(protocol) ? properties.get("sasl.jaas.config") : undefined;
    const hasKey = [...properties.keys()].some((key) => /^ssl\.key(?:store)?\.(?:location|key|pem)$/.test(key));
    const keyStore = usesTls(protocol) && !hasKey && keyStoreOptionWarning(process.env, "ssl.keystore.location");
    this.notices = [
      ...(keyStore ? [keyStore] : []),
      // Parsed here too, where its line is known.
      ...((jaas && parseLoginModule(jaas.value, `${placeOf(jaas)}: ${jaas.key}`).slips) ?? []),
      ...noEffectNotices(properties, known),
      ...mistakeNotices(properties, used),
      ...unusableProviders(properties).map(({ property, message }) => note(property, message)),
    ];
  }

  /** Loads the stores that the properties name. */
  security(host: Host): Promise<ClientSecurity> {
    return clientSecurityOf(host, new Map([...this.#properties].map(([key, { value }]) => [key, value]))).catch(
      (error: unknown) => {
        throw withPlace(error, this.#properties);
      },
    );
  }

  property(key: string): Property | undefined {
    return this.#properties.get(key);
  }

  text(key: string): string | undefined {
    return this.#properties.get(key)?.value.trim();
  }

  /** A 64-bit integer of at least `min`, reduced to the largest safe integer. */
  number(key: string, min = 0): number | undefined {
    const property = this.#properties.get(key);
    if (property === undefined) return undefined;
    const value = parseLong(property.value.trim());
    if (value === undefined || value < min) throw invalid(property, `expected an integer of at least ${min}`);
    return Math.min(Number(value), Number.MAX_SAFE_INTEGER);
  }

  flag(key: string): boolean | undefined {
    const word = this.word(key, ["true", "false"]);
    return word === undefined ? undefined : word === "true";
  }

  /** One of `words`, case-insensitively. */
  word<W extends string>(key: string, words: readonly W[]): W | undefined {
    const property = this.#properties.get(key);
    if (property === undefined) return undefined;
    const found = words.find((word) => word === property.value.trim().toLowerCase());
    if (found === undefined) throw invalid(property, `expected ${words.join(" or ")}`);
    return found;
  }

  /** The value as parsed by `parse`, which returns undefined for invalid text. */
  parsed<T>(key: string, parse: (text: string) => T | undefined, expected: string): T | undefined {
    const property = this.#properties.get(key);
    if (property === undefined) return undefined;
    const value = parse(property.value.trim());
    if (value === undefined) throw invalid(property, `expected ${expected}`);
    return value;
  }
}

/** The client files that Odradek writes have these settings for other clients. */
function isGenerated({ key, value }: Property): boolean {
  return Object.values<Readonly<Record<string, string>>>(FAILOVER_SETTINGS).some((settings) => settings[key] === value);
}

function noEffectNotices(properties: Properties, known: ReadonlySet<string>): string[] {
  const keys = [...properties.keys()];
  return [...properties.values()].flatMap((property, index) => {
    if (known.has(property.key) || isProviderKey(property.key) || isGenerated(property)) return [];
    // A profile serves all commands, and each of them uses only some of its keys.
    if (isProfileFile(property.origin)) return [];
    return [`${placeOf(property)}: ${quoteKey(property, keys.slice(0, index))} has no effect`];
  });
}

/** Warns of how the file was saved, and of values of `keys` that probably don't mean what the file's writer meant. */
export function mistakeNotices(properties: Properties, keys: readonly string[]): string[] {
  return [...properties.values()].flatMap((property) => {
    const mistake = property.line !== undefined && keys.includes(property.key) ? likelyMistake(property) : undefined;
    return [encodingWarning(property), mistake && note(property, mistake)].filter((notice) => notice !== undefined);
  });
}

/** Adds the file and line of the first property that the error names. */
export function withPlace(error: unknown, properties: Properties): unknown {
  if (!(error instanceof OperationalError)) return error;
  // oxlint-disable-next-line odradek/no-message-matching -- it finds the names of keys, in any wording
  const named = (error.message.match(/\w+(?:\.\w+)+/g) ?? [])
    // librdkafka also has sasl.mechanisms.
    .map((key) => properties.get(key) ?? properties.get(`${key}s`))
    .find((property) => property !== undefined);
  if (named?.line === undefined) return error;
  return new OperationalError(error.code, joined([placeOf(named), error.text], ": "), { cause: error });
}

function note(property: Property, text: string): string {
  return `${placeOf(property)}: ${quoteProperty(property)}: ${text}`;
}

function invalid(property: Property, problem: string): OperationalError {
  const mistake = likelyMistake(property);
  return new UsageError(note(property, mistake === undefined ? problem : `${problem}; ${mistake}`));
}
