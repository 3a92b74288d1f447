import { SMALL_FILE_BYTES_MAX, type Disk } from "../../host/disk.ts";
import { replaceTextFile } from "../../host/durable-file.ts";
import type { Host } from "../../host/host.ts";
import { within } from "../../host/wait.ts";
import { ignoreCodes, ignoreOperational, OperationalError } from "../../lib/error.ts";
import { formatAddress, type Address } from "../../lib/network/address.ts";
import { someOf } from "../../lib/text/wording.ts";
import type { ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import type { ClientSecurity, ClusterCheck } from "../client/connection/security.ts";
import { readDirectoryOwner } from "../log/files/log-directory.ts";
import { decodeClusterId } from "../znodes/cluster.ts";
import { paths } from "../znodes/paths.ts";

/** Where on this machine a cluster's data is. It holds no id, because a cluster may be destroyed and made again. */
export interface ClusterHome {
  /** For messages, such as "the cluster in /data". */
  readonly name: string;
  readonly logDirs: readonly string[];
  /** Ends a refusal, if the ids in `logDirs` may be wrong. */
  readonly advice?: string | undefined;
  /** For a cluster whose data is elsewhere: holds the id of the first cluster that has responded. */
  readonly idFile?: string | undefined;
}

/** What this machine knows of a local cluster's processes. */
export interface Presence {
  readonly whyAbsent: () => string | undefined;
  /** Whether none of its members runs, so that any that responds is another's. */
  readonly lacksMembers: () => boolean;
}

interface Expectation {
  readonly name: string;
  /** The ids in the nodes' meta.properties. They differ if a node has another cluster's data. */
  readonly storedIds: () => Promise<readonly string[]>;
  readonly advice?: string | undefined;
  readonly presence?: Presence | undefined;
  /** Told of a cluster that responds while no id is stored. */
  readonly onFirstResponse?: (clusterId: string) => Promise<void>;
}

interface Access {
  readonly security?: ClientSecurity | undefined;
  readonly zookeeperSecurity?: ZooKeeperSecurity | undefined;
}

/** The cluster that a directory, a cluster file or a profile stands for. While no stored id is known, any cluster passes for it. */
export class ExpectedCluster implements ClusterCheck {
  readonly #expectation: Expectation;
  readonly #strangers = new Map<string, OperationalError>();

  constructor(expectation: Expectation) {
    this.#expectation = expectation;
  }

  get strangers(): readonly OperationalError[] {
    return [...this.#strangers.values()];
  }

  isStranger(at: Address): boolean {
    return this.#strangers.has(formatAddress(at));
  }

  /** `clusterId` is undefined for a member that shows none, such as an empty one or one with Kafka below a chroot. */
  async refusal(at: Address, clusterId: string | undefined): Promise<OperationalError | undefined> {
    const { name, storedIds, advice, presence, onFirstResponse } = this.#expectation;
    const address = formatAddress(at);
    const expected = [...new Set(await storedIds())];
    if (expected.length === 0 && clusterId !== undefined) await onFirstResponse?.(clusterId);
    const mayBeOwn = clusterId === undefined ? presence?.lacksMembers() !== true : expected.includes(clusterId);
    if (expected.length === 0 || mayBeOwn) {
      this.#strangers.delete(address);
      return undefined;
    }
    const message =
      clusterId === undefined
        ? `another ZooKeeper responds at ${address}: no member of ${name} is running`
        : `another cluster responds at ${address}: its id is ${clusterId}, but ${name} has the id ${someOf(expected)}`;
    const refusal = new OperationalError("ERR_OTHER_CLUSTER", advice === undefined ? message : `${message}. ${advice}`);
    this.#strangers.set(address, refusal);
    return refusal;
  }

  whyAbsent(): string | undefined {
    return this.#expectation.presence?.whyAbsent();
  }

  /** Adds the check to the connections of both protocols. `chroot` is that of the brokers' zookeeper.connect. */
  guard<T extends Access>(
    access: T,
    chroot = "",
  ): T & { security: ClientSecurity; zookeeperSecurity: ZooKeeperSecurity } {
    const refusal = (at: Address, data: Buffer | null): Promise<OperationalError | undefined> =>
      this.refusal(at, clusterIdIn(data));
    return {
      ...access,
      security: { ...access.security, cluster: this },
      zookeeperSecurity: { ...access.zookeeperSecurity, ensemble: { path: chroot + paths.clusterId, refusal } },
    };
  }
}

function clusterIdIn(data: Buffer | null): string | undefined {
  try {
    return decodeClusterId(data);
  } catch (error) {
    return ignoreOperational(error);
  }
}

function rememberedIn(disk: Disk, path: string): Pick<Expectation, "storedIds" | "onFirstResponse"> {
  let known: string | undefined;
  return {
    async storedIds() {
      const stored = await disk.readFile(path, SMALL_FILE_BYTES_MAX).catch(ignoreCodes("ENOENT"));
      known = stored?.toString().trim() || known;
      return known === undefined ? [] : [known];
    },
    async onFirstResponse(clusterId) {
      if (known !== undefined) return;
      known = clusterId;
      const at = path.lastIndexOf("/");
      // A directory that is mounted read-only must still work.
      await replaceTextFile(disk, path.slice(0, at), path.slice(at + 1), `${clusterId}\n`).catch(ignoreOperational);
    },
  };
}

/** A directory whose disk takes longer counts as unreadable. */
const READ_MS_MAX = 1000;

/** Reads the ids anew for each connection. */
export function expectedAt(
  { disk, timers }: Pick<Host, "disk" | "timers">,
  { name, logDirs, advice, idFile }: ClusterHome,
  presence?: Presence,
): ExpectedCluster {
  if (idFile !== undefined) return new ExpectedCluster({ name, advice, ...rememberedIn(disk, idFile) });
  // A hung disk must not take one more thread with each connection.
  const reads = new Map<string, Promise<string | undefined>>();
  const storedId = (directory: string): Promise<string | undefined> => {
    const reading =
      reads.get(directory) ??
      readDirectoryOwner(disk, directory)
        .then((owner) => owner?.clusterId, ignoreOperational)
        .finally(() => reads.delete(directory));
    reads.set(directory, reading);
    return within(timers, READ_MS_MAX, reading);
  };
  const storedIds = async (): Promise<string[]> =>
    (await Promise.all(logDirs.map(storedId))).filter((id) => id !== undefined);
  return new ExpectedCluster({ name, storedIds, advice, presence });
}
