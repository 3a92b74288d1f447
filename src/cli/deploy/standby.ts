import { anyWithin } from "../../host/wait.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import type { Tunnels } from "../standby/sites.ts";
import { runStandby, type StandbyArguments, type StandbyCommand } from "../standby/standby.ts";
import { withSiteCluster } from "./inspect.ts";
import { withSite } from "./session.ts";

/** `odradek standby` with a cluster file, through ssh tunnels to its servers. */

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

export function standby(
  command: StandbyCommand,
  path: string,
  options: StandbyArguments,
  io: AdminIo,
): Promise<number> {
  return runStandby(command, path, options, { ...io, tunnels });
}
