import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { NewMetadata } from "../../recover/orders.ts";
import type { Report } from "../../recover/report.ts";

/** What `restore --keep-offsets` asks of a node, as plain data. docs/internals/restore.md explains the order of the steps. */

export interface LogToWrite extends TopicPartition {
  readonly startOffset: number;
  readonly endOffset: number;
  readonly leaderEpoch: number;
  readonly configs: Readonly<Record<string, string>>;
  /** Its segments follow those of the broker's log, which ends at `startOffset`. Otherwise that log is empty or missing. */
  readonly isAppended: boolean;
}

export interface PlacedLog extends LogToWrite {
  readonly logDirectory: string;
}

export interface DirectorySurvey {
  readonly path: string;
  /** The same for the directories of a machine that share a file system. */
  readonly device: string;
  /** Free space beyond the disk's reserve. */
  readonly spareBytes: number;
  /** The names of its entries. */
  readonly names: readonly string[];
  /** What an unfinished restore has left. */
  readonly unfinished?: {
    readonly bytes: number;
    /** The complete logs of the surveyed selection. */
    readonly staged: readonly string[];
    /** The run that has sealed the directory. */
    readonly run: string | undefined;
  };
}

export interface NodeSurvey {
  readonly report: Report;
  /** Of its broker, if it has one. */
  readonly storage?: {
    readonly rack: string | null;
    readonly onePerRack: boolean;
    readonly minInsyncReplicas: number;
    readonly offsetsTopicReplicas: number;
    readonly directories: readonly DirectorySurvey[];
  };
}

export type RestoreStep =
  | { readonly kind: "survey"; readonly selection: string }
  /** `kept` are the staged logs that need not be copied again. */
  | {
      readonly kind: "fence";
      readonly selection: string;
      readonly generation: number;
      readonly kept: readonly PlacedLog[];
    }
  /** The body has each log's batches in turn. */
  | { readonly kind: "stage"; readonly selection: string; readonly logs: readonly PlacedLog[] }
  | ({ readonly kind: "seal" } & Seal)
  | { readonly kind: "write-metadata"; readonly metadata: NewMetadata }
  | { readonly kind: "read-snapshot"; readonly epoch: number; readonly position: number }
  /** The body is the snapshot. */
  | { readonly kind: "adopt-snapshot"; readonly epoch: number }
  | { readonly kind: "install"; readonly run: string };

export interface Seal {
  readonly selection: string;
  readonly run: string;
  readonly logs: readonly PlacedLog[];
}

export interface StepResult {
  readonly survey?: NodeSurvey;
  /** A part of a snapshot. It is empty at the end. */
  readonly base64?: string;
}

/** The bytes that go with a step. A chunk is valid until the next is requested, and `END_OF_FILE` follows each log or file. */
export type StepBody = AsyncGenerator<Buffer, void>;
export const END_OF_FILE = Buffer.alloc(0);

/** A broker, a member or both, on this machine or another. */
export interface RestoreNode {
  readonly machine: string;
  readonly take: (step: RestoreStep, body?: StepBody) => Promise<StepResult>;
}

/** The chunks up to the next `END_OF_FILE`. */
export async function* nextFile(body: StepBody): StepBody {
  for (;;) {
    const { done, value } = await body.next();
    if (done === true) throw restoreError("the data ended early. Run the command again");
    if (value.length === 0) return;
    yield value;
  }
}

export function restoreError(message: ConstructorParameters<typeof OperationalError>[1]): OperationalError {
  return new OperationalError("ERR_RESTORE", message);
}
