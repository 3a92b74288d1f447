import { epochOf } from "../../protocol/ids.ts";
import type { Transaction } from "../../protocol/transactions.ts";
import type { Database } from "../../store/database.ts";
import type { EpochFiles } from "../../store/epochs.ts";

/** A member's persistent state (database and epochs), on which its vote in elections is based. */
export interface History {
  readonly database: Database;
  readonly epochs: EpochFiles;
}

/**
 * Runs after a term as leader or learner. Every logged transaction, committed or not, is part of this member's history,
 * so it must be durable and applied to the tree before the next election.
 */
export async function finalizeHistory(
  { database, epochs }: History,
  uncommitted: readonly Transaction[],
): Promise<void> {
  database.listen(undefined);
  await database.flushed();
  for (const transaction of uncommitted) database.applyTentatively(transaction);
  const epoch = epochOf(database.tree.lastZxid);
  if (epoch > epochs.current) await epochs.setCurrent(epoch);
}
