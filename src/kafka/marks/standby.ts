/** The configs that close a topic. `closed.ts` says what their values mean. */

export const STANDBY_CONFIG = "odradek.standby";

export function standbyMarkOf(topic: { readonly configs: Readonly<Record<string, string>> }): string | undefined {
  return topic.configs[STANDBY_CONFIG] || undefined;
}

export const CLOSING_CONFIG = "max.message.bytes";
/** Apache's brokers apply the limit to markers too, and a coordinator whose marker is refused never ends that transaction. */
const MARKER_BATCH_BYTES = 78;
/** The key and the value of an uncompressed record that is no larger than a marker. */
export const MARKER_CONTENT_BYTES = 10;
/** Releases up to 0.12.0 set this on topics without transactions. */
const EARLIER_CLOSING_BYTES = 7;

/**
 * A planned take-over closes the source's topics with these, which also work on Apache's brokers. Compression makes every record
 * larger than the limit, and markers are never compressed.
 */
export const CLOSING_CONFIGS: Readonly<Record<string, string>> = {
  [CLOSING_CONFIG]: String(MARKER_BATCH_BYTES),
  "compression.type": "gzip",
};

export function isClosingLimit(bytes: number): boolean {
  return bytes === MARKER_BATCH_BYTES || bytes === EARLIER_CLOSING_BYTES;
}
