/** Node.js decodes GBK, but has no encoder for it. */

let decoder: InstanceType<typeof TextDecoder> | undefined;
/** The bytes of each character, as Latin-1. */
let pairs: Map<string, string> | undefined;

/** Also reads GB 18030, which extends GBK. Undefined if the bytes are invalid. */
export function decodeGbk(bytes: Buffer): string | undefined {
  decoder ??= new TextDecoder("gb18030", { fatal: true });
  try {
    return decoder.decode(bytes);
  } catch {
    return undefined;
  }
}

/** Undefined if GBK lacks one of the characters. */
export function encodeGbk(text: string): Buffer | undefined {
  pairs ??= allPairs();
  let encoded = "";
  for (const char of text) {
    const bytes = char < "\x80" ? char : pairs.get(char);
    if (bytes === undefined) return undefined;
    encoded += bytes;
  }
  return Buffer.from(encoded, "latin1");
}

function allPairs(): Map<string, string> {
  const all = new Map([["€", "\x80"]]);
  for (let lead = 0x81; lead <= 0xfe; lead++)
    for (let trail = 0x40; trail <= 0xfe; trail++) {
      const char = decodeGbk(Buffer.of(lead, trail));
      if (char !== undefined && !all.has(char)) all.set(char, String.fromCharCode(lead, trail));
    }
  return all;
}
