import type { CompatibilityLevel, SchemaReference, SchemaType } from "../../schemas/types.ts";

/** Ids and versions are Java's ints. */
export const NUMBER_MAX = 2 ** 31 - 1;

export const MODES = ["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"] as const;
export type Mode = (typeof MODES)[number];

/** What an id stands for. */
export interface Content {
  readonly type: SchemaType;
  readonly text: string;
  readonly references: readonly SchemaReference[];
  /** Both are stored and returned, and mean nothing to the registry. */
  readonly metadata?: Readonly<Record<string, unknown>> | undefined;
  readonly ruleSet?: Readonly<Record<string, unknown>> | undefined;
}

export interface Version {
  readonly subject: string;
  readonly version: number;
  readonly id: number;
  readonly content: Content;
  /** Soft-deleted. */
  readonly deleted: boolean;
}

/** What a stored version holds although it can't be served, such as one of an unknown schema type. */
export type Reservation = Pick<Version, "subject" | "version" | "id">;

/** Settings that only Confluent's registry knows are kept too. */
export interface Config {
  readonly compatibilityLevel?: CompatibilityLevel | undefined;
  readonly normalize?: boolean | undefined;
}

/** A subject, or null for the whole registry. */
export type Scope = string | null;

/** Confluent's context above all others. Its config and mode apply where the registry has none of its own. */
export const GLOBAL_CONTEXT = ":.__GLOBAL:";

/** One record of the topic. A value of null is a tombstone. */
export type Change =
  | { readonly kind: "version"; readonly subject: string; readonly version: number; readonly value: Version | null }
  /** Soft-deletes the versions up to `last`. */
  | { readonly kind: "delete-subject"; readonly subject: string; readonly last: number }
  /** Forgets soft-deleted versions. */
  | { readonly kind: "clear"; readonly subject: Scope }
  | { readonly kind: "config"; readonly subject: Scope; readonly value: Config | null }
  | { readonly kind: "mode"; readonly subject: Scope; readonly value: Mode | null }
  /** Ends each of our batches. It keeps the highest id through compaction, and tells a writer that its batch is in. */
  | { readonly kind: "seal"; readonly maxId: number; readonly write: string };

/** The response to a request, which is valid once the changes are stored. */
export interface Decision<T> {
  readonly changes: readonly Change[];
  readonly result: T;
}

/** Confluent's contexts, such as `:.staging:orders`, have ids of their own. */
export function isInContext(subject: Scope): boolean {
  return subject?.startsWith(":.") === true;
}

/** `:.:` names the default context. */
export function plainSubject(subject: string): string {
  return subject.replace(/^:\.:(?=.)/s, "");
}
