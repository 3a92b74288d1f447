import { defaultOf, type Field } from "./model.ts";

/** Whether a tagged field may be left out of its message. */
export function isDefault(field: Field, value: unknown): boolean {
  return equal(defaultOf(field), value);
}

/** Three bytes for each of these characters still fit a Kafka string. */
const MESSAGE_LENGTH_MAX = 10_000;

/** An error message may quote input of any length, and must not make its response impossible to encode. */
export function shortened(message: string): string {
  return message.length <= MESSAGE_LENGTH_MAX ? message : `${message.slice(0, MESSAGE_LENGTH_MAX)}...`;
}

function equal(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (Buffer.isBuffer(a)) return Buffer.isBuffer(b) && a.equals(b);
  const [left, right] = [Object.entries(a), new Map(Object.entries(b))];
  return left.length === right.size && left.every(([key, value]) => right.has(key) && equal(value, right.get(key)));
}
