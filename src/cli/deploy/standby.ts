import { loadClusterFile } from "../../run/deploy/cluster-file/load.ts";
import { readManifest } from "../../disaster-recovery/backup/format/manifest.ts";
import { anyWithin } from "../../host/wait.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { backupDirectory } from "../backup/transfer.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import type { Tunnels } from "../standby/sites.ts";
import { runStandby, type StandbyArguments, type StandbyCommand } from "../standby/standby.ts";
import { withSiteCluster } from "./inspect.ts";
import { withSite } from "./session.ts";
import { onFollowerHost } from "./standby-host.ts";

/** `odradek standby` with a cluster file: on the follower's host if the file names one, and else through ssh tunnels. */

const tunnels: Tunnels = {
  withCluster: withSiteCluster,
  anyServerResponds: (options, io, withinMs) =>
    withSite(options, io, ({ spec, fleet }) =>
      anyWithin(
        io.host.timers,
        withinMs,
        spec.nodes.map((node) => fleet.login(node)),
      ),
    ),
};

export async function standby(
  command: StandbyCommand,
  path: string,
  options: StandbyArguments,
  io: AdminIo,
): Promise<number> {
  const { file } = options;
  // The file's service follows a whole cluster. A move has a follower of its own, which runs where it was started.
  const manifest = await readManifest(io.host.disk, backupDirectory(path)).catch(ignoreOperational);
  const isMove = (options.topic ?? manifest?.selection) !== undefined;
  if (file !== undefined && !isMove && (await loadClusterFile(io.host.disk, file)).standby !== undefined) {
    const onInterrupt = (): undefined => {
      io.err("Interrupted. The command may go on at the follower's host. Run it again to see the result.");
    };
    const code = await withSite(
      {
        ...options,
        file,
        ...(command === "status" && { patience: { silenceMs: options.timeout, limitsLogins: true } }),
      },
      io,
      (site) => onFollowerHost(site, command, path, options, io),
      onInterrupt,
    );
    return code ?? runStandby(command, path, { ...options, withoutSource: true }, { ...io, tunnels });
  }
  return runStandby(command, path, options, { ...io, tunnels });
}
