import { epochOf, zxid, type Zxid } from "../../protocol/ids.ts";
import type { Transaction } from "../../protocol/transactions.ts";
import type { Database } from "../../store/database.ts";
import type { EpochFiles } from "../../store/epochs.ts";

/** A member's persistent state (database and epochs), on which its vote in elections is based. */
export interface History {
  readonly database: Database;
  readonly epochs: EpochFiles;
}

/**
 * What this member votes for itself with. A recovered history ranks just below the one that it was made from, so it beats
 * empty and older members, and loses to those that went on without it.
 */
export function electionRank({ database, epochs }: History): {
  readonly currentEpoch: number;
  readonly lastZxid: Zxid;
} {
  const { recoveredFrom } = epochs;
  if (recoveredFrom === undefined) return { currentEpoch: epochs.current, lastZxid: database.tree.lastZxid };
  return { currentEpoch: epochOf(recoveredFrom), lastZxid: zxid(recoveredFrom - 1) };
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
