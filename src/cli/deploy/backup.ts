import * as commands from "../backup/commands.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { withSiteCluster } from "./inspect.ts";

/** `backup -f` and `restore -f`: the usual commands, through ssh tunnels to the servers. */

type Options = commands.BackupOptions & { readonly file: string };

export function backup(path: string, options: Options, io: AdminIo): Promise<number> {
  return onSite(commands.backup, path, options, io);
}

export function restore(path: string, options: Options, io: AdminIo): Promise<number> {
  return onSite(commands.restore, path, options, io);
}

function onSite(command: typeof commands.backup, path: string, options: Options, io: AdminIo): Promise<number> {
  io.err(`Contacting the servers of ${options.file}`);
  return withSiteCluster(options, io, (target, siteIo) => command(path, target, options, siteIo));
}
