/** Longer strings are rarely the same from one request to the next. */
const CACHED_BYTES_MAX = 64;
const SLOTS = 512;

const recent: string[] = Array.from({ length: SLOTS }, () => "");

/**
 * Decodes UTF-8. Client ids and topic names repeat in every request, and a string that is found here costs no call into
 * Node, and no hashing when it is used as a key.
 */
export function decodeString(bytes: Buffer, start: number, end: number): string {
  const length = end - start;
  if (length === 0) return "";
  if (length > CACHED_BYTES_MAX) return bytes.toString("utf8", start, end);
  let hash = 0;
  for (let at = start; at < end; at++) hash = (Math.imul(hash, 31) + (bytes[at] as number)) | 0;
  const slot = hash & (SLOTS - 1);
  const known = recent[slot] as string;
  if (known.length === length && isAsciiAt(bytes, start, known)) return known;
  return (recent[slot] = bytes.toString("utf8", start, end));
}

function isAsciiAt(bytes: Buffer, start: number, text: string): boolean {
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code !== bytes[start + at] || code > 0x7f) return false;
  }
  return true;
}
