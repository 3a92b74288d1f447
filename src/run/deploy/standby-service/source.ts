import type { Host } from "../../../host/host.ts";
import { OperationalError } from "../../../lib/error.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { commandFiles, ZOOKEEPER_IDENTITY_FILE } from "../../node/security/client-files.ts";
import { loadClusterFile } from "../cluster-file/load.ts";
import { hasSeveralRacks } from "../cluster-file/racks.ts";
import { membersOf, type ClusterSpec } from "../cluster-file/spec.ts";
import { sourceLoginDirectory } from "../layout.ts";
import { bootstrapOf } from "../listeners/addresses.ts";
import { optionWords, wordAfter } from "../node-files/command-unit.ts";
import { savedStatePath, withSavedState } from "../saved-state/file.ts";
import { currentIdentity } from "../security/certificates.ts";
import { securingOf } from "../security/securing.ts";
import { readVault, vaultDirectory } from "../security/vault.ts";

export interface SourceAddresses {
  readonly bootstrap: string;
  readonly zookeeper: string | undefined;
}

/** By their names in `sourceLoginDirectory`: the client properties, and the files that they name. */
export type LoginFiles = ReadonlyMap<string, Buffer>;

/** How the follower reaches the source. It comes from the operator's files alone, so a deploy works while the source is lost. */
export interface FollowedSource extends SourceAddresses {
  readonly files: LoginFiles;
}

export const LOGIN_FILE = "source.properties";

export function sourceWords(spec: ClusterSpec, { bootstrap, zookeeper }: SourceAddresses): string[] {
  return optionWords({
    "--from-bootstrap": bootstrap,
    "--from-zookeeper": zookeeper,
    "--from-command-config": `${sourceLoginDirectory(spec)}/${LOGIN_FILE}`,
  });
}

export function addressesIn(unit: string | undefined): SourceAddresses | undefined {
  const bootstrap = wordAfter("--from-bootstrap", unit);
  return bootstrap === undefined ? undefined : { bootstrap, zookeeper: wordAfter("--from-zookeeper", unit) };
}

/** The follower logs in as the source's administrator. The key of the source's authority stays with the operator. */
export async function sourceOfClusterFile(
  host: Pick<Host, "disk" | "clock">,
  file: string,
  standby: ClusterSpec,
  installed: LoginFiles,
): Promise<FollowedSource> {
  const spec = await withSavedState(host.disk, await loadClusterFile(host.disk, file));
  const securing = spec.security ? securingOf(spec, []) : undefined;
  const brokers = bootstrapOf({ ...spec, securing }).map(formatAddress);
  const addresses = { bootstrap: brokers.join(","), zookeeper: connectStringOf(spec) };
  if (!spec.security)
    return { ...addresses, files: new Map([[LOGIN_FILE, Buffer.from("security.protocol=PLAINTEXT\n")]]) };

  if (spec.savedProblem !== undefined)
    throw new OperationalError("ERR_CONFIG_FILE", `${savedStatePath(spec)} ${spec.savedProblem}`);
  const vault = await readVault(host, spec);
  if (vault === undefined)
    throw new OperationalError("ERR_CONFIG_FILE", `${vaultDirectory(spec)} has no passwords to log in with`);
  const { secrets, previous, ownAuthorities } = vault;
  const identity = await currentIdentity(secrets, installed.get(ZOOKEEPER_IDENTITY_FILE), [], host.clock.wallMs());
  const setup = {
    secrets,
    brokers,
    directory: sourceLoginDirectory(standby),
    formerAuthorities: previous?.certificates,
    ownAuthorities,
  };
  const files = commandFiles(setup, identity, LOGIN_FILE);
  return { ...addresses, files: new Map(files.map(({ name, text }) => [name, Buffer.from(text)])) };
}

function connectStringOf(spec: ClusterSpec): string | undefined {
  const { nodes, ports, paths } = spec;
  if (spec.kraft !== undefined) return undefined;
  // With several racks, only the servers know which of them are members.
  const hosts = hasSeveralRacks(nodes) ? nodes.filter(({ votes }) => votes !== false) : membersOf(spec);
  return hosts.map(({ address }) => formatAddress({ host: address, port: ports.zookeeper })).join(",") + paths.chroot;
}
