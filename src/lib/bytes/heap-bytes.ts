/** What values take in V8's heap on a 64-bit machine. The estimates of client state build on this. */

/** A Map has 28 bytes for each place and a Set 20, and both double their places when they are full. */
export const MAP_ENTRY_BYTES = 44;
export const SET_ENTRY_BYTES = 32;

/** A string's characters, without its header. V8 stores one byte for each if it can. */
export function textBytes(text: string | null): number {
  if (text === null || text === "") return 0;
  return /[\u0100-\uffff]/.test(text) ? 2 * text.length : text.length;
}

/** A string with its header and padding. Those of one character or none are shared. */
export function stringBytes(text: string | null): number {
  return text === null || text.length <= 1 ? 0 : 20 + textBytes(text);
}
