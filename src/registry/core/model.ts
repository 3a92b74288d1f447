import type { CompatibilityLevel, CompatibilityPolicy, SchemaReference, SchemaType } from "../../schemas/types.ts";

/** Ids and versions are Java's ints. */
export const NUMBER_MAX = 2 ** 31 - 1;

export const MODES = ["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"] as const;
export type Mode = (typeof MODES)[number];

/** A JSON object that is kept as it was written. */
export type Opaque = Readonly<Record<string, unknown>>;

export interface Annotations {
  readonly metadata?: Opaque | undefined;
  readonly ruleSet?: Opaque | undefined;
}

/** What an id stands for. */
export interface Content extends Annotations {
  readonly type: SchemaType;
  readonly text: string;
  readonly references: readonly SchemaReference[];
  /** In base64. The GUID, where another registry has computed it from other values than these. */
  readonly md5?: string | undefined;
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
  readonly compatibilityPolicy?: CompatibilityPolicy | undefined;
  /** A metadata property. Only versions with the same value of it are compared. */
  readonly compatibilityGroup?: string | undefined;
  readonly normalize?: boolean | undefined;
  readonly validateNewSchemas?: boolean | undefined;
  readonly validateFields?: boolean | undefined;
  /** The subject that this one stands for. */
  readonly alias?: string | undefined;
  readonly defaultMetadata?: Opaque | undefined;
  readonly overrideMetadata?: Opaque | undefined;
  readonly defaultRuleSet?: Opaque | undefined;
  readonly overrideRuleSet?: Opaque | undefined;
}

/** Null removes a setting. */
export type ConfigUpdate = { readonly [Key in keyof Config]?: Config[Key] | null };

/** A subject, a context as `:.name:`, or null for the default context. */
export type Scope = string | null;

/** One record of the topic. A value of null is a tombstone. */
export type Change =
  | { readonly kind: "version"; readonly subject: string; readonly version: number; readonly value: Version | null }
  /** Soft-deletes the versions up to `last`. */
  | { readonly kind: "delete-subject"; readonly subject: string; readonly last: number }
  /** Forgets soft-deleted versions. */
  | { readonly kind: "clear"; readonly subject: Scope }
  | { readonly kind: "config"; readonly subject: Scope; readonly value: Config | null }
  | { readonly kind: "mode"; readonly subject: Scope; readonly value: Mode | null }
  /** Declares a context other than the default one, and keeps its highest id through compaction. */
  | { readonly kind: "context"; readonly context: string; readonly value: { readonly maxId: number } | null }
  /** Ends each of our batches. It keeps the highest id through compaction, and tells a writer that its batch is in. */
  | { readonly kind: "seal"; readonly maxId: number; readonly write: string };

/** The response to a request, which is valid once the changes are stored. */
export interface Decision<T> {
  readonly changes: readonly Change[];
  readonly result: T;
}
