import { isUtf8 } from "node:buffer";
import {
  ScalarType,
  type DescEnum,
  type DescExtension,
  type DescField,
  type DescMessage,
  type Registry,
} from "@bufbuild/protobuf";
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { invalidData, SCHEMA_LIMITS } from "../types.ts";

/**
 * The library reads a field as its schema declares it, whatever its wire type is, and reads past the end of a nested
 * message. So it gets only the fields that Google's parsers would know: those with a declared number, the right wire
 * type and, for a closed enum, a declared value.
 */

type Declared = DescField | DescExtension;
type MapField = DescField & { fieldKind: "map" };

interface ValueType {
  readonly scalar?: ScalarType | undefined;
  readonly enum?: DescEnum | undefined;
  readonly message?: DescMessage | undefined;
  readonly delimitedEncoding?: boolean;
}

interface WireField {
  readonly number: number;
  readonly wireType: WireType;
  /** Without its tag and length. A group's data ends with the closing tag. */
  readonly data: Uint8Array;
}

/** A field's own data if all of it is known, a part of that, or undefined to leave the field out. */
type Kept = Uint8Array | undefined;

const NAMED_MAX = 10;
const DEPTH_MAX = SCHEMA_LIMITS.depth / 2;
const MAP_KEY = 1;
const MAP_VALUE = 2;
const WIRE_TYPES = new Map<ScalarType | undefined, WireType>([
  [ScalarType.STRING, WireType.LengthDelimited],
  [ScalarType.BYTES, WireType.LengthDelimited],
  [ScalarType.DOUBLE, WireType.Bit64],
  [ScalarType.FIXED64, WireType.Bit64],
  [ScalarType.SFIXED64, WireType.Bit64],
  [ScalarType.FLOAT, WireType.Bit32],
  [ScalarType.FIXED32, WireType.Bit32],
  [ScalarType.SFIXED32, WireType.Bit32],
]);
const fieldsByNumber = new WeakMap<DescMessage, Map<number, DescField>>();

/** For one record. */
export class KnownFields {
  /** The first fields that were left out. */
  readonly unknown = new Set<string>();
  /** The first strings that are not UTF-8, which proto2 allows. */
  readonly nonUtf8 = new Set<string>();
  readonly #registry: Registry;

  constructor(registry: Registry) {
    this.#registry = registry;
  }

  /** Returns `bytes` itself if all fields are known. Throws if the message is malformed. */
  of(type: DescMessage, bytes: Uint8Array): Uint8Array {
    return this.#message(type, { number: 0, wireType: WireType.LengthDelimited, data: bytes }, 1);
  }

  #message(type: DescMessage, outer: WireField, depth: number): Uint8Array {
    if (depth > DEPTH_MAX) throw invalidData("", `the record is nested more than ${DEPTH_MAX} levels deep`);
    return filterFields(outer, (field) => {
      const declared = fieldOf(type, field.number) ?? this.#registry.getExtensionFor(type, field.number);
      const kept = declared && this.#field(type, declared, field, depth);
      if (kept === undefined) note(this.unknown, type, field);
      else if (declared?.fieldKind !== "map" && isBrokenString(declared, kept)) note(this.nonUtf8, type, field);
      return kept;
    });
  }

  #field(owner: DescMessage, declared: Declared, field: WireField, depth: number): Kept {
    const hasLength = field.wireType === WireType.LengthDelimited;
    if (declared.fieldKind === "map") return hasLength ? this.#entry(declared, field, depth) : undefined;
    const isNumber = declared.message === undefined && wireTypeOf(declared) !== WireType.LengthDelimited;
    const isPacked = declared.fieldKind === "list" && isNumber && hasLength;
    if (!isPacked) return this.#value(declared, field, depth);
    const kept = knownItems(declared, field.data);
    if (kept !== field.data) note(this.unknown, owner, field);
    return kept;
  }

  #value(type: ValueType, field: WireField, depth: number): Kept {
    if (field.wireType !== wireTypeOf(type)) return undefined;
    if (type.message !== undefined) return this.#message(type.message, field, depth + 1);
    return isUndeclaredValue(type, field.data) ? undefined : field.data;
  }

  #entry(map: MapField, entry: WireField, depth: number): Kept {
    let isUnknown = false;
    const kept = filterFields(entry, (field) => {
      const isValue = field.number === MAP_VALUE;
      if (isValue && field.wireType === WireType.Varint) isUnknown = isUndeclaredValue(map, field.data);
      const isDeclared = isValue || field.number === MAP_KEY;
      const type = isValue ? map : { scalar: map.mapKey };
      const data = isDeclared ? this.#value(type, field, depth) : undefined;
      // Even in proto2, since two keys could otherwise become one.
      if (data !== undefined && isBrokenString(type, data))
        throw invalidData("", `a string in the map ${map.name} is not UTF-8`);
      if (data === undefined) note(this.unknown, map.parent, entry);
      return data;
    });
    return isUnknown ? undefined : kept;
  }
}

function note(names: Set<string>, { typeName }: DescMessage, { number }: WireField): void {
  if (names.size < NAMED_MAX) names.add(`${typeName} #${number}`);
}

function isBrokenString(type: ValueType | undefined, data: Uint8Array): boolean {
  return type?.scalar === ScalarType.STRING && !isUtf8(data);
}

function fieldOf(type: DescMessage, number: number): DescField | undefined {
  if (!fieldsByNumber.has(type)) fieldsByNumber.set(type, new Map(type.fields.map((field) => [field.number, field])));
  return fieldsByNumber.get(type)?.get(number);
}

function wireTypeOf({ scalar, message, delimitedEncoding }: ValueType): WireType {
  if (message === undefined) return WIRE_TYPES.get(scalar) ?? WireType.Varint;
  return delimitedEncoding === true ? WireType.StartGroup : WireType.LengthDelimited;
}

function isUndeclaredValue(type: ValueType, varint: Uint8Array): boolean {
  return type.enum?.open === false && type.enum.value[new BinaryReader(varint).int32()] === undefined;
}

function knownItems(type: ValueType, packed: Uint8Array): Uint8Array {
  const [reader, wireType] = [new BinaryReader(packed), wireTypeOf(type)];
  let writer: BinaryWriter | undefined;
  while (reader.pos < reader.len) {
    const start = reader.pos;
    const item = reader.skip(wireType);
    if (isUndeclaredValue(type, item)) writer ??= new BinaryWriter().raw(packed.subarray(0, start));
    else writer?.raw(item);
  }
  return writer?.finish() ?? packed;
}

/** Copies nothing until `keep` changes a field. */
function filterFields(outer: WireField, keep: (field: WireField) => Kept): Uint8Array {
  const reader = new BinaryReader(outer.data);
  let writer: BinaryWriter | undefined;
  while (reader.pos < reader.len) {
    const start = reader.pos;
    const [number, wireType] = reader.tag();
    if (wireType === WireType.EndGroup && outer.wireType === WireType.StartGroup) {
      writer?.tag(number, wireType);
      break;
    }
    const hasLength = wireType === WireType.LengthDelimited;
    const data = hasLength ? reader.bytes() : reader.skip(wireType, number);
    const kept = keep({ number, wireType, data });
    if (kept !== data) writer ??= new BinaryWriter().raw(outer.data.subarray(0, start));
    if (kept === undefined) continue;
    if (hasLength) writer?.tag(number, wireType).bytes(kept);
    else writer?.tag(number, wireType).raw(kept);
  }
  return writer?.finish() ?? outer.data;
}
