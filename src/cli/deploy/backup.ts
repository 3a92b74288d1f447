import * as commands from "../backup/commands.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { withSiteCluster } from "./inspect.ts";

/** `backup -f` and `restore -f`: the usual commands, through ssh tunnels to the servers. */

type Options = commands.BackupOptions & { readonly file: string };

export function backup(path: string, options: Options, io: AdminIo): Promise<number> {
  return withSiteCluster(options, io, (target, siteIo) => commands.backup(path, target, options, siteIo));
}

export function restore(path: string, options: Options, io: AdminIo): Promise<number> {
  return withSiteCluster(options, io, (target, siteIo) => commands.restore(path, target, options, siteIo));
}
