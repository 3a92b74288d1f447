import { assert } from "../lib/assert.ts";
import { ZERO_UUID } from "./model.ts";

const UUID_BYTES = 16;

/** A response names the topic of its request, and the next request often does too. Converting costs a call into Node. */
const last = { bytes: Buffer.alloc(UUID_BYTES), text: ZERO_UUID as string };

export function decodeUuid(bytes: Buffer, start: number): string {
  let isLast = true;
  for (let at = 0; at < UUID_BYTES; at++) {
    isLast &&= last.bytes[at] === bytes[start + at];
    last.bytes[at] = bytes[start + at] as number;
  }
  if (!isLast) last.text = last.bytes.toString("base64url");
  return last.text;
}

export function encodeUuid(text: string, into: Buffer, start: number): void {
  if (text === last.text) for (let at = 0; at < UUID_BYTES; at++) into[start + at] = last.bytes[at] as number;
  else if (into.write(text, start, UUID_BYTES, "base64url") !== UUID_BYTES)
    assert(false, `"${text}" is not a 16-byte id`);
}
