import type { Manifest, TopicCopy } from "../../backup/format/manifest.ts";
import { REQUESTS_AT_ONCE, type Findings, type TransferOptions } from "../../backup/transfer.ts";
import type { Host } from "../../../host/host.ts";
import type { RecordDifference } from "../../../kafka/znodes/standby.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import { isOperational, toError } from "../../../lib/error.ts";
import type { CutManifest } from "../journal.ts";
import type { Standby } from "../site.ts";
import type { Position } from "../../writer/stored-log.ts";

export interface ApplyOptions extends Pick<TransferOptions, "directory" | "timeoutMs" | "onProgress"> {
  readonly host: Host;
  readonly standby: Standby;
  /** How far this process has filled each partition, by its directory. It only saves searching the files. */
  readonly positions: Map<string, Position>;
  /** Whether a group may have members here until the take-over, because it also reads other topics. */
  readonly defersActiveGroups?: boolean;
  /** Asked before a missing topic is filled from the directory. True if it is to be copied from the source instead. */
  readonly copiesAgain?: (copy: TopicCopy) => boolean;
}

export interface Outcome extends Findings {
  /** What another attempt may achieve. With any of these, the standby does not have the cut yet. */
  readonly failures: string[];
  /** The copies whose files cannot fill their topics. */
  readonly damaged: TopicCopy[];
  /** The topics of which the standby has deleted more than the source. */
  readonly shortened: Set<string>;
  /** Each also has a notice. */
  readonly differences: RecordDifference[];
}

export function emptyOutcome(): Outcome {
  return { failures: [], problems: [], notices: [], damaged: [], shortened: new Set(), differences: [] };
}

/** What each part of applying a cut reads, and the outcome that it adds to. */
export interface Applying extends ApplyOptions {
  readonly cut: CutManifest;
  readonly applied: CutManifest | undefined;
  /** Whether the source may have lost data since the applied cut. Nothing is removed from the standby then. */
  readonly hasLoss: boolean;
  /** The newest one, which lists the record files. */
  readonly manifest: Manifest;
  readonly outcome: Outcome;
}

/** An operational error becomes a failure, so that the other parts go on. */
export async function attempt(outcome: Outcome, what: string, work: () => Promise<unknown>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!isOperational(error)) throw error;
    outcome.failures.push(`Failed to ${what} on the standby: ${toError(error).message}.`);
  }
}

export function attemptEach<T>(
  outcome: Outcome,
  items: readonly T[],
  what: (item: T) => string,
  work: (item: T) => Promise<unknown>,
): Promise<void> {
  return forEach(items, REQUESTS_AT_ONCE, (item) => attempt(outcome, what(item), () => work(item)));
}
