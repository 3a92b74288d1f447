import { readBackupRecord, reportBackups, reportRestore, type BackupReport } from "../../kafka/znodes/backup.ts";
import { inCluster } from "../../kafka/znodes/in-cluster.ts";
import type { Step } from "../../kafka/znodes/requests.ts";
import { isOperational, toError } from "../../lib/error.ts";
import type { Transfer, ZooKeeperAccess } from "./transfer.ts";

interface AgeReportOptions {
  readonly maxAgeMs: number;
  readonly hasRemote: boolean;
  readonly expectsWholeCuts?: boolean;
  readonly zookeeper: ZooKeeperAccess | undefined;
}

/** Tells ZooKeeper how far one run with `--max-age` has got. A failure to do so never stops the backup. */
export class AgeReport {
  readonly #zookeeper: ZooKeeperAccess | undefined;
  readonly #asksForWholeCuts: boolean;
  #report: BackupReport;
  #clusterId: string | null = null;
  /** Only of the last write, because each one includes all that the earlier ones said. */
  #failure: string | undefined;

  constructor(nowMs: number, { maxAgeMs, hasRemote, expectsWholeCuts = false, zookeeper }: AgeReportOptions) {
    this.#zookeeper = zookeeper;
    this.#asksForWholeCuts = expectsWholeCuts;
    // Until the run has found out whether the brokers can pause transactions, the cluster expects what it did before.
    this.#report = { nowMs, maxAgeMs, hasRemote, expectsWholeCuts: expectsWholeCuts ? undefined : false };
  }

  get problems(): string[] {
    return this.#failure === undefined ? [] : [`Failed to record the backup's age: ${this.#failure}.`];
  }

  /** Comes before the copy, so that a backup that never completes becomes overdue. Rejects if no broker responds. */
  async begin(askClusterId: () => Promise<string | null>): Promise<void> {
    try {
      this.#clusterId = await askClusterId();
    } catch (error) {
      // Without the brokers, nothing shows that the ensemble is theirs. So an existing record stays as it is.
      await this.#write(reportIfFirst(this.#report));
      throw error;
    }
    await this.#write(inCluster(this.#clusterId, reportBackups(this.#report)));
  }

  /** The copy now holds the complete run that began at `startedMs`. */
  complete(copy: "local" | "remote", startedMs: number): Promise<void> {
    this.#report = { ...this.#report, completeMs: { ...this.#report.completeMs, [copy]: startedMs } };
    return this.#write(inCluster(this.#clusterId, reportBackups(this.#report)));
  }

  /** The backup's last whole cut is that of the run that began at `startedMs`, or it has none. */
  async reportWholeCut(startedMs: number | undefined, cannotPause: boolean): Promise<void> {
    if (!this.#asksForWholeCuts) return;
    this.#report = { ...this.#report, expectsWholeCuts: !cannotPause, wholeCutMs: startedMs ?? null };
    await this.#write(inCluster(this.#clusterId, reportBackups(this.#report)));
  }

  /** These topics have held records or recent gaps, and no others do. */
  reportLosses(held: readonly string[], withGaps: readonly string[]): Promise<void> {
    this.#report = { ...this.#report, heldTopics: [...new Set(held)].toSorted(), gapTopics: withGaps.toSorted() };
    return this.#write(inCluster(this.#clusterId, reportBackups(this.#report)));
  }

  async #write(step: Step<void>): Promise<void> {
    if (this.#zookeeper === undefined) {
      this.#failure = "it is kept in ZooKeeper. Add --zookeeper, or leave out --max-age if the cluster has none";
      return;
    }
    try {
      await this.#zookeeper.run(step);
      this.#failure = undefined;
    } catch (error) {
      if (!isOperational(error)) throw error;
      this.#failure = toError(error).message;
    }
  }
}

/** After a restore into a new cluster, whose scheduled backups may have copied it while it was empty. */
export async function forgetEarlierBackups(transfer: Transfer, clusterId: string | null): Promise<void> {
  const { zookeeper } = transfer.options;
  try {
    await zookeeper?.run(inCluster(clusterId, reportRestore(transfer.host.clock.wallMs())));
  } catch (error) {
    if (!isOperational(error)) throw error;
    transfer.notice(`odradek status may report a backup from before this restore: ${toError(error).message}.`);
  }
}

function* reportIfFirst(report: BackupReport): Step<void> {
  if ((yield* readBackupRecord()) === undefined) yield* reportBackups(report);
}
