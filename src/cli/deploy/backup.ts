import type { ClusterTarget } from "../../admin/health/target.ts";
import { backup as backUpCluster, type BackupArguments } from "../backup/backup.ts";
import { restore as restoreCluster, type RestoreArguments } from "../restore/restore.ts";
import { stopMonitoring } from "../backup/monitoring.ts";
import type { TransferArguments } from "../backup/transfer.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { withSiteCluster } from "./inspect.ts";

/** `backup -f` and `restore -f`: the usual commands, through ssh tunnels to the servers. */

type WithFile<Arguments> = Arguments & { readonly file: string };

export function backup(path: string, options: WithFile<BackupArguments>, io: AdminIo): Promise<number> {
  return onSite(options, io, (target, siteIo) => backUpCluster(path, target, options, siteIo));
}

export function stopMonitoringBackups(options: WithFile<TransferArguments>, io: AdminIo): Promise<number> {
  return onSite(options, io, (target, siteIo) => stopMonitoring(target, options, siteIo));
}

export function restore(path: string, options: WithFile<RestoreArguments>, io: AdminIo): Promise<number> {
  return onSite(options, io, (target, siteIo) => restoreCluster(path, target, options, siteIo));
}

function onSite(
  options: WithFile<TransferArguments>,
  io: AdminIo,
  command: (target: ClusterTarget, io: AdminIo) => Promise<number>,
): Promise<number> {
  io.err(`Contacting the servers of ${options.file}`);
  return withSiteCluster(options, io, command);
}
