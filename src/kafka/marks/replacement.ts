import { createHash } from "node:crypto";

/** What a restore leaves in the cluster while it replaces a topic. The values must never change. */

const RESERVATION_PREFIX = "odradek-replacing-";
/** Leaves room for the prefix and a hash in the 249 characters of a topic's name. */
const NAME_LENGTH_MAX = 200;

/**
 * The name of an empty topic that reserves `topic` for a restore. While it exists, brokers let nobody else create `topic`, so a
 * producer that keeps asking for it cannot take the name between the deletion and the restore's own creation.
 */
export function reservationOf(topic: string): string {
  if (topic.length <= NAME_LENGTH_MAX) return RESERVATION_PREFIX + topic;
  const hash = createHash("sha256").update(topic).digest("hex").slice(0, 16);
  return `${RESERVATION_PREFIX}${topic.slice(0, NAME_LENGTH_MAX)}-${hash}`;
}

export function isReservation(name: string): boolean {
  return name.startsWith(RESERVATION_PREFIX);
}
