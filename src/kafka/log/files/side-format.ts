import { crc32c } from "../../records/crc.ts";
import type { LogCondition } from "./condition.ts";
import type { OffsetRange, Suspect, UndecidedGap } from "./damage.ts";
import type { TopicIdentity } from "./topic-identity.ts";

/**
 * Odradek's two files in a partition's directory, where Apache Kafka ignores names that it does not know. Each is one
 * line: the version, the CRC-32C of the rest in hexadecimal, and JSON.
 */
export const STATE_FILE = "odradek-state";
export const MANIFEST_FILE = "odradek-segments";
const VERSION = 1;

/** By `timeMs`, the cleaner had compacted the records below `endOffset`. */
export interface CompactionTime {
  readonly endOffset: number;
  readonly timeMs: number;
}

/** Changes rarely, and durably. */
export interface StoredState extends LogCondition {
  readonly identity?: TopicIdentity | undefined;
  /** No rename is atomic across two disks, so a moved log briefly exists in both. The new one then names the old. */
  readonly movedFrom?: string | undefined;
  readonly suspects?: readonly Suspect[] | undefined;
  /** The offsets before the log start offset that only this replica lacks. Void once the log starts elsewhere. */
  readonly absentStart?: OffsetRange | undefined;
  readonly undecided?: readonly UndecidedGap[] | undefined;
  readonly compactions?: readonly CompactionTime[] | undefined;
}

export type ListedSegment = readonly [baseOffset: number, sizeBytes: number, txnIndexBytes: number];

/** Written without an fsync at each roll. It may be lost or out of date, so it is only ever a reason to check. */
export interface Manifest {
  readonly segments: readonly ListedSegment[];
  /** Written when the log was closed. */
  readonly isFinal: boolean;
}

export const NO_MANIFEST: Manifest = { segments: [], isFinal: false };

export function encodeSideFile(content: object): string {
  return lineOf(JSON.stringify(content));
}

/** Undefined unless the version and the checksum match. */
export function decodeSideFile(text: string): unknown {
  const json = text.slice(text.indexOf("{"), -1);
  return json !== "" && lineOf(json) === text ? JSON.parse(json) : undefined;
}

function lineOf(json: string): string {
  return `${VERSION} ${crc32c(Buffer.from(json)).toString(16)} ${json}\n`;
}
