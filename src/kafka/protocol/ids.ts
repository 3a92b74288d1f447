import { scalar, type FieldOptions } from "../../codec/notation.ts";
import type { Field } from "../../codec/model.ts";
import type { Brand } from "../../lib/brand.ts";

/** -1 means no broker. */
export type BrokerId = Brand<number, "BrokerId">;
/** -1 means unknown. */
export type LeaderEpoch = Brand<number, "LeaderEpoch">;
/** -1 means no offset. */
export type Offset = Brand<number, "Offset">;

export const toBrokerId = (value: number): BrokerId => value as BrokerId;
export const toLeaderEpoch = (value: number): LeaderEpoch => value as LeaderEpoch;

/** A field that decodes to a branded ID and encodes any number. */
function id<T extends number>(kind: "int32" | "int64" | "timestamp") {
  const plain = scalar<number>(kind);
  return <const O extends FieldOptions<number>>(versions: string, options?: O) =>
    plain(versions, options) as Field<
      T,
      number,
      O extends { readonly default: unknown } ? true : O extends { readonly tag: number } ? true : false
    >;
}

export const brokerId = id<BrokerId>("int32");
export const leaderEpoch = id<LeaderEpoch>("int32");
export const offset = id<Offset>("int64");
/**
 * An offset requested by a client, which may exceed any real offset (such as Long.MAX_VALUE). Such values are rounded,
 * whereas `offset` would fail to decode the request.
 */
export const wantedOffset = id<Offset>("timestamp");
