import type { Disk } from "../host/disk.ts";
import { errorCode, OperationalError } from "../lib/error.ts";
import {
  parseProperties,
  placeOf,
  quoteKey,
  quoteProperty,
  type Properties,
  type Property,
} from "../lib/properties.ts";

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

/** Throws ERR_USAGE if the file can't be read. */
export async function readProperties({ disk, file, pairs }: PropertySources): Promise<Properties> {
  const properties = new Map(file === undefined ? [] : await readFile(disk, file));
  for (const text of pairs?.values ?? []) {
    const property = parsePair(text, pairs?.option ?? "");
    properties.set(property.key, property);
  }
  return properties;
}

async function readFile(
  disk: Disk,
  { option, path }: { readonly option: string; readonly path: string },
): Promise<Properties> {
  try {
    return parseProperties((await disk.readFile(path)).toString("latin1"), path);
  } catch (error) {
    const code = errorCode(error);
    if (code === undefined || code === "ERR_PROPERTIES") throw error;
    throw new OperationalError(
      "ERR_USAGE",
      `${option}: ${path} ${code === "ENOENT" ? "does not exist" : `can't be read (${code})`}`,
      { cause: error },
    );
  }
}

/** Keys that never get a "no effect" notice: the command line overrides the first, and the second is always checked. */
const ALWAYS_KNOWN = ["bootstrap.servers", "security.protocol"];

/**
 * Typed access to a client's properties. Throws ERR_USAGE, with the property's location, for an invalid value and for
 * any security.protocol but PLAINTEXT. `notices` lists the properties that have no effect.
 */
export class ClientConfig {
  readonly #properties: Properties;
  readonly notices: readonly string[];

  /** @param used The keys that the caller will read. */
  constructor(properties: Properties, used: readonly string[]) {
    this.#properties = properties;
    const security = properties.get("security.protocol");
    if (security !== undefined && security.value !== "PLAINTEXT")
      throw invalid(security, "only PLAINTEXT is supported");
    const known = new Set([...used, ...ALWAYS_KNOWN]);
    this.notices = noEffectNotices(properties, known);
  }

  text(key: string): string | undefined {
    return this.#properties.get(key)?.value;
  }

  /** An integer of at least `min`. */
  number(key: string, min = 0): number | undefined {
    const property = this.#properties.get(key);
    if (property === undefined) return undefined;
    const value = Number(property.value.trim());
    if (!/^[+-]?\d+$/.test(property.value.trim()) || !Number.isSafeInteger(value) || value < min)
      throw invalid(property, `expected an integer of at least ${min}`);
    return value;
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

function noEffectNotices(properties: Properties, known: ReadonlySet<string>): string[] {
  const keys = [...properties.keys()];
  return [...properties.values()].flatMap((property, index) => {
    if (known.has(property.key)) return [];
    return [`${placeOf(property)}: ${quoteKey(property, keys.slice(0, index))} has no effect`];
  });
}

function invalid(property: Property, problem: string): OperationalError {
  return new OperationalError("ERR_USAGE", `${placeOf(property)}: ${quoteProperty(property)}: ${problem}`);
}
