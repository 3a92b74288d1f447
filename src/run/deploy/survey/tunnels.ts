import type { Host } from "../../../host/host.ts";
import type { ConnectOptions, Connection } from "../../../host/net.ts";
import { OperationalError, relayed } from "../../../lib/error.ts";
import { formatAddress, type Address } from "../../../lib/network/address.ts";
import { portErrorText } from "../../../admin/health/wording.ts";
import type { Fleet } from "../remote/fleet.ts";
import type { Ssh } from "../remote/ssh.ts";
import { probePorts } from "./server.ts";

/** A tunnel that sshd refuses ends just like one to a closed port. The server's own attempt tells them apart. */

/** Why a tunnel does not reach the address: the server's own error, or ERR_SSH_TUNNEL. Undefined if it does. */
export async function tunnelError(ssh: Ssh, to: Address): Promise<string | undefined> {
  const [[port], hasFailed] = await Promise.all([probePorts(ssh, [to]), ssh.tunnelFails(to)]);
  if (port?.error !== undefined || !hasFailed) return port?.error;
  // The port may have opened or closed between the two attempts.
  if (!(await ssh.tunnelFails(to))) return undefined;
  return (await probePorts(ssh, [to]))[0]?.error ?? "ERR_SSH_TUNNEL";
}

/** A host whose connections through the fleet fail with their true cause. It tries each address once. */
export function probingHost({ host, fleet }: { readonly host: Host; readonly fleet: Fleet }): Host {
  const errors = new Map<string, Promise<string | undefined>>();
  const connect = async (to: ConnectOptions): Promise<Connection> => {
    const probed = errors.get(formatAddress(to)) ?? tunnelError(fleet.routeTo(to.host), to);
    errors.set(formatAddress(to), probed);
    const code = await probed;
    if (code === undefined) return host.net.connect(to);
    throw new OperationalError(relayed(code), `${formatAddress(to)} can't be reached: ${portErrorText(code)}`);
  };
  return { ...host, net: { ...host.net, connect } };
}
