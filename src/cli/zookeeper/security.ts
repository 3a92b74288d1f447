import process from "node:process";
import { USER_FILE_BYTES_MAX } from "../../host/disk.ts";
import type { Host } from "../../host/host.ts";
import { decodeProperties } from "../../lib/java/properties.ts";
import { loadZooKeeperSecurity, type ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import { readUserFile } from "../options/user-file.ts";

/** How a command connects to ZooKeeper: by the properties file that `option` names, and by KAFKA_OPTS. */
export async function zookeeperSecurityOf(
  host: Host,
  option: string,
  path: string | undefined,
): Promise<ZooKeeperSecurity> {
  const properties =
    path === undefined
      ? new Map()
      : decodeProperties(await readUserFile(host.disk, { option, path }, USER_FILE_BYTES_MAX), path);
  return loadZooKeeperSecurity(host, properties, process.env);
}
