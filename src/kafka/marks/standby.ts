/**
 * What the follower of a standby leaves in the cluster: a config on each topic that it fills. A topic with any value is
 * read-only. The values must never change. docs/reference/backup.md lists them.
 */

export const STANDBY_CONFIG = "odradek.standby";

/** The follower has stopped the topic. These name no copy. */
export type StopMark = "diverged" | "vanished" | "keeps-less";

/** A broker's repair has given up records of the topic, which stops it too. */
export const LOST_RECORDS_MARK = "lost-records";

/** The topic follows this copy. */
export function followingMark(backup: { readonly id: string }, copy: { readonly number: number }): string {
  return `${backup.id}-${copy.number}`;
}

export function standbyMarkOf(topic: { readonly configs: Readonly<Record<string, string>> }): string | undefined {
  return topic.configs[STANDBY_CONFIG] || undefined;
}

/** Whether the topic follows a copy of this backup, or has stopped following. */
export function mayBeMarkOf(backupId: string, topic: Parameters<typeof standbyMarkOf>[0]): boolean {
  const mark = standbyMarkOf(topic) ?? "";
  return mark.startsWith(`${backupId}-`) || ["diverged", "vanished", "keeps-less", LOST_RECORDS_MARK].includes(mark);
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

export function isClosed(configs: Readonly<Record<string, string>>): boolean {
  return isClosingLimit(Number(configs[CLOSING_CONFIG]));
}
