import { withAdmin, type AdminIo } from "../connection/admin-session.ts";
import { confirmRetention, type ConfirmOptions } from "../recover/confirm-retention.ts";
import { withSiteCluster } from "./inspect.ts";
import type { SiteOptions } from "./session.ts";

/** `retention confirm -f`: the usual command, through ssh tunnels to the servers. */
export function confirmSiteRetention(
  names: readonly string[],
  options: ConfirmOptions & SiteOptions,
  io: AdminIo,
): Promise<number> {
  const { timeout } = options;
  return withSiteCluster(options, io, ({ bootstrap, security }, siteIo) => {
    const session = { bootstrap, security, clientId: "odradek", requestTimeoutMs: timeout, totalTimeoutMs: timeout };
    return withAdmin(siteIo, session, (admin) => confirmRetention(admin, names, options, siteIo));
  });
}
