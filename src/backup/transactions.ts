import type { Manifest } from "./format/manifest.ts";

/** Whether the transactions in a backup are whole, in the words that a backup, a check and a restore share. */

export type Transactions = NonNullable<Manifest["transactions"]>;

export const NOT_ASKED = "the last run had no --whole-transactions";

export function transactionsOf({ transactions }: Manifest): Transactions {
  return transactions ?? { whole: false, reason: NOT_ASKED };
}

export function transactionsLine({ whole, reason }: Transactions): string {
  return whole
    ? "The backup's transactions are whole."
    : `The backup's last transactions are not known to be whole: ${reason}.`;
}
