import type { Admin } from "../../../admin/admin.ts";
import type { TopicDescription } from "../../../kafka/client/admin/cluster-admin.ts";
import { closedByOf } from "../../../kafka/marks/closed.ts";
import { isReservation, reservationOf } from "../../../kafka/marks/replacement.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { must } from "../../../lib/assert.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { replacementSchema, type Replacement } from "../plan/replacement.ts";
import type { Reservation } from "../plan/survey.ts";
import { refusal } from "../select/refusal.ts";
import { readExisting, requireConfigs } from "./present-topic.ts";

/** Finds the replacements that earlier runs have begun, and whether those runs still live. */

/** The owner of a reservation appends a marker to it this often. */
export const HEARTBEAT_MS = 1000;
/** After this long without one, another run may take over. */
const SILENCE_MS = 10_000;
/** A run that was killed may have had one on its way. */
const HEARTBEATS_OF_LIFE = 2;
const WATCH_MS = 250;

export async function readReservations(admin: Admin, listed: readonly TopicDescription[]): Promise<Reservation[]> {
  const names = listed.map(({ name }) => name).filter(isReservation);
  return (await readExisting(admin, listed, names)).flatMap((topic) => {
    if (topic.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return [];
    requireConfigs(topic);
    const closed = closedByOf(topic.overrides);
    const replacement = closed?.kind === "reservation" ? decode(closed.note) : undefined;
    if (replacement === undefined) return [];
    return { replacement, topicId: topic.id, mark: must(topic.overrides[STANDBY_CONFIG], "its mark") };
  });
}

function decode(note: string): Replacement | undefined {
  try {
    // 0.12.0 stored its margin as `offsetGap`. It takes over no note that lacks this.
    const stored = JSON.parse(note) as { offsetGap?: unknown };
    return replacementSchema.safeParse({ chosenMargin: stored.offsetGap, ...stored }).data;
  } catch {
    return undefined;
  }
}

/** Watches the reservations' logs. Throws ERR_RESTORE if one grows. A log that cannot be read counts as silent. */
export async function requireStoppedOwners(
  { admin, host }: Transfer,
  reservations: readonly Reservation[],
): Promise<void> {
  const watched = reservations
    .filter(({ replacement }) => replacement.owner !== undefined)
    .map(({ replacement }) => ({
      topic: reservationOf(replacement.topic),
      partition: 0,
      replacement,
      firstEnd: Infinity,
    }));
  const untilMs = host.clock.monotonicMs() + SILENCE_MS;
  while (watched.length > 0 && host.clock.monotonicMs() < untilMs) {
    const ends = await admin.cluster.offsets(watched, "latest", { retryTimeoutMs: 0 }).catch(ignoreOperational);
    for (const [index, log] of watched.entries()) {
      const end = ends?.[index];
      if (end?.code !== ErrorCode.NONE) continue;
      log.firstEnd = Math.min(log.firstEnd, end.offset);
      if (end.offset >= log.firstEnd + HEARTBEATS_OF_LIFE) throw ownedError(log.replacement);
    }
    await admin.client.pause(WATCH_MS);
  }
  if (watched.length === 0) return;
  // An owner may also have gone on, or ended, between two heartbeats.
  const present = await readReservations(admin, await admin.cluster.topics({ internal: false }));
  const changed = reservations.find(({ mark }) => !present.some((reservation) => reservation.mark === mark));
  if (changed !== undefined) throw ownedError(changed.replacement);
}

function ownedError({ topic, saved }: Replacement): Error {
  return refusal(
    `another restore is replacing topic ${topic} right now, and saves it in ${saved}. ` +
      "Wait for it to end. If it fails or you stop it, run this command again",
  );
}
