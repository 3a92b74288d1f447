import { uuidText } from "../lib/bytes/uuid.ts";
import type { Json } from "./exact-json.ts";

export const UUID_BYTES = 16;

export function isUuid(text: string): boolean {
  return /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text);
}

export function uuidBytes(text: string): Buffer | undefined {
  return isUuid(text) ? Buffer.from(text.replaceAll("-", ""), "hex") : undefined;
}

/** Returns a decoded value as it is unless it is a UUID in Base64. */
export function asUuid(value: Json, logicalType: string | undefined): Json {
  return logicalType === "uuid" && typeof value === "string" ? uuidText(Buffer.from(value, "base64")) : value;
}
