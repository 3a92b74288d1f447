import { ignoreOperational, OperationalError } from "../../../lib/error.ts";
import { isLoopback } from "../../../lib/network/address.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { isEntryOf } from "../identity/addresses.ts";
import { currentAmong, isRosterConfirmed } from "../identity/departed.ts";
import { workplace } from "../layout.ts";
import { ask, textOf } from "../remote/ask.ts";
import { placeText, type Fleet } from "../remote/fleet.ts";
import { bash } from "../remote/script.ts";
import type { Visit } from "./facts.ts";
import { addressesOf } from "./names.ts";

/** A cluster file with the same addresses and other ssh hosts may name clones, or the same servers by other aliases. */

/** Compares a listed server's boot id with that of the machine at its former ssh host. Call it only to avoid a refusal. */
export async function withConfirmedMachine(fleet: Fleet, servers: readonly Visit[]): Promise<Visit[]> {
  const [server] = currentAmong(servers);
  const entry = server?.facts?.roster.find((one) => isEntryOf(server, one));
  if (entry === undefined) return [...servers];
  // Without an address, no tunnel goes through this login.
  const answers = await fleet
    .login({ ...entry, address: "" })
    .then((ssh) => ask(ssh, bash`say boot cat /proc/sys/kernel/random/boot_id`))
    .catch(ignoreOperational);
  const isRosterMachine = answers !== undefined && textOf(answers, "boot") === server?.facts?.bootId;
  return servers.map((one) => (one === server ? { ...one, isRosterMachine } : one));
}

/** Throws ERR_DEPLOY if connections to the listed nodes could arrive at their originals. */
export async function requireOwnNames(fleet: Fleet, spec: ClusterSpec, servers: readonly Visit[]): Promise<void> {
  const [first] = misleadingNames(servers);
  if (first === undefined || isRosterConfirmed(await withConfirmedMachine(fleet, servers))) return;
  throw new OperationalError(
    "ERR_DEPLOY",
    `${first} The servers may be clones, and the command would reach the originals, so nothing was done. Write the clones' own ` +
      `addresses in ${spec.file}, or correct the names on every server. If they are no clones, and NAT forwards that address, ` +
      `delete ${workplace(spec).roster} on one of them`,
  );
}

/** A sentence on each address of a listed node that does not lead to its server. */
export function misleadingNames(servers: readonly Visit[]): string[] {
  if (isRosterConfirmed(servers)) return [];
  return currentAmong(servers).flatMap(({ place, facts: target }) => {
    const leadsElsewhere = (address: string): boolean =>
      !isLoopback(address) && address !== place.sshHost && target?.ownAddresses?.includes(address) === false;
    return servers.flatMap(({ place: from, facts }) => {
      const addresses = facts === undefined ? [] : addressesOf(facts, place.address);
      if (addresses.length === 0 || !addresses.every(leadsElsewhere)) return [];
      const resolution = `On ${from.sshHost}, ${placeText(place)} leads to ${addresses.join(", ")}`;
      return `${resolution}, which the server at ${place.sshHost} does not have.`;
    });
  });
}
