import type { Long } from "../lib/bytes/long.ts";
import { Schema } from "./schema.ts";
import {
  parseVersions,
  type DecodedOf,
  type Field,
  type Fields,
  type InputOf,
  type ScalarKind,
  type Type,
} from "./model.ts";
import type { Deferred } from "./writer.ts";

/** Kafka's notation: the first argument of each field is the range of message versions that have it. */

export interface FieldOptions<T> {
  /** Versions in which the value may be null. */
  readonly nullable?: string;
  /** The value in versions that lack the field. A field with a default may be omitted when writing. */
  readonly default?: T | null;
  /** The tag of a field that is encoded in the tagged section in the versions given by `tagged`. */
  readonly tag?: number;
  readonly tagged?: string;
  /** `none`: keeps the non-compact form in flexible versions (the client id of request headers). */
  readonly flexible?: "none";
}

type NullIf<O> = O extends { readonly nullable: string } ? null : never;
type Optional<O> = O extends { readonly default: unknown } ? true : O extends { readonly tag: number } ? true : false;

function field<Decoded, Input, Opt extends boolean>(
  type: Type,
  versions: string,
  options: FieldOptions<unknown> | undefined,
): Field<Decoded, Input, Opt> {
  return {
    type,
    versions: parseVersions(versions),
    nullable: parseVersions(options?.nullable ?? "none"),
    tagged: parseVersions(options?.tag === undefined ? "none" : (options.tagged ?? versions)),
    tag: options?.tag ?? -1,
    compact: options?.flexible !== "none",
    default: options?.default,
  };
}

/** A constructor for scalar fields whose TypeScript type is `T`: how branded ids get their brand at decode. */
export function scalar<T>(kind: ScalarKind) {
  return <const O extends FieldOptions<T>>(
    versions: string,
    options?: O,
  ): Field<T | NullIf<O>, T | NullIf<O>, Optional<O>> => field({ kind }, versions, options);
}

export const bool = scalar<boolean>("bool");
export const int8 = scalar<number>("int8");
export const int16 = scalar<number>("int16");
export const uint16 = scalar<number>("uint16");
export const int32 = scalar<number>("int32");
export const uint32 = scalar<number>("uint32");
export const int64 = scalar<number>("int64");
export const timestamp = scalar<number>("timestamp");
/** An exact int64 that is a number unless it is too large for one. */
export const long = scalar<Long>("long");
export const int64Exact = scalar<bigint>("int64Exact");
export const float64 = scalar<number>("float64");
export const uuid = scalar<string>("uuid");
export const string = scalar<string>("string");
/** An error message. */
export const text: typeof string = (versions, options) => ({ ...string(versions, options), isMessage: true });
export const bytes = scalar<Buffer>("bytes");

/** Record batches. A writer may leave their bytes to whoever sends the message. */
export function records<const O extends FieldOptions<readonly Buffer[]>>(
  versions: string,
  options?: O,
): Field<readonly Buffer[] | NullIf<O>, readonly Buffer[] | readonly [Deferred] | NullIf<O>, Optional<O>> {
  return field({ kind: "records" }, versions, options);
}

export function struct<F extends Fields, const O extends FieldOptions<never>>(
  versions: string,
  name: string,
  fields: F,
  options?: O,
): Field<DecodedOf<F> | NullIf<O>, InputOf<F> | NullIf<O>, Optional<O>> {
  return field({ kind: "struct", name, fields }, versions, options);
}

/** A list of structs. */
export function array<F extends Fields, const O extends FieldOptions<readonly []>>(
  versions: string,
  name: string,
  fields: F,
  options?: O,
): Field<DecodedOf<F>[] | NullIf<O>, readonly InputOf<F>[] | NullIf<O>, Optional<O>> {
  return field({ kind: "array", element: { kind: "struct", name, fields } }, versions, options);
}

/** A list of scalars: `list("0+", int32)`. */
export function list<T, const O extends FieldOptions<readonly []>>(
  versions: string,
  element: (versions: string) => Field<T>,
  options?: O,
): Field<T[] | NullIf<O>, readonly T[] | NullIf<O>, Optional<O>> {
  return field({ kind: "array", element: element(versions).type }, versions, options);
}

/** Marks a list that is handled in one piece, such as a topic's configs. A request may hold SHORT_LIST_MAX elements in it. */
export function short<F extends Field>(listField: F): F {
  return { ...listField, isShort: true };
}

/** Declares a message. `flexible` are the versions with compact lengths and tagged fields. */
export function message<F extends Fields>(
  name: string,
  versions: { readonly versions: string; readonly flexible: string },
  fields: F,
): Schema<F> {
  return new Schema({ name, wire: "kafka", fields, ...versions });
}
