import type { Disk } from "../../../host/disk.ts";
import { replaceTextFile } from "../../../host/durable-file.ts";
import { OperationalError } from "../../../lib/error.ts";
import { readTextFile } from "../files/checkpoint.ts";
import type { LeaderEpochStart } from "../files/leader-epochs.ts";

/** Both are plain files in the partition's directory, where Apache Kafka ignores names that it does not know. */
export const DAMAGE_FILE = "damage.json";
/** Created by an operator, to end the wait for replicas that will not come back. */
export const ACCEPT_LOSS_FILE = "accept-data-loss";

/** The end of a range that runs from the log end offset on: the log was longer, by an unknown amount. */
export const OPEN_END = Number.MAX_SAFE_INTEGER;

/** `to` is exclusive. */
export interface OffsetRange {
  readonly from: number;
  readonly to: number;
}

export interface LostMarker {
  readonly producerId: number;
  readonly committed: boolean;
}

/** The transaction markers that a hole had, as its corrupt bytes or the transaction index showed. */
export interface IdentifiedHole extends OffsetRange {
  readonly markers: readonly LostMarker[];
  /** The hole had no other marker. */
  readonly isComplete: boolean;
}

/** A repair in progress. It is durable before anything is removed from the log, and until the repair has ended. */
export interface Damage {
  /** Every start validates the log from the segment with this offset on. */
  readonly recoverFrom: number;
  /** Everything below was known to be flushed or committed when the damage was found. */
  readonly knownOffset: number;
  /** The offsets that were lost and that another replica may have, ascending. Empty until the log has been scanned. */
  readonly holes: readonly OffsetRange[];
  /** The leader epochs before the loss. An offset and its epoch identify a record on every replica. */
  readonly epochs: readonly LeaderEpochStart[];
  /** Nothing shows that the log ever had more records. Only another replica could. */
  readonly isUnproven?: boolean;
  readonly identified?: readonly IdentifiedHole[];
}

export interface DamageFile {
  readonly damage: Damage | undefined;
  /** Gaps left by earlier repairs, because no replica had the records. */
  readonly missing: readonly OffsetRange[];
}

export const UNDAMAGED: DamageFile = { damage: undefined, missing: [] };

/** Throws ERR_CHECKPOINT if the file is malformed. */
export async function readDamageFile(disk: Disk, directory: string): Promise<DamageFile> {
  const path = `${directory}/${DAMAGE_FILE}`;
  const text = await readTextFile(disk, path);
  if (text === "") return UNDAMAGED;
  const file = parse(text);
  if (file !== undefined) return file;
  throw new OperationalError(
    "ERR_CHECKPOINT",
    `Malformed file ${path}. Delete it; if other replicas are in sync, delete its directory instead`,
  );
}

function parse(text: string): DamageFile | undefined {
  try {
    const { version, damage, missing } = JSON.parse(text) as DamageFile & { readonly version: number };
    const numbers = [
      ...[...missing, ...(damage?.holes ?? []), ...(damage?.identified ?? [])].flatMap(({ from, to }) => [from, to]),
      ...(damage?.identified ?? []).flatMap(({ markers }) => markers.map(({ producerId }) => producerId)),
      ...(damage === undefined ? [] : [damage.recoverFrom, damage.knownOffset, damage.holes.length]),
      ...(damage === undefined ? [] : damage.epochs.flatMap(({ epoch, startOffset }) => [epoch, startOffset])),
    ];
    return version === 1 && numbers.every((one) => Number.isSafeInteger(one) && one >= 0)
      ? { damage, missing }
      : undefined;
  } catch {
    return undefined;
  }
}

/** Removes the file if there is nothing to record. */
export async function writeDamageFile(disk: Disk, directory: string, { damage, missing }: DamageFile): Promise<void> {
  if (damage === undefined) await disk.remove(`${directory}/${ACCEPT_LOSS_FILE}`);
  if (damage !== undefined || missing.length > 0)
    return replaceTextFile(disk, directory, DAMAGE_FILE, `${JSON.stringify({ version: 1, damage, missing })}\n`);
  await disk.remove(`${directory}/${DAMAGE_FILE}`);
  await disk.syncDirectory(directory);
}

/** Makes the next load of the log scan it for damage from the segment with offset `from` on. */
export async function markSuspect(
  disk: Disk,
  directory: string,
  from: number,
  knownOffset: number,
  holes: readonly OffsetRange[] = [],
): Promise<Damage> {
  const { damage = { recoverFrom: from, knownOffset, holes: [], epochs: [] }, missing } = await readDamageFile(
    disk,
    directory,
  );
  const marked = {
    ...damage,
    recoverFrom: Math.min(damage.recoverFrom, from),
    holes: [...damage.holes, ...holes].toSorted((a, b) => a.from - b.from),
  };
  await writeDamageFile(disk, directory, { damage: marked, missing });
  return marked;
}

/** For log messages. Both ends are inclusive, as in "5-9, 20-end". */
export function formatRanges(ranges: readonly OffsetRange[]): string {
  return ranges.map(({ from, to }) => `${from}-${to === OPEN_END ? "end" : to - 1}`).join(", ");
}
