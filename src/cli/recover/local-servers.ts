import { existsSync, lchownSync, mkdirSync, statSync } from "node:fs";
import process from "node:process";
import type { Host } from "../../host/host.ts";
import { OperationalError } from "../../lib/error.ts";
import { parseLoginModule } from "../../lib/java/jaas.ts";
import { joined } from "../../lib/text/printable.ts";
import { unlessMissing } from "../../disaster-recovery/recover/broker-disks.ts";
import type { Order } from "../../disaster-recovery/recover/orders.ts";
import { carryOut, directoriesFor, type Server } from "../../disaster-recovery/recover/server.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { securityOf } from "../connection/client-security.ts";
import { ownEnsembleSecurity } from "../../run/node/installed/credentials.ts";
import { loadNode, nodePropertiesOf, type NodeFiles } from "../../run/node/installed/files.ts";
import { useKerberosConfig } from "../doctor/kerberos-facts.ts";
import { environmentOf, overridesOf, serverUnits, unitsOf } from "../doctor/systemd.ts";

/** The nodes of this machine, as a recovery needs them. */

/** As the units' UMask: ZooKeeper's data has credentials. */
export const UMASK = 0o027;

/** `myId` stands in for a myid file that was lost with the member's data. Throws ERR_CONFIG. */
export async function loadServer(io: AdminIo, files: NodeFiles, myId: string | undefined): Promise<Server> {
  const { host } = io;
  const readFile = async (path: string, bytesMax?: number): Promise<Buffer> => {
    const reading = host.disk.readFile(path, bytesMax);
    return myId !== undefined && path.endsWith("/myid")
      ? ((await unlessMissing(reading)) ?? Buffer.from(myId))
      : reading;
  };
  const [unit] = files.server === undefined ? [] : await unitsOf((await serverUnits()) ?? [], files.server);
  // The unit's KAFKA_OPTS may name a JAAS file. A variable that the operator sets for this command takes precedence.
  const environment = { ...(unit && (await environmentOf(unit))), ...process.env };
  await useKerberosConfig(environment);
  const node = await loadNode({ disk: { readFile } }, files, unit && overridesOf(unit), environment);
  const errors = [...(node.broker?.errors ?? []), ...(node.member?.errors ?? [])].map(({ message }) => message);
  if (errors.length > 0)
    throw new OperationalError("ERR_CONFIG", joined(["correct the node's files first:", ...errors], "\n  "));
  const [config, member] = [node.broker?.config, node.member?.config];
  if (config === undefined) return { member };
  const nodeProperties = nodePropertiesOf([node]);
  const [mechanism = "", jaas] = ["sasl.mechanism", "sasl.jaas.config"].map((key) => nodeProperties.get(key));
  const options = jaas === undefined ? undefined : parseLoginModule(jaas, "sasl.jaas.config").options;
  const [user, password = ""] = [options?.get("username"), options?.get("password")];
  const broker = {
    config,
    security: await securityOf({ nodeProperties }, io),
    zookeeperSecurity: await ownEnsembleSecurity(host, nodeProperties, environment),
    login: user === undefined ? undefined : { mechanism, user, password },
  };
  return { broker, member };
}

/** Undefined unless this process is root's, and is to write in some directory. */
function ownerToBecome(server: Server, directories: readonly string[]): { uid: number; gid: number } | undefined {
  if (process.geteuid?.() !== 0 || directories.length === 0) return undefined;
  const model = [...directories, ...(server.broker?.config.logDirs ?? [])].find((path) => existsSync(path));
  return model === undefined ? undefined : statSync(model);
}

/** Root writes as the owner of the data, so that the service can use the files and no link of that user's misleads it. */
export async function carryOutAsOwner(host: Host, server: Server, order: Order): Promise<void> {
  const directories = directoriesFor(server, order);
  const owner = ownerToBecome(server, directories);
  if (owner === undefined) return carryOut(host, server, order);
  const { uid, gid } = owner;
  for (const path of directories) if (mkdirSync(path, { recursive: true }) !== undefined) lchownSync(path, uid, gid);
  const ownGid = process.getegid?.() ?? 0;
  process.setegid?.(gid);
  process.seteuid?.(uid);
  try {
    await carryOut(host, server, order);
  } finally {
    process.seteuid?.(0);
    process.setegid?.(ownGid);
  }
}
