import * as z from "zod/mini";
import type { Admin } from "../../../admin/admin.ts";
import type { TopicDescription } from "../../../kafka/client/admin/cluster-admin.ts";
import { brokerError } from "../../../kafka/client/kafka-client.ts";
import { closedByOf, encodeClosed } from "../../../kafka/marks/closed.ts";
import { isReservation, reservationOf } from "../../../kafka/marks/replacement.ts";
import { STANDBY_CONFIG } from "../../../kafka/marks/standby.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { OperationalError } from "../../../lib/error.ts";
import { readSettings } from "../../backup/cluster-reads.ts";

/**
 * A replacement's decisions are stored in the mark of its reservation, from before its first change until after its last. A
 * later run could not make them again, because the topic is gone by then, and backups have run meanwhile.
 */

const replacement = z.object({
  topic: z.string(),
  /** Of the topic that is replaced. */
  topicId: z.string(),
  /** The topic was deleted and created again, or its oldest records were deleted, or it is to return to an earlier state. */
  kind: z.enum(["recreated", "emptied", "rewound"]),
  backupId: z.string(),
  directory: z.string(),
  copy: z.int(),
  /** How many copies the backup had. Later ones may be of the restored topic. */
  copies: z.int(),
  /** Whether an offset means the same record in the copy and in the topic. */
  continuesCopy: z.boolean(),
  /** The time to which a rewound topic returns, or that of the last run before an emptied one lost its records. */
  timeMs: z.optional(z.number()),
  untilOffsets: z.optional(z.record(z.string(), z.int())),
  /** In the copy or in the topic. */
  hasTransactions: z.boolean(),
  wholeTransactions: z.boolean(),
  /** The directory in which the topic is saved. */
  saved: z.string(),
  /** By --offset-gap. */
  chosenMargin: z.optional(z.int()),
  /** Only 0.12.0 has stored this. It gave a recreated topic's newer records other offsets. */
  offsetGap: z.optional(z.int()),
});

export type Replacement = z.infer<typeof replacement>;

/** The replacements that have begun, by topic. */
export async function readReservations(
  admin: Admin,
  listed: readonly TopicDescription[],
): Promise<Map<string, Replacement>> {
  const found = new Map<string, Replacement>();
  const names = listed.map(({ name }) => name).filter(isReservation);
  for (const [name, { code, overrides }] of await readSettings(admin, names)) {
    if (code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) continue;
    if (code !== ErrorCode.NONE) throw brokerError(`failed to describe topic ${name}`, code);
    const closed = closedByOf(overrides);
    const note = closed?.kind === "reservation" ? decode(closed.note) : undefined;
    if (note !== undefined) found.set(note.topic, note);
  }
  return found;
}

function decode(note: string): Replacement | undefined {
  try {
    return replacement.safeParse(JSON.parse(note)).data;
  } catch {
    return undefined;
  }
}

/** Throws ERR_RESTORE if another restore has reserved the topic. */
export async function reserve(admin: Admin, note: Replacement): Promise<void> {
  const name = reservationOf(note.topic);
  const mark = encodeClosed({ kind: "reservation", note: JSON.stringify(note) });
  const { code, message } = await admin.cluster.createTopic({
    name,
    partitions: 1,
    configs: new Map([[STANDBY_CONFIG, mark]]),
  });
  if (code === ErrorCode.NONE) return;
  if (code !== ErrorCode.TOPIC_ALREADY_EXISTS) throw brokerError(`failed to create topic ${name}`, code, message);
  // The request may have been sent twice.
  if ((await readSettings(admin, [name])).get(name)?.overrides[STANDBY_CONFIG] === mark) return;
  throw new OperationalError(
    "ERR_RESTORE",
    `topic ${name} exists, so another restore is replacing ${note.topic}. Wait for it, or run this one again`,
  );
}

export async function release({ cluster }: Admin, topic: string): Promise<void> {
  const name = reservationOf(topic);
  const { code = ErrorCode.NONE, message } = (await cluster.deleteTopics([name])).get(name) ?? {};
  if (code !== ErrorCode.NONE && code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    throw brokerError(`failed to delete topic ${name}`, code, message);
}
