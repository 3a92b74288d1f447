import type { ClusterTarget } from "../../admin/health/target.ts";
import { AgeReport } from "../../disaster-recovery/backup/age-report.ts";
import { stopExpectingBackups } from "../../kafka/znodes/backup.ts";
import { inCluster } from "../../kafka/znodes/in-cluster.ts";
import { UsageError } from "../../lib/error.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { ExitCode } from "../io/command-io.ts";
import { withBrokersZooKeeper } from "./find-zookeeper.ts";
import { askClusterId, zookeeperOf, type TransferArguments } from "./transfer.ts";

export interface MonitoringArguments extends TransferArguments {
  readonly maxAge?: number;
  readonly remote?: string;
  readonly wholeTransactions?: boolean;
  readonly stopMonitoring?: boolean;
}

/** Undefined without `--max-age`, so that a backup that is taken only once causes no alarm later. */
export async function beginAgeReport(
  target: ClusterTarget,
  options: MonitoringArguments,
  io: AdminIo,
): Promise<AgeReport | undefined> {
  if (options.maxAge === undefined) return undefined;
  const report = new AgeReport(io.host.clock.wallMs(), {
    maxAgeMs: options.maxAge,
    hasRemote: options.remote !== undefined,
    expectsWholeCuts: options.wholeTransactions !== false,
    zookeeper: zookeeperOf(target, options, io),
  });
  await report.begin(() => askClusterId(target, options, io));
  return report;
}

/** `odradek backup --stop-monitoring`, once its cluster is known. */
export async function stopMonitoring(named: ClusterTarget, options: TransferArguments, io: AdminIo): Promise<number> {
  const target = await withBrokersZooKeeper(named, options, io);
  const zookeeper = zookeeperOf(target, options, io);
  if (zookeeper === undefined)
    throw new UsageError("--stop-monitoring needs --zookeeper, because the backup's age is kept there");
  const clusterId = await askClusterId(target, options, io);
  const wasMonitored = await zookeeper.run(inCluster(clusterId, stopExpectingBackups()));
  if (options.json === true) io.out(JSON.stringify({ ok: true, wasMonitored }));
  else if (wasMonitored) io.out("The cluster no longer expects backups, until the next run with --max-age.");
  else io.out("The cluster expects no backups, so nothing was changed.");
  return ExitCode.ok;
}
