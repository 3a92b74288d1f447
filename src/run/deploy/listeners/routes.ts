import { portErrorText } from "../../../admin/health/wording.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { brokerAddresses, brokerHosts } from "../cluster-file/brokers.ts";
import { placeText } from "../remote/fleet.ts";
import { probePorts } from "../survey/server.ts";
import type { Site } from "../survey/survey.ts";

/**
 * Why the brokers can't move to their own listener, which is open. Preflight can't tell a firewall that rejects from a
 * port that is still closed, and the health checks reach each broker from its own server.
 */
export async function blockedRoute({ spec, fleet }: Site, port: number): Promise<string | undefined> {
  const reasons = await Promise.all(
    brokerHosts(spec).map(async (node) => {
      const probed = await probePorts(await fleet.login(node), brokerAddresses(spec, port));
      return probed.flatMap(({ address, error }) =>
        error === undefined ? [] : `${placeText(node)} can't reach ${formatAddress(address)}: ${portErrorText(error)}`,
      );
    }),
  );
  return reasons.flat()[0];
}
