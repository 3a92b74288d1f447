import { counted, durationText, timeText } from "../../lib/text/wording.ts";

export interface TransactionChoices {
  /** The last state whose transactions are whole, if there is one, and how many of the newest state's records it lacks. */
  readonly whole: { readonly timeMs: number; readonly laterRecords?: number | undefined } | undefined;
  /** The time of the newest state, which may hold a part of a transaction. */
  readonly newestMs: number;
}

/** A line for each option with which a restore or a take-over can go on. */
export function transactionChoiceLines({ whole, newestMs }: TransactionChoices, nowMs: number): string[] {
  const stateOf = (ms: number): string => `the state of ${timeText(ms)}, ${durationText(Math.max(0, nowMs - ms))} ago`;
  const newest = `--no-whole-transactions takes ${stateOf(newestMs)}, which may hold a part of a transaction.`;
  if (whole === undefined) return [`${newest} No earlier state is known to be whole.`];
  const { timeMs, laterRecords = 0 } = whole;
  const loss = laterRecords === 0 ? "" : `, and leaves out ${counted(laterRecords, "later record")}`;
  return [`--whole-transactions takes ${stateOf(timeMs)}${loss}.`, newest];
}
