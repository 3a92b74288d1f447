import type { Zxid } from "../protocol/ids.ts";
import type { Transaction } from "../protocol/transactions.ts";
import type { Database } from "../store/database.ts";
import type { CommitListener, Committer } from "./role.ts";

/** The committer of a standalone member: a transaction is committed once it is durable in the local log. */
export class LocalCommitter implements Committer {
  readonly #database: Pick<Database, "append" | "listen">;
  /** Transactions appended to the log but not yet durable. */
  #logged: Transaction[] = [];
  /** For each pending sync, the zxid of the last transaction proposed before it. */
  #syncs: Zxid[] = [];
  #commits: CommitListener | undefined;

  constructor(database: Pick<Database, "append" | "listen">) {
    this.#database = database;
  }

  begin(commits: CommitListener): void {
    this.#commits = commits;
    this.#database.listen({ durable: (zxid) => this.#durable(zxid) });
  }

  end(): void {
    this.#commits = undefined;
  }

  propose(transaction: Transaction): void {
    this.#logged.push(transaction);
    this.#database.append(transaction);
  }

  sync(): void {
    const last = this.#logged.at(-1);
    if (last === undefined) this.#commits?.synced();
    else this.#syncs.push(last.header.zxid);
  }

  #durable(zxid: Zxid): void {
    const end = this.#logged.findIndex((transaction) => transaction.header.zxid > zxid);
    const durable = this.#logged.splice(0, end < 0 ? this.#logged.length : end);
    for (const transaction of durable) {
      this.#commits?.commit(transaction);
      this.#settleSyncs(transaction.header.zxid);
    }
  }

  #settleSyncs(committed: Zxid): void {
    while (this.#syncs[0] !== undefined && this.#syncs[0] <= committed) {
      this.#syncs.shift();
      this.#commits?.synced();
    }
  }
}
