import type { ClusterTarget } from "../../admin/health/target.ts";
import { loadClusterFile } from "../../run/deploy/cluster-file/load.ts";
import { backup as backUpCluster, type BackupArguments } from "../backup/backup.ts";
import { restore as restoreCluster, type RestoreArguments } from "../restore/restore.ts";
import { stopMonitoring } from "../backup/monitoring.ts";
import type { TransferArguments } from "../backup/transfer.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { isOnBackupHost, onBackupHost, requireOtherThanScheduled, type HostCommand } from "./backup-host.ts";
import { withSiteCluster } from "./inspect.ts";
import { withSite } from "./session.ts";

/** `backup -f` and `restore -f`: the usual commands, through ssh tunnels to the servers, or on the backup host. */

type WithFile<Arguments> = Arguments & { readonly file: string };

export async function backup(path: string, options: WithFile<BackupArguments>, io: AdminIo): Promise<number> {
  requireOtherThanScheduled(await loadClusterFile(io.host.disk, options.file), path);
  return onSite(options, io, (target, siteIo) => backUpCluster(path, target, options, siteIo));
}

export function stopMonitoringBackups(options: WithFile<TransferArguments>, io: AdminIo): Promise<number> {
  return onSite(options, io, (target, siteIo) => stopMonitoring(target, options, siteIo));
}

export function restore(path: string, options: WithFile<RestoreArguments>, io: AdminIo): Promise<number> {
  return onSite(options, io, (target, siteIo) => restoreCluster(path, target, options, siteIo));
}

/** Resolves with undefined if the path is not in the directory of the file's section `backup`. */
export async function tryBackupHost(
  command: HostCommand,
  options: WithFile<TransferArguments>,
  io: AdminIo,
): Promise<number | undefined> {
  if (!isOnBackupHost(await loadClusterFile(io.host.disk, options.file), command.path)) return undefined;
  const onInterrupt = (): undefined => {
    io.err("Interrupted. The command may go on at the backup host. Run it again to see the result.");
  };
  return withSite(options, io, (site) => onBackupHost(site, command, io), onInterrupt);
}

function onSite(
  options: WithFile<TransferArguments>,
  io: AdminIo,
  command: (target: ClusterTarget, io: AdminIo) => Promise<number>,
): Promise<number> {
  io.err(`Contacting the servers of ${options.file}`);
  return withSiteCluster(options, io, command);
}
