import { OperationalError } from "../error.ts";
import { joined } from "../text/printable.ts";
import type { Properties, Property } from "../java/properties.ts";
import { placeOf, quoteKey, quoteProperty } from "../java/properties.ts";
import { hidden, hideWordsOf, mentionsSecret } from "../text/secrets.ts";
import { separateLibrary } from "../native-module.ts";
import type { ConfigKey, ConfigTable, ConfigValues } from "./key.ts";
import { camelCase, refusalOf } from "./key.ts";
import { encodingWarning, lookalikeIn, mistakeIn, type Mistake } from "./mistakes.ts";

/** What a note says, for code that treats some notes differently. */
export type NoteTag =
  | "unknown-key"
  /** A key's value is ignored whatever else is set. */
  | "no-effect"
  /** It is due to Odradek's lack of Java classes, and so does not apply to Apache's servers. */
  | "needs-java"
  /** The value has a variable that no config provider has replaced. */
  | "unresolved-variable"
  /** It is about the member's myid file. */
  | "myid"
  /** The number of voters tolerates no failure, or no more than one voter less would. */
  | "voter-count";

/** An error or warning about one or more keys. The message gives the location, the problem and the valid values. */
export interface ConfigNote {
  readonly keys: readonly string[];
  readonly message: string;
  readonly tags?: readonly NoteTag[] | undefined;
}

export function hasTag({ tags }: ConfigNote, tag: NoteTag): boolean {
  return tags?.includes(tag) === true;
}

/** An invalid configuration. The message has one line per problem. */
export class ConfigError extends OperationalError {
  readonly problems: readonly ConfigNote[];

  constructor(origin: string, problems: readonly ConfigNote[]) {
    super("ERR_CONFIG", joined([`${origin} can't be used:`, ...problems.map((problem) => problem.message)], "\n  "));
    this.problems = problems;
  }
}

export interface ReadOptions {
  /** Names the configuration as a whole, for messages about missing keys. */
  readonly origin: string;
  /** Accepts valid keys that are not in the table, such as `server.1`. */
  readonly accepts?: (key: string) => boolean;
  /** Says what happens to an unknown key, for its warning. Default "it is ignored". */
  readonly unknown?: (key: string) => string;
  /** Says why a known key that is not in the table has no effect. */
  readonly whyIgnored?: (key: string) => string | undefined;
  /** The keys whose values name files or directories. */
  readonly paths?: readonly string[];
}

/**
 * Parses properties (from one file, or several merged) against a table and collects all errors and warnings. Checks
 * that involve several keys go through `expect`, so that a single run reports every problem.
 */
export class ConfigReading<T extends ConfigTable> {
  /** By camel-case name. An invalid key has its default here, and a missing required key is `undefined`. */
  readonly values: ConfigValues<T>;
  readonly problems: ConfigNote[] = [];
  readonly warnings: ConfigNote[] = [];
  readonly #table: T;
  readonly #properties: Properties;
  readonly #origin: string;
  readonly #paths: readonly string[];
  readonly #passwordKeys: readonly string[];

  constructor(table: T, properties: Properties, options: ReadOptions) {
    this.#table = table;
    this.#properties = properties;
    this.#origin = options.origin;
    this.#paths = options.paths ?? [];
    this.#passwordKeys = Object.keys(table).filter((key) => table[key]?.type === "password");
    for (const property of properties.values()) {
      const message = encodingWarning(property);
      if (message !== undefined) this.warnings.push({ keys: [property.key], message });
    }
    const values: Record<string, unknown> = {};
    for (const [key, spec] of Object.entries(table)) values[camelCase(key)] = this.#read(key, spec);
    this.#warnOfUnknownKeys(options);
    this.values = values as ConfigValues<T>;
  }

  /** Whether the file sets the key, even to its default. */
  has(key: keyof T & string): boolean {
    return this.#properties.has(key);
  }

  /**
   * Records a problem with `keys` unless `holds`. The message is prefixed with the location and value of each key that
   * is set. Skipped if one of the keys already has a problem, since `values` then has its default, not what was
   * written.
   */
  expect(holds: boolean, keys: readonly (keyof T & string)[], message: string, tags?: readonly NoteTag[]): void {
    if (holds || keys.some((key) => this.problems.some((problem) => problem.keys.includes(key)))) return;
    const set = keys.flatMap((key) => this.#properties.get(key) ?? []);
    const places = set.map((property) => `${placeOf(property)}: ${this.#quote(property)}`);
    if (places.length === 0) places.push([this.#origin, ...(keys.length === 0 ? [] : [keys.join(", ")])].join(": "));
    this.problems.push({
      keys,
      message: `${places.join(", ")}: ${this.#explain(message, set)}`,
      tags: this.#withMistakes(tags, set),
    });
  }

  /** Records a problem with one property, which need not be in the table. */
  addProblem(property: Property, message: string): void {
    this.problems.push({
      keys: [property.key],
      message: `${placeOf(property)}: ${this.#quote(property)}: ${this.#explain(message, [property])}`,
      tags: this.#withMistakes(undefined, [property]),
    });
  }

  warn(property: Property | undefined, message: string, tags?: readonly NoteTag[]): void {
    const place = property === undefined ? this.#origin : `${placeOf(property)}: ${this.#quote(property)}`;
    this.warnings.push({ keys: property === undefined ? [] : [property.key], message: `${place}: ${message}`, tags });
  }

  /** Throws a ConfigError if any problem was recorded. */
  throwIfInvalid(): void {
    if (this.problems.length > 0) throw new ConfigError(this.#origin, this.problems);
  }

  #read(key: string, spec: ConfigKey<unknown>): unknown {
    const property = this.#properties.get(key);
    if (property === undefined) {
      if (spec.required)
        this.problems.push({
          keys: [key],
          message: `${this.#origin}: ${key} is missing, expected ${spec.allowed}: ${spec.doc}${this.#misspelling(key)}`,
        });
      return spec.default?.value;
    }
    const setting = spec.parse(property.value);
    if (setting === undefined) {
      this.addProblem(property, `expected ${spec.allowed}`);
      return spec.default?.value;
    }
    const notes = [setting.warning, this.#mistake(property)?.advice].filter((note) => note !== undefined);
    if (notes.length > 0) this.warn(property, notes.join("; "), this.#withMistakes(undefined, [property]));
    const refusal = refusalOf(spec, property.value);
    if (refusal !== undefined) this.addProblem(property, refusal);
    if (spec.effect === "no effect" && setting.text !== spec.default?.text)
      this.warn(property, `has no effect: ${spec.reason}`, noEffectTags(spec));
    return setting.value;
  }

  #warnOfUnknownKeys({ accepts, unknown, whyIgnored }: ReadOptions): void {
    let before: string[] = [];
    for (const property of this.#properties.values()) {
      const { key } = property;
      if (Object.hasOwn(this.#table, key) || accepts?.(key) === true) {
        before = [key];
        continue;
      }
      const name = quoteKey(property, before);
      const reason = whyIgnored?.(key);
      if (reason !== undefined) {
        this.warnings.push({
          keys: [key],
          message: `${placeOf(property)}: ${name} has no effect: ${reason}`,
          tags: ["no-effect"],
        });
        before.push(key);
        continue;
      }
      const near = nearest(key, Object.keys(this.#table));
      const cause = (name === key ? lookalikeIn(key) : undefined) ?? (near && `did you mean ${near}?`);
      const hint = cause === undefined ? "" : `; ${cause}`;
      this.warnings.push({
        keys: [key],
        message: `${placeOf(property)}: unknown key ${name}: ${unknown?.(name) ?? "it is ignored"}${hint}`,
        tags: ["unknown-key"],
      });
      before.push(key);
    }
  }

  /** Points to the line that was probably meant to set a missing key. */
  #misspelling(key: string): string {
    const meant = [...this.#properties.values()].find(
      (property) =>
        !Object.hasOwn(this.#table, property.key) &&
        (property.key.includes(key) || nearest(property.key, [key]) !== undefined),
    );
    return meant === undefined ? "" : `; see ${placeOf(meant)}: ${lookalikeIn(meant.key) ?? "its key is misspelled"}`;
  }

  #mistake(property: Property): Mistake | undefined {
    if (this.#isPassword(property)) return undefined;
    const path = this.#paths.includes(property.key);
    const mistake = mistakeIn(property, { path });
    if (!path || mistake === undefined) return mistake;
    return { ...mistake, advice: `${mistake.advice} (and move any data that is already there)` };
  }

  #withMistakes(tags: readonly NoteTag[] | undefined, about: readonly Property[]): readonly NoteTag[] | undefined {
    const isUnresolved = about.some((property) => this.#mistake(property)?.isUnresolvedVariable === true);
    return isUnresolved ? [...(tags ?? []), "unresolved-variable"] : tags;
  }

  /** Adds the likely cause of a problem. */
  #explain(message: string, about: readonly Property[]): string {
    const causes = new Set(about.flatMap((property) => this.#mistake(property)?.advice ?? []));
    return [safeMessage(message, about), ...causes].join("; ");
  }

  #isPassword({ key }: Property): boolean {
    return this.#passwordKeys.some((name) => `.${key}`.endsWith(`.${name}`));
  }

  #quote(property: Property): string {
    return quoteProperty(this.#isPassword(property) ? { ...property, written: hidden } : property);
  }
}

/** For the warning that this key has no effect. */
export function noEffectTags({ needsJava }: ConfigKey<unknown>): NoteTag[] {
  return needsJava ? ["no-effect", "needs-java"] : ["no-effect"];
}

/** A message may repeat parts of a value, and a stray backslash makes the next line's secret part of that value. */
function safeMessage(message: string, about: readonly Property[]): string {
  if (about.some(({ key, value }) => !mentionsSecret(key) && mentionsSecret(value) && value.includes("=")))
    return "invalid value, which seems to include a secret: check for a backslash at the end of the line";
  const provided = about.flatMap((property) => property.provided ?? []);
  return hideWordsOf(about.reduce(asWritten, message), provided);
}

/** Restores the non-ASCII parts of a value that a message repeats. */
function asWritten(message: string, { value, written = value }: Property): string {
  const nonAscii = /\P{ASCII}+/gu;
  const [read, seen] = [value.match(nonAscii) ?? [], written.match(nonAscii) ?? []];
  if (read.length !== seen.length) return message;
  return message.replace(nonAscii, (part) => seen[read.findIndex((whole) => whole.trim() === part.trim())] ?? part);
}

let levenshtein: typeof import("fastest-levenshtein") | undefined;

/** The name that a misspelled key most likely means, if any is close enough. */
export function nearest(key: string, names: readonly string[]): string | undefined {
  levenshtein ??= separateLibrary<typeof import("fastest-levenshtein")>("fastest-levenshtein");
  const plain = key.toLowerCase().replace(/[._-]/g, "");
  let best: string | undefined;
  let bestDistance = 1 + Math.floor(plain.length / 8);
  for (const name of names) {
    const plainName = name.toLowerCase().replace(/[._-]/g, "");
    // A client may send a very long key, and the distance is at least the difference in length.
    if (Math.abs(plain.length - plainName.length) > bestDistance) continue;
    const distance = levenshtein.distance(plain, plainName);
    if (distance <= bestDistance && (distance < bestDistance || best === undefined)) {
      best = name;
      bestDistance = distance;
    }
  }
  return best;
}
