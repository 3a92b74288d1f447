import { pushAll } from "../collections/lists.ts";

/** One element of an ASN.1 structure in DER encoding. */
export interface DerElement {
  readonly tag: number;
  readonly content: Buffer;
  /** The element with its tag and length. */
  readonly encoded: Buffer;
}

/** Splits bytes into consecutive elements. Throws a RangeError if they are not DER. */
export function derElements(bytes: Buffer): DerElement[] {
  const elements: DerElement[] = [];
  for (let at = 0; at < bytes.length;) {
    const element = elementAt(bytes, at);
    elements.push(element);
    at += element.encoded.length;
  }
  return elements;
}

/** BER's marker for content that ends with two zero bytes. Windows and Bouncy Castle write PKCS12 files with it. */
const INDEFINITE_LENGTH = 0x80;

function elementAt(bytes: Buffer, at: number): DerElement {
  const [tag, first] = [bytes.readUInt8(at), bytes.readUInt8(at + 1)];
  const lengthBytes = first < 0x80 ? 0 : first - 0x80;
  const start = at + 2 + lengthBytes;
  if (first === INDEFINITE_LENGTH) {
    let end = start;
    while (bytes.readUInt16BE(end) !== 0) end += elementAt(bytes, end).encoded.length;
    return { tag, content: bytes.subarray(start, end), encoded: bytes.subarray(at, end + 2) };
  }
  const end = start + (first < 0x80 ? first : bytes.readUIntBE(at + 2, lengthBytes));
  if (end > bytes.length) throw new RangeError("an ASN.1 element is longer than its container");
  return { tag, content: bytes.subarray(start, end), encoded: bytes.subarray(at, end) };
}

/** The elements inside a sequence or a set. Throws a RangeError if it is missing or malformed. */
export function derChildren(element: DerElement | undefined): DerElement[] {
  if (element === undefined) throw new RangeError("an ASN.1 element is missing");
  return derElements(element.content);
}

export const DER_BOOLEAN = 0x01;
export const DER_INTEGER = 0x02;
export const DER_BIT_STRING = 0x03;
export const DER_OCTET_STRING = 0x04;
const DER_OBJECT_ID = 0x06;
export const DER_SEQUENCE = 0x30;
const CONSTRUCTED = 0x20;

/** The bytes of an octet string, which may be in pieces or inside an explicit tag. Throws a RangeError. */
export function derOctets(element: DerElement | undefined): Buffer {
  if (element !== undefined && (element.tag & CONSTRUCTED) === 0) return element.content;
  return Buffer.concat(derChildren(element).map(derOctets));
}

/** A non-negative integer of at most six bytes. Throws a RangeError. */
export function derInteger(element: DerElement | undefined): number {
  const bytes = derOctets(element);
  return bytes.readUIntBE(0, bytes.length);
}

const OBJECT_ID_BYTES_MAX = 128;

/** An object identifier in dotted form. Throws a RangeError if it is too long. */
export function derObjectId(element: DerElement | undefined): string {
  if ((element?.content.length ?? 0) > OBJECT_ID_BYTES_MAX)
    throw new RangeError(`an object identifier has more than ${OBJECT_ID_BYTES_MAX} bytes`);
  const parts: bigint[] = [];
  let part = 0n;
  for (const byte of element?.content ?? []) {
    part = (part << 7n) | BigInt(byte & 0x7f);
    if (byte >= 0x80) continue;
    const top = part < 80n ? part / 40n : 2n;
    pushAll(parts, parts.length === 0 ? [top, part - 40n * top] : [part]);
    part = 0n;
  }
  return parts.join(".");
}

/** The encoding of an element whose content is `parts`, one after another. */
export function encodeDer(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const length = digitsOf(content.length, 0x100);
  const header = content.length < 0x80 ? [tag, content.length] : [tag, 0x80 + length.length, ...length];
  return Buffer.concat([Buffer.from(header), content]);
}

/** `id` is in dotted form. */
export function encodeObjectId(id: string): Buffer {
  const [top = 0, second = 0, ...rest] = id.split(".").map(Number);
  const bytes = [40 * top + second, ...rest].flatMap((part) =>
    digitsOf(part, 0x80).map((digit, at, { length }) => (at < length - 1 ? 0x80 + digit : digit)),
  );
  return encodeDer(DER_OBJECT_ID, Buffer.from(bytes));
}

/** Most significant first. */
function digitsOf(value: number, base: number): number[] {
  return value < base ? [value] : [...digitsOf(Math.floor(value / base), base), value % base];
}
