/** The configs that close a topic. `closed.ts` says what their values mean. */

export const STANDBY_CONFIG = "odradek.standby";

export function standbyMarkOf(topic: { readonly configs: Readonly<Record<string, string>> }): string | undefined {
  return topic.configs[STANDBY_CONFIG] || undefined;
}

/** A planned take-over closes the source's topics with this limit. No batch is that small, so Apache's brokers refuse writes too. */
export const CLOSING_CONFIG = "max.message.bytes";
export const CLOSED_BATCH_BYTES = 7;
/**
 * For a topic with transactions, the size of a marker. Apache's brokers apply the limit to markers too, and a coordinator
 * whose marker is refused never ends that transaction.
 */
export const MARKER_BATCH_BYTES = 78;
/** The key and the value of a record that is no larger than a marker. */
export const MARKER_CONTENT_BYTES = 10;

export function isClosingLimit(bytes: number): boolean {
  return bytes === CLOSED_BATCH_BYTES || bytes === MARKER_BATCH_BYTES;
}
