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
    const first = bytes.readUInt8(at + 1);
    const lengthBytes = first < 0x80 ? 0 : first - 0x80;
    const start = at + 2 + lengthBytes;
    const end = start + (first < 0x80 ? first : bytes.readUIntBE(at + 2, lengthBytes));
    if (end > bytes.length) throw new RangeError("an ASN.1 element is longer than its container");
    elements.push({ tag: bytes.readUInt8(at), content: bytes.subarray(start, end), encoded: bytes.subarray(at, end) });
    at = end;
  }
  return elements;
}

/** The elements inside a sequence or a set. Throws a RangeError if it is missing or malformed. */
export function derChildren(element: DerElement | undefined): DerElement[] {
  if (element === undefined) throw new RangeError("an ASN.1 element is missing");
  return derElements(element.content);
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
    parts.push(...(parts.length === 0 ? [top, part - 40n * top] : [part]));
    part = 0n;
  }
  return parts.join(".");
}
