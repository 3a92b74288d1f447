import { isDeepStrictEqual } from "node:util";
import * as z from "zod/mini";
import type { ClusterTarget } from "../../admin/health/target.ts";
import type { Disk } from "../../host/disk.ts";
import { replaceTextFile } from "../../host/durable-file.ts";
import { absolutePath } from "../../host/real/system.ts";
import { ignoreCodes, ignoreOperational, UsageError } from "../../lib/error.ts";
import { sameAddress, type Address } from "../../lib/network/address.ts";
import { decodeText } from "../../lib/text/text-file.ts";
import { standbyError } from "../../disaster-recovery/standby/site.ts";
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
  /** The brokers that the follower saw last. They stand in for the named ones, which may be down. */
  brokers: z.optional(z.array(z.object({ host: z.string(), port: z.int() }))),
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

/** The name under which a follower finds its source. */
export class FollowedSource {
  readonly #disk: Disk;
  readonly #directory: string;
  #name: SourceName;
  #isSaved = false;

  private constructor(disk: Disk, directory: string, name: SourceName) {
    this.#disk = disk;
    this.#directory = directory;
    this.#name = name;
  }

  static async open(disk: Disk, directory: string, named: SourceName): Promise<FollowedSource> {
    const saved = await findSourceName(disk, directory);
    const isSame = saved?.bootstrap === named.bootstrap && saved?.commandConfig === named.commandConfig;
    return new FollowedSource(disk, directory, isSame ? { ...named, brokers: saved?.brokers } : named);
  }

  get name(): SourceName {
    return this.#name;
  }

  async save(brokers: readonly Address[]): Promise<void> {
    if (this.#isSaved && isDeepStrictEqual(brokers, this.#name.brokers)) return;
    const name = { ...this.#name, brokers: [...brokers] };
    await replaceTextFile(this.#disk, this.#directory, FILE, `${JSON.stringify(name)}\n`);
    this.#name = name;
    this.#isSaved = true;
  }
}

function findSourceName(disk: Disk, directory: string): Promise<SourceName | undefined> {
  return savedSourceName(disk, directory).catch(ignoreOperational);
}

export async function savedSourceName(disk: Disk, directory: string): Promise<SourceName> {
  const bytes = await disk.readFile(`${directory}/${FILE}`, FILE_BYTES_MAX).catch(ignoreCodes("ENOENT"));
  try {
    return nameSchema.parse(JSON.parse(bytes === undefined ? "" : decodeText(bytes, FILE)));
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
  const saved = await findSourceName(disk, directory);
  return { ...named, zookeeper: saved?.zookeeper };
}

export function withOthers(named: readonly Address[], seen: readonly Address[]): Address[] {
  return [...named, ...seen.filter((address) => !named.some((one) => sameAddress(one, address)))];
}

/** For a source without a cluster file. */
export async function sourceTarget(
  { bootstrap, zookeeper, commandConfig, brokers: seen = [] }: SourceName,
  io: AdminIo,
): Promise<ClusterTarget> {
  const configured =
    commandConfig === undefined ? undefined : (await readCommandConfig(io.host, commandConfig)).text(BROKERS_KEY);
  const brokers = bootstrap ?? configured;
  if (brokers === undefined) throw missingSource();
  const named = parseBootstrap(brokers, bootstrap === undefined ? BROKERS_KEY : "--from-bootstrap", {
    defaultPort: DEFAULT_PORT,
  });
  return {
    bootstrap: withOthers(named, seen),
    security: await securityOf({ commandConfig }, io),
    zookeeper: zookeeper === undefined ? undefined : connectOf(zookeeper, "--from-zookeeper"),
    zookeeperSecurity: zookeeper === undefined ? undefined : await ensembleSecurityOf({ commandConfig }, io.host),
  };
}
