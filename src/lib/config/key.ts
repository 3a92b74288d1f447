import { hidden } from "../text/secrets.ts";

/**
 * A configuration table: its keys are config names exactly as spelled in files, and its values define what each
 * accepts. The type of the parsed configuration is inferred from the table, with names in camel case: `{ "log.dirs":
 * string(null, …), port: int(9092, …) }` gives `{ logDirs: string | undefined; port: number }`.
 */
export type ConfigTable = Readonly<Record<string, ConfigKey<unknown>>>;

export type ConfigValues<T extends ConfigTable> = {
  readonly [K in keyof T & string as CamelCase<K>]: T[K] extends ConfigKey<infer V> ? V : never;
};

/** "log.retention.ms" → "logRetentionMs". */
export type CamelCase<K extends string> = K extends `${infer Head}.${infer Tail}`
  ? `${Head}${Capitalize<CamelCase<Tail>>}`
  : K;

export function camelCase(key: string): string {
  return key.replace(/\.(.)/g, (_dot, letter: string) => letter.toUpperCase());
}

/** The config types of Kafka's DescribeConfigs, also used for ZooKeeper's configs. */
export type ConfigType = "boolean" | "string" | "int" | "short" | "long" | "double" | "list" | "class" | "password";
export type Importance = "high" | "medium" | "low";
/** Whether a config can be updated at run time, and if so, only per broker or also cluster-wide. */
export type UpdateMode = "read-only" | "per-broker" | "cluster-wide";
/**
 * `no effect`: parsed, validated and described, but otherwise ignored. `refused`: any value but the default fails
 * startup, because ignoring it would silently drop a protection that the operator asked for.
 */
export type Effect = "honoured" | "no effect" | "refused";

export interface ConfigKey<T> {
  readonly type: ConfigType;
  /** Undefined if there is no default: the key is then unset or, if `required`, must be set. */
  readonly default: Setting<T> | undefined;
  readonly required: boolean;
  /** Describes the valid values. Follows "expected" in error messages. */
  readonly allowed: string;
  /** Returns undefined if `text` is invalid. */
  parse(text: string): Setting<T> | undefined;
  /** Formats a value of this key as Java would print it; null if unset. */
  show(value: unknown): string | null;
  readonly doc: string;
  readonly importance: Importance;
  readonly update: UpdateMode;
  readonly effect: Effect;
  /** Why the key has no effect or is refused. */
  readonly reason: string | undefined;
  /** Whether that reason is that Java classes can't be loaded. */
  readonly needsJava: boolean;
  /** The release of Apache's that introduced the key, if that is later than the reference. */
  readonly since: string | undefined;
}

export interface Setting<T> {
  readonly value: T;
  /** The value as Java would print it. */
  readonly text: string;
  /** A warning about a value that is nevertheless accepted. */
  readonly warning?: string;
}

export interface KeyOptions {
  /** One short sentence without a final stop. */
  readonly doc: string;
  /** Default medium. */
  readonly importance?: Importance;
  /** Default read-only. */
  readonly update?: UpdateMode;
  /** Why the key has no effect; default: honoured. */
  readonly noEffect?: string | undefined;
  /** Why a value other than the default is refused. */
  readonly refused?: string | undefined;
  /** Whether the reason for either is that Java classes can't be loaded. */
  readonly needsJava?: true;
  readonly since?: string;
}

export const required: unique symbol = Symbol("required");
type Required = typeof required;
/** A default: a value, `null` for "unset", or `required`. */
type Defaulted<T, D> = ConfigKey<D extends null ? T | undefined : T>;

/** The general constructor, for custom value formats. `parse` receives trimmed text. */
export function configKey<T, D extends T | null | Required>(
  type: ConfigType,
  fallback: D,
  allowed: string,
  parse: (text: string) => Setting<T> | undefined,
  show: (value: T) => string,
  facts: KeyOptions,
): Defaulted<T, D> {
  return {
    type,
    default:
      fallback === null || fallback === required ? undefined : { value: fallback as T, text: show(fallback as T) },
    required: fallback === required,
    allowed,
    parse: (text) => parse(text.trim()),
    show: (value) => (value === undefined ? null : show(value as T)),
    doc: facts.doc,
    importance: facts.importance ?? "medium",
    update: facts.update ?? "read-only",
    effect: facts.refused !== undefined ? "refused" : facts.noEffect !== undefined ? "no effect" : "honoured",
    reason: facts.refused ?? facts.noEffect,
    needsJava: facts.needsJava === true,
    since: facts.since,
  };
}

/** Why this value of a refused key can't be accepted; undefined for the key's default, and for any other key. */
export function refusalOf(key: ConfigKey<unknown>, text: string): string | undefined {
  if (key.effect !== "refused" || key.parse(text)?.text === key.default?.text) return undefined;
  const isUnset = key.default === undefined || key.default.text === "";
  return `${isUnset ? "can't be set" : `only ${key.default.text} is supported`}: ${key.reason}`;
}

export function boolean<D extends boolean | null | Required>(fallback: D, facts: KeyOptions): Defaulted<boolean, D> {
  return configKey<boolean, D>("boolean", fallback, "true or false", parseBoolean, String, facts);
}

function parseBoolean(text: string): Setting<boolean> | undefined {
  const lower = text.toLowerCase();
  return lower === "true" || lower === "false" ? { value: lower === "true", text: lower } : undefined;
}

export interface RangeOptions extends KeyOptions {
  readonly min?: number;
  readonly max?: number;
}

export function int<D extends number | null | Required>(fallback: D, facts: RangeOptions): Defaulted<number, D> {
  return integer("int", fallback, -(2n ** 31n), 2n ** 31n - 1n, facts);
}

export function short<D extends number | null | Required>(fallback: D, facts: RangeOptions): Defaulted<number, D> {
  return integer("short", fallback, -(2n ** 15n), 2n ** 15n - 1n, facts);
}

/** Stands for the largest long, 2^63 - 1: "no limit". */
export const longMax = Number.MAX_SAFE_INTEGER;

/** A 64-bit whole number. Values outside ±(2^53 - 1) become the nearest safe integer; `text` keeps them exactly. */
export function long<D extends number | null | Required>(fallback: D, facts: RangeOptions): Defaulted<number, D> {
  return integer("long", fallback, -(2n ** 63n), 2n ** 63n - 1n, facts);
}

function integer<D extends number | null | Required>(
  type: ConfigType,
  fallback: D,
  typeMin: bigint,
  typeMax: bigint,
  facts: RangeOptions,
): Defaulted<number, D> {
  const min = facts.min === undefined ? typeMin : BigInt(facts.min);
  const max = facts.max === undefined ? typeMax : BigInt(facts.max);
  const parse = (text: string): Setting<number> | undefined => {
    if (!/^[+-]?[0-9]{1,400}$/.test(text)) return undefined;
    const value = BigInt(text.replace("+", ""));
    if (value < min || value > max) return undefined;
    const safe = value > BigInt(longMax) ? longMax : value < -BigInt(longMax) ? -longMax : Number(value);
    return { value: safe, text: String(value) };
  };
  const show = (value: number): string => (value === longMax ? String(2n ** 63n - 1n) : String(value));
  return configKey<number, D>(type, fallback, `a whole number from ${min} to ${max}`, parse, show, facts);
}

export function double<D extends number | null | Required>(fallback: D, facts: RangeOptions): Defaulted<number, D> {
  const { min = -Number.MAX_VALUE, max = Number.MAX_VALUE } = facts;
  const bounds = [facts.min === undefined ? "" : ` from ${min}`, facts.max === undefined ? "" : ` up to ${max}`].join(
    "",
  );
  const parse = (text: string): Setting<number> | undefined => {
    const value = parseDouble(text);
    return value >= min && value <= max ? { value, text: javaDouble(value) } : undefined;
  };
  return configKey<number, D>("double", fallback, `a number${bounds}`, parse, javaDouble, facts);
}

/** The finite forms of java.lang.Double.parseDouble, such as 5e-1, .5f and 0x1p-1; NaN for anything else. */
function parseDouble(text: string): number {
  if (/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?[df]?$/i.test(text)) return Number.parseFloat(text);
  const [, sign = "", whole = "", fraction = "", exponent] =
    /^([+-]?)0x([\da-f]*)(?:\.([\da-f]*))?p([+-]?\d+)[df]?$/i.exec(text) ?? [];
  return Number.parseInt(sign + whole + fraction, 16) * 2 ** (Number(exponent) - 4 * fraction.length);
}

/** As java.lang.Double.toString prints it: 0.5, 1.0, 1.7976931348623157E308. */
export function javaDouble(value: number): string {
  const size = Math.abs(value);
  if (size !== 0 && (size < 1e-3 || size >= 1e7)) {
    const [digits = "", exponent = "0"] = value.toExponential().split("e");
    return `${digits.includes(".") ? digits : `${digits}.0`}E${Number(exponent)}`;
  }
  return Number.isInteger(value) ? `${value}.0` : String(value);
}

export interface StringOptions extends KeyOptions {
  /** Validates a value. `allowed` describes the valid ones, e.g. "a version such as 2.7". */
  readonly check?: { readonly allowed: string; test(value: string): boolean };
}

export function string<D extends string | null | Required>(fallback: D, facts: StringOptions): Defaulted<string, D> {
  return plainText("string", fallback, facts);
}

/** The name of a Java class. Classes can't be loaded, so such keys usually have no effect or are refused. */
export function className<D extends string | null | Required>(fallback: D, facts: StringOptions): Defaulted<string, D> {
  return plainText("class", fallback, facts);
}

function plainText<D extends string | null | Required>(
  type: ConfigType,
  fallback: D,
  facts: StringOptions,
): Defaulted<string, D> {
  const { check } = facts;
  const parse = (value: string): Setting<string> | undefined =>
    check === undefined || check.test(value) ? { value, text: value } : undefined;
  const anything = type === "class" ? "a class name" : "any text";
  return configKey<string, D>(type, fallback, check?.allowed ?? anything, parse, String, facts);
}

/** One of `options`; case-sensitive unless `ignoreCase` is set. */
export function oneOf<const O extends string, D extends NoInfer<O> | null | Required>(
  options: readonly O[],
  fallback: D,
  facts: KeyOptions & { readonly ignoreCase?: boolean },
): Defaulted<O, D> {
  const parse = (value: string): Setting<O> | undefined => {
    const found = options.find((option) => option === (facts.ignoreCase === true ? value.toLowerCase() : value));
    return found === undefined ? undefined : { value: found, text: found };
  };
  return configKey<O, D>("string", fallback, `one of ${options.join(", ")}`, parse, String, facts);
}

export interface ListOptions extends KeyOptions {
  readonly check?: { readonly allowed: string; test(items: readonly string[]): boolean };
}

/** A comma-separated list. Whitespace around commas is dropped, and an empty value is the empty list. */
export function list<D extends readonly string[] | null | Required>(
  fallback: D,
  facts: ListOptions,
): Defaulted<readonly string[], D> {
  const { check } = facts;
  const parse = (value: string): Setting<readonly string[]> | undefined => {
    const items = value === "" ? [] : value.split(",").map((item) => item.trim());
    return check === undefined || check.test(items) ? { value: items, text: items.join(",") } : undefined;
  };
  return configKey<readonly string[], D>(
    "list",
    fallback,
    check?.allowed ?? "a comma-separated list",
    parse,
    (items) => items.join(","),
    facts,
  );
}

/** A list whose items are all among `options`. */
export function listOf<const O extends string, D extends readonly NoInfer<O>[] | null | Required>(
  options: readonly O[],
  fallback: D,
  facts: KeyOptions,
): Defaulted<readonly O[], D> {
  const parse = (value: string): Setting<readonly O[]> | undefined => {
    const items = value === "" ? [] : value.split(",").map((item) => item.trim());
    const known = items.flatMap((item) => options.find((option) => option === item) ?? []);
    return known.length === items.length ? { value: known, text: known.join(",") } : undefined;
  };
  return configKey<readonly O[], D>(
    "list",
    fallback,
    `a comma-separated list of ${options.join(", ")}`,
    parse,
    (items) => items.join(","),
    facts,
  );
}

export function password(facts: KeyOptions): ConfigKey<Secret | undefined> {
  return configKey<Secret, null>(
    "password",
    null,
    "any text",
    (value) => ({ value: new Secret(value), text: value }),
    () => hidden,
    facts,
  );
}

/** Wraps a password so that it can't leak into a log line, message or JSON by accident. */
export class Secret {
  readonly #text: string;

  constructor(secret: string) {
    this.#text = secret;
  }

  reveal(): string {
    return this.#text;
  }

  toString(): string {
    return hidden;
  }

  toJSON(): string {
    return hidden;
  }
}
