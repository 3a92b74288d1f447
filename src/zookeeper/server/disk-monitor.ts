import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import type { MemberProblem } from "../protocol/member-problem.ts";
import type { Database } from "../store/database.ts";
import { Ticker } from "./ticker.ts";

const STALLED_MS = 3000;
const CHECK_MS = 1000;

/** Reports a write to the transaction log that does not complete. */
export class DiskMonitor {
  readonly #database: Database;
  readonly #condition: Condition;
  readonly #ticker: Ticker;

  constructor(host: Host, database: Database) {
    this.#database = database;
    this.#condition = new Condition(host, host.log);
    this.#ticker = new Ticker(host, CHECK_MS, () => this.#check());
    this.#ticker.start();
  }

  get problem(): MemberProblem | undefined {
    const { writingForMs, logDirectory } = this.#database;
    if (writingForMs < STALLED_MS) return undefined;
    const seconds = Math.floor(writingForMs / 1000);
    return { kind: "disk-stalled", reason: `a write to ${logDirectory} has not completed for ${seconds} s` };
  }

  close(): void {
    this.#ticker.stop();
    this.#condition.close();
  }

  #check(): void {
    const { problem } = this;
    if (problem === undefined) return this.#condition.end("Transaction log disk is responding again");
    this.#condition.holds(() => ({
      message: "Transaction log disk is not responding",
      reason: problem.reason,
      action: "Check the disk and its file system (dmesg, iostat). This member recovers without a restart",
    }));
  }
}
