import * as z from "zod/mini";
import type { ClusterTarget } from "../../admin/health/target.ts";
import type { Disk } from "../../host/disk.ts";
import { replaceTextFile } from "../../host/durable-file.ts";
import { absolutePath } from "../../host/real/system.ts";
import { ignoreCodes, UsageError } from "../../lib/error.ts";
import { decodeText } from "../../lib/text/text-file.ts";
import { standbyError } from "../../standby/site.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { DEFAULT_PORT, parseBootstrap } from "../connection/bootstrap.ts";
import { BROKERS_KEY } from "../connection/client-file.ts";
import { ensembleSecurityOf, readCommandConfig, securityOf } from "../connection/client-security.ts";
import { connectOf } from "../odradek/subject.ts";
import { existingProfile } from "../profiles/store.ts";

/** How the source of a standby is named. The follower saves that in its directory, where a take-over finds it. */

export interface SourceArguments {
  readonly from?: string;
  readonly fromBootstrap?: string;
  readonly fromZookeeper?: string;
  readonly fromProfile?: string;
  readonly fromCommandConfig?: string;
  readonly sshOption?: readonly string[];
}

const text = z.optional(z.string());
const nameSchema = z.object({
  file: text,
  sshOption: z.optional(z.array(z.string())),
  bootstrap: text,
  zookeeper: text,
  commandConfig: text,
});

/** It has addresses and absolute paths, and no secret. */
export type SourceName = z.infer<typeof nameSchema>;

const FILE = "standby-source.json";
const FILE_BYTES_MAX = 1024 * 1024;

/** Undefined if no option names a source. */
export function sourceNameOf(options: SourceArguments): SourceName | undefined {
  const {
    from,
    fromBootstrap: bootstrap,
    fromZookeeper: zookeeper,
    fromProfile,
    fromCommandConfig,
    sshOption = [],
  } = options;
  if (from !== undefined) return { file: absolutePath(from), sshOption: [...sshOption] };
  const config = fromProfile === undefined ? fromCommandConfig : existingProfile(fromProfile).file;
  if ((bootstrap ?? zookeeper ?? config) === undefined) return undefined;
  return { bootstrap, zookeeper, commandConfig: config === undefined ? undefined : absolutePath(config) };
}

export function missingSource(): UsageError {
  return new UsageError("name the source with --from, --from-bootstrap or --from-profile");
}

export function saveSourceName(disk: Disk, directory: string, name: SourceName): Promise<void> {
  return replaceTextFile(disk, directory, FILE, `${JSON.stringify(name)}\n`);
}

export async function savedSourceName(disk: Disk, directory: string): Promise<SourceName> {
  const bytes = await disk.readFile(`${directory}/${FILE}`, FILE_BYTES_MAX).catch(ignoreCodes("ENOENT"));
  try {
    return nameSchema.parse(JSON.parse(bytes === undefined ? "" : decodeText(bytes)));
  } catch {
    throw standbyError(`${directory}/${FILE} is missing or damaged, so ${missingSource().message}`);
  }
}

/** Brokers that are named anew keep the follower's ZooKeeper, without which the last changes of passwords would be missed. */
export async function takeOverSourceName(
  disk: Disk,
  directory: string,
  named: SourceName | undefined,
): Promise<SourceName> {
  if (named === undefined) return savedSourceName(disk, directory);
  if (named.file !== undefined || named.zookeeper !== undefined) return named;
  const saved = await savedSourceName(disk, directory).catch(ignoreCodes("ERR_STANDBY"));
  return { ...named, zookeeper: saved?.zookeeper };
}

/** For a source without a cluster file. */
export async function sourceTarget(
  { bootstrap, zookeeper, commandConfig }: SourceName,
  io: AdminIo,
): Promise<ClusterTarget> {
  const configured =
    commandConfig === undefined ? undefined : (await readCommandConfig(io.host, commandConfig)).text(BROKERS_KEY);
  const brokers = bootstrap ?? configured;
  if (brokers === undefined) throw missingSource();
  return {
    bootstrap: parseBootstrap(brokers, bootstrap === undefined ? BROKERS_KEY : "--from-bootstrap", {
      defaultPort: DEFAULT_PORT,
    }),
    security: await securityOf({ commandConfig }, io),
    zookeeper: zookeeper === undefined ? undefined : connectOf(zookeeper, "--from-zookeeper"),
    zookeeperSecurity: zookeeper === undefined ? undefined : await ensembleSecurityOf({ commandConfig }, io.host),
  };
}
