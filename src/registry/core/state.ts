import type { CompatibilityLevel } from "../../schemas/types.ts";
import {
  GLOBAL_CONTEXT,
  type Change,
  type Config,
  type Mode,
  type Reservation,
  type Scope,
  type Version,
} from "./model.ts";

export const DEFAULT_LEVEL: CompatibilityLevel = "BACKWARD";

/** The registry's content: the result of applying the topic's records in order. */
export class RegistryState {
  readonly #subjects = new Map<string, Map<number, Version>>();
  readonly #byId = new Index<number>();
  readonly #byText = new Index<string>();
  /** By `placeOf` the version that they refer to. */
  readonly #referrers = new Index<string>();
  readonly #configs = new Map<Scope, Config>();
  readonly #modes = new Map<Scope, Mode>();
  /** By their `placeOf`. */
  readonly #reservations = new Map<string, Reservation>();
  #maxId: number;

  constructor(maxId = 0) {
    this.#maxId = maxId;
  }

  /** The highest id that was ever given, even if its schema is gone. */
  get maxId(): number {
    return this.#maxId;
  }

  /** Sorted. Like all that follows, it includes what is soft-deleted. */
  subjects(): string[] {
    return [...this.#subjects.keys()].toSorted();
  }

  /** Oldest first. */
  versions(subject: string): Version[] {
    return [...(this.#subjects.get(subject)?.values() ?? [])].toSorted((a, b) => a.version - b.version);
  }

  version(subject: string, version: number): Version | undefined {
    return this.#subjects.get(subject)?.get(version);
  }

  withId(id: number): ReadonlySet<Version> {
    return this.#byId.get(id);
  }

  withText(text: string): ReadonlySet<Version> {
    return this.#byText.get(text);
  }

  referrers(target: Version): ReadonlySet<Version> {
    return this.#referrers.get(placeOf(target));
  }

  reservations(): Reservation[] {
    return [...this.#reservations.values()];
  }

  reserve(reservation: Reservation): void {
    this.#reservations.set(placeOf(reservation), reservation);
    this.#maxId = Math.max(this.#maxId, reservation.id);
  }

  ownConfig(scope: Scope): Config | undefined {
    return this.#configs.get(scope);
  }

  config(scope: Scope): Config & { readonly compatibilityLevel: CompatibilityLevel } {
    const config = { ...this.#configs.get(GLOBAL_CONTEXT), ...this.#configs.get(null), ...this.#configs.get(scope) };
    return { ...config, compatibilityLevel: config.compatibilityLevel ?? DEFAULT_LEVEL };
  }

  ownMode(scope: Scope): Mode | undefined {
    return this.#modes.get(scope);
  }

  mode(scope: Scope): Mode {
    const global = this.#modes.get(null) ?? this.#modes.get(GLOBAL_CONTEXT) ?? "READWRITE";
    return global === "READONLY_OVERRIDE" ? global : (this.#modes.get(scope) ?? global);
  }

  /** Returns the reason if the change is ignored. */
  apply(change: Change): string | undefined {
    switch (change.kind) {
      case "version": {
        const { subject, version, value } = change;
        const [holder] = value === null ? [] : this.withId(value.id);
        if (holder !== undefined && holder.content.text !== value?.content.text)
          return "its id belongs to another schema";
        this.#reservations.delete(placeOf(change));
        this.#remove(this.version(subject, version));
        if (value !== null) this.#add(value);
        break;
      }
      case "delete-subject":
        for (const version of this.versions(change.subject)) {
          if (version.version > change.last) break;
          this.#remove(version);
          this.#add({ ...version, deleted: true });
        }
        break;
      case "clear":
        for (const subject of change.subject === null ? this.subjects() : [change.subject])
          for (const version of this.versions(subject)) if (version.deleted) this.#remove(version);
        break;
      case "config":
        put(this.#configs, change.subject, change.value);
        break;
      case "mode":
        put(this.#modes, change.subject, change.value);
        break;
      case "seal":
        this.#maxId = Math.max(this.#maxId, change.maxId);
    }
    return undefined;
  }

  #add(version: Version): void {
    const versions = this.#subjects.get(version.subject) ?? new Map<number, Version>();
    this.#subjects.set(version.subject, versions.set(version.version, version));
    this.#byId.add(version.id, version);
    this.#byText.add(version.content.text, version);
    for (const reference of version.content.references) this.#referrers.add(placeOf(reference), version);
    this.#maxId = Math.max(this.#maxId, version.id);
  }

  #remove(version: Version | undefined): void {
    if (version === undefined) return;
    const versions = this.#subjects.get(version.subject);
    versions?.delete(version.version);
    if (versions?.size === 0) this.#subjects.delete(version.subject);
    this.#byId.delete(version.id, version);
    this.#byText.delete(version.content.text, version);
    for (const reference of version.content.references) this.#referrers.delete(placeOf(reference), version);
  }
}

function placeOf({ subject, version }: Pick<Version, "subject" | "version">): string {
  return `${version} ${subject}`;
}

function put<Value>(map: Map<Scope, Value>, scope: Scope, value: Value | null): void {
  if (value === null) map.delete(scope);
  else map.set(scope, value);
}

const NONE: ReadonlySet<Version> = new Set();

class Index<Key> {
  readonly #sets = new Map<Key, Set<Version>>();

  get(key: Key): ReadonlySet<Version> {
    return this.#sets.get(key) ?? NONE;
  }

  add(key: Key, version: Version): void {
    this.#sets.set(key, (this.#sets.get(key) ?? new Set<Version>()).add(version));
  }

  delete(key: Key, version: Version): void {
    const set = this.#sets.get(key);
    set?.delete(version);
    if (set?.size === 0) this.#sets.delete(key);
  }
}
