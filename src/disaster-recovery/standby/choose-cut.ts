import { transactionChoiceLines } from "../backup/transaction-choices.ts";
import type { Host } from "../../host/host.ts";
import type { StandbyRecord } from "../../kafka/znodes/standby.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { joined } from "../../lib/text/printable.ts";
import { isWhole } from "./cuts.ts";
import { readCuts, readWaitingCut, type CutManifest } from "./journal.ts";

/** Decides at which cut a standby takes over if its source is lost. */

interface CutChoice {
  /** The one that the standby has, or is getting. */
  readonly cut: CutManifest;
  readonly waiting: CutManifest | undefined;
  readonly maxLagMs: number;
  /** The operator's choice, if any. */
  readonly wholeTransactions?: boolean | undefined;
}

export async function readChoice({ disk }: Host, directory: string, { maxLagMs }: StandbyRecord): Promise<CutChoice> {
  const cut = must((await readCuts(disk, directory)).newest, "the directory's last cut");
  return { cut, waiting: await readWaitingCut(disk, directory, cut), maxLagMs };
}

/** Returns an ERR_STANDBY that names the choices, if the operator has to make one. */
export function chooseCut(
  { cut, waiting, maxLagMs, wholeTransactions }: CutChoice,
  nowMs: number,
): CutManifest | OperationalError {
  const newest = waiting ?? cut;
  if (wholeTransactions === false) return newest;
  const wholeMs = isWhole(cut) ? (cut.completeMs ?? cut.startedMs) : undefined;
  // The time since the source was lost does not count, because it makes neither cut worse.
  const givesUpLittle = wholeMs !== undefined && (waiting === undefined || waiting.startedMs - wholeMs <= maxLagMs);
  if (givesUpLittle || (wholeMs !== undefined && wholeTransactions === true)) return cut;
  const whole = wholeMs === undefined ? undefined : { timeMs: wholeMs };
  const head = `a take-over needs a choice. The newest cut may split transactions, because ${newest.transactions?.reason}:`;
  const choices = transactionChoiceLines({ whole, newestMs: newest.startedMs }, nowMs);
  return new OperationalError("ERR_STANDBY", joined([head, ...choices], "\n  "));
}
