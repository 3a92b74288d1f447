import { FileCache } from "../../src/host/file-cache.ts";
import type { Host } from "../../src/host/host.ts";
import type { LogFields, Logger } from "../../src/host/log.ts";
import type { NodeFailure } from "../../src/host/sim/options.ts";
import type { SimNode } from "../../src/host/sim/node.ts";
import type { World } from "../../src/host/sim/world.ts";
import { must } from "../../src/lib/assert.ts";
import { errorCode, toError } from "../../src/lib/error.ts";
import { parseProperties, type Properties } from "../../src/lib/java/properties.ts";
import { Broker } from "../../src/kafka/broker/broker.ts";
import { readBrokerConfig } from "../../src/kafka/config/broker-config.ts";
import { readMemberConfig, type MemberConfig } from "../../src/zookeeper/config/member-config.ts";
import { QuorumMember } from "../../src/zookeeper/server/quorum-member.ts";
import { StandaloneMember } from "../../src/zookeeper/server/standalone-member.ts";
import { filesOfNode } from "../stored-files.ts";
import { Histories, type MemberDisk } from "../zookeeper/history.ts";
import { CLIENT_PORT, type ClientTap } from "../zookeeper/client-tap.ts";
import { MemberInvariants } from "../zookeeper/invariants.ts";
import { tapQuorum, type SyncBegin } from "../zookeeper/quorum-tap.ts";
import { Violation } from "../zookeeper/violation.ts";
import { SECURED_SETTINGS } from "./security.ts";

export interface ClusterShape {
  /** Begins each node's name, in a world with several clusters. */
  readonly site?: string;
  /** The number of ZooKeeper members. A single one runs standalone. */
  readonly members: number;
  /** The size of the initial ensemble, by default all members. The others start switched off. */
  readonly initialMembers?: number;
  readonly brokers: number;
  /** The number of log directories of each broker, by default one. */
  readonly logDirectories?: number;
  /** The size of every broker's tail cache. By default they differ. */
  readonly tailBytesMax?: number | undefined;
  /** Otherwise, half of the seeds give the brokers very few file descriptors. */
  readonly keepsFilesOpen?: boolean;
  /** Whether each machine runs a member and a broker in one process. `members` must then equal `brokers`. */
  readonly combined?: boolean;
  readonly clients: number;
  /** Brokers use SASL and the ACL authorizer. */
  readonly secured?: boolean;
  /** A scrubber period that fits into a run. Undefined keeps the default. */
  readonly scrubPeriodMs?: number | undefined;
  /** The ZooKeeper chroot: empty, or a path that starts with a slash. */
  readonly chroot: string;
  /** Lines of zoo.cfg and of server.properties. */
  readonly memberSettings: readonly string[];
  readonly brokerSettings: readonly string[];
  /** In order of broker id. Undefined for no rack. */
  readonly racks?: readonly (string | undefined)[];
  /** Wraps the host of each broker's process, to observe it. */
  readonly brokerHost?: (host: Host, id: number) => Host;
}

/** One line that a broker has logged. */
export interface BrokerLogLine {
  readonly broker: number;
  readonly message: string;
  readonly fields: LogFields;
}

export type DiskFailure = "fullDisk" | "readOnlyDisk" | "badDisk" | "deadDisk" | "failedSync";

export const BROKER_PORT = 9092;
export const LOG_DIRECTORY = "/kafka-logs";
/** A broker has the first few of these. */
export const LOG_DIRECTORIES = [LOG_DIRECTORY, "/second-logs", "/third-logs"];
/** Tail cache sizes, one per broker in rotation, so that entries are evicted at once, soon or rarely. */
const TAILS_BYTES_MAX = [2000, 30_000, 1_000_000];
/** A simulated log rarely reaches the real size. */
const WRITEBACK_CHUNK_BYTES = 4096;
/** File cache sizes, one per seed. With a small cache, brokers close and reopen files often. */
const FILE_DESCRIPTORS_MAX = [undefined, undefined, 8, 32];
const MEMBER_DATA = "/zookeeper";
const QUORUM_PORT = 2888;
/** A shutdown must complete in this time, whatever the state of the other nodes. */
const STOP_MS_MAX = 90_000;

/**
 * The members, brokers and clients of one world, and their processes. A "life" is one process on a node.
 *
 * Invariants:
 * 1. A controlled shutdown completes in time.
 * 2. It leaves no file, listener or outgoing connection open.
 */
export class ClusterWorld {
  readonly world: World;
  readonly shape: ClusterShape;
  readonly members: readonly SimNode[];
  /** In order of broker id, starting at 1. */
  readonly brokers: readonly SimNode[];
  readonly clients: readonly SimNode[];
  readonly histories: Histories;
  /** Called for each broker log line above debug level. */
  onLine: (line: BrokerLogLine) => void = () => undefined;
  /** Called when a leader starts to synchronize a learner. */
  onSync: (begin: SyncBegin) => void = () => undefined;
  /** The member that last announced an epoch. */
  quorumLeader: SimNode | undefined;
  /** The number of members in zoo.cfg. A member reads it when it starts. */
  ensembleSize: number;
  /** For each partition that may be under reassignment: the brokers that keep their replica however it ends. */
  readonly stableReplicas = new Map<string, readonly number[]>();
  /** The names of partitions in which a bit was flipped or files were removed. */
  readonly damagedPartitions = new Set<string>();
  /** One per flipped bit that the brokers must find. Each describes the flip's location until it is repaired. */
  readonly flips: (() => string | undefined)[] = [];
  readonly #memberInvariants: MemberInvariants;
  readonly #tap: ClientTap | undefined;
  /** Each node's most recently started member. */
  readonly #memberOf = new Map<SimNode, QuorumMember | StandaloneMember>();
  readonly #running = new Map<SimNode, { readonly life: number; readonly broker: Broker }>();
  /** Nodes with an injected disk failure, and the life in which it began. */
  readonly #diskFailures = new Map<SimNode, number>();
  /** Nodes that are shutting down, and whether to restart them afterwards. */
  readonly #stopping = new Map<SimNode, { readonly life: number; startsAgain: boolean }>();

  /** `tap` records the brokers' ZooKeeper traffic. */
  constructor(world: World, shape: ClusterShape, tap?: ClientTap) {
    this.world = world;
    this.shape = shape;
    this.#tap = tap;
    this.ensembleSize = shape.initialMembers ?? shape.members;
    this.#memberInvariants = new MemberInvariants(this.ensembleSize);
    const nodes = (prefix: string, count: number): SimNode[] =>
      Array.from({ length: count }, (_, index) => world.addNode(`${shape.site ?? ""}${prefix}${index + 1}`));
    const machines = shape.combined === true ? nodes("node", shape.brokers) : undefined;
    this.members = machines ?? nodes("z", shape.members);
    this.brokers = machines ?? nodes("kafka", shape.brokers);
    this.clients = nodes("client", shape.clients);
    const logs = `${MEMBER_DATA}/version-2`;
    this.histories = new Histories(
      this.members.map((node, index): MemberDisk => ({
        id: index + 1,
        files: filesOfNode(node),
        logs,
        snapshots: logs,
      })),
    );
    for (const node of this.members.slice(this.ensembleSize)) node.kill();
    for (const node of this.machines) if (node.up) this.#begin(node);
  }

  /** After all members were restored from older copies, their epochs and zxids are used a second time. */
  forgetMemberHistory(): void {
    this.histories.forget();
    this.#memberInvariants.forget();
  }

  /** The nodes that run a member or a broker. */
  get machines(): readonly SimNode[] {
    return [...new Set([...this.members, ...this.brokers])];
  }

  get brokerIds(): readonly number[] {
    return this.brokers.map((_, index) => index + 1);
  }

  get logDirectories(): readonly string[] {
    return LOG_DIRECTORIES.slice(0, this.shape.logDirectories ?? 1);
  }

  node(brokerId: number): SimNode {
    return must(this.brokers[brokerId - 1], "broker of that id");
  }

  /** The broker, if its current process has finished starting. */
  running(brokerId: number): Broker | undefined {
    const broker = this.#brokerOn(this.node(brokerId));
    return broker?.brokerId === brokerId ? broker : undefined;
  }

  #brokerOn(node: SimNode): Broker | undefined {
    const running = this.#running.get(node);
    return node.up && running?.life === node.lives ? running.broker : undefined;
  }

  /** Starts a node that is down. A node that is shutting down is restarted once it has exited. */
  restart(node: SimNode): void {
    const stopping = this.#stopping.get(node);
    if (node.up && stopping?.life === node.lives) stopping.startsAgain = true;
    if (node.up) return;
    this.#forgetUnsynced(node);
    node.start();
    this.#begin(node);
  }

  /** Starts a stopped broker under another id, for one life. `running` does not return it. */
  restartAs(node: SimNode, brokerId: number): void {
    node.start();
    this.#begin(node, brokerId);
  }

  #begin(node: SimNode, brokerId?: number): void {
    if (this.members.includes(node)) this.#startMember(node);
    if (this.brokers.includes(node)) this.#startBroker(node, brokerId);
  }

  /** Simulates SIGTERM: the process exits after a controlled shutdown, or at once if the broker is still starting. */
  terminate(brokerId: number): void {
    const node = this.node(brokerId);
    const broker = this.#brokerOn(node);
    const life = node.lives;
    // A paused process handles no signals.
    if (!node.up || node.paused || this.#stopping.get(node)?.life === life) return;
    if (broker === undefined) {
      node.kill();
      return;
    }
    const { host } = node;
    this.#stopping.set(node, { life, startsAgain: false });
    this.#stopAll(node, broker).catch((error: unknown) => host.fail(toError(error)));
  }

  /** Stops the broker, then the member in the same process, then the process. */
  async #stopAll(node: SimNode, broker: Broker): Promise<void> {
    const life = node.lives;
    await this.#stop(node, broker);
    await this.#memberOf.get(node)?.close();
    // The process may have been killed in the meantime.
    if (node.up && node.lives === life)
      this.#exit(node, () => this.#stopping.get(node)?.startsAgain === true && this.restart(node));
  }

  /** Stops all brokers at once. Members in the same processes keep running. */
  async stopBrokers(withinMs: number): Promise<void> {
    if (this.shape.combined !== true) {
      for (const id of this.brokerIds) this.terminate(id);
      await this.world.run({ until: () => this.brokers.every((node) => !node.up), withinMs });
      return;
    }
    const stops = this.brokerIds.map((id) => this.#stop(this.node(id), must(this.running(id), `broker ${id}`)));
    await this.world.settle(Promise.all(stops), withinMs);
    this.#running.clear();
  }

  /** Rejects, or never settles, if the process is killed in the meantime. */
  async #stop(node: SimNode, broker: Broker): Promise<void> {
    const life = node.lives;
    const isOver = (): boolean => !node.up || node.lives !== life;
    const limit = this.world.after(STOP_MS_MAX, () => {
      if (!isOver())
        throw new Violation("shutdown completes", `${node.name} is still stopping after ${STOP_MS_MAX} ms`);
    });
    await broker.stop();
    limit.cancel();
    const files = node.resources.files.filter((path) =>
      LOG_DIRECTORIES.some((directory) => path.startsWith(directory)),
    );
    if (!isOver() && files.length > 0)
      throw new Violation("shutdown leaks nothing", `${node.name} has the files [${files.join()}]`);
  }

  /** A voluntary exit, before which the process must have released its resources. */
  #exit(node: SimNode, afterwards: () => void): void {
    const life = node.lives;
    const { files, listeners } = node.resources;
    // Client connections are exempt: they stay half closed until the peer closes or the process exits.
    const left = [...this.world.net.ends].filter(
      ({ machine, localPort, isConnecting }) =>
        machine.name === node.name && localPort !== BROKER_PORT && !isConnecting,
    );
    // A member in the same process may still hold resources.
    if (!this.members.includes(node) && files.length + listeners + left.length > 0) {
      throw new Violation(
        "shutdown leaks nothing",
        `${node.name} has the files [${files.join()}], ${listeners} listeners and connections to ` +
          `[${left.map(({ peerMachine, remotePort }) => `${peerMachine.name}:${remotePort}`).join()}]`,
      );
    }
    // Use a separate event, since a node cannot be killed during its own.
    this.world.after(0, () => {
      if (!node.up || node.lives !== life) return;
      node.kill();
      afterwards();
    });
  }

  /** Injects a disk failure that is fatal by design. `repairDisk` ends it and restarts the node. */
  injectDiskFailure(node: SimNode, how: DiskFailure, dice: number): void {
    const { disk } = node;
    this.#diskFailures.set(node, node.lives);
    if (how === "fullDisk") disk.options.capacityBytes = disk.files.usedBytes + 200 * dice;
    else if (how === "failedSync") disk.options.syncErrorsPerMillion = 50_000;
    else if (how === "readOnlyDisk") disk.options.readOnly = true;
    else if (how === "deadDisk") disk.options.readErrorsPerMillion = disk.options.writeErrorsPerMillion = 1_000_000;
    else {
      disk.options.readErrorsPerMillion = 5000 * (dice % 2);
      disk.options.writeErrorsPerMillion = 10_000;
    }
  }

  /**
   * After a failed sync, cuts the power before the next process starts. The page cache may hold data that will never
   * reach the disk, which a process cannot detect.
   */
  #forgetUnsynced(node: SimNode): void {
    if (node.disk.options.syncErrorsPerMillion > 0) node.powerLoss();
  }

  repairDisk(node: SimNode): void {
    const { options } = node.disk;
    if (!this.#diskFailures.has(node)) return;
    if (!node.up) this.#forgetUnsynced(node);
    options.capacityBytes = Infinity;
    options.readOnly = false;
    options.readErrorsPerMillion = 0;
    options.writeErrorsPerMillion = 0;
    options.syncErrorsPerMillion = 0;
    this.restart(node);
  }

  /** Repairs the disk, and restarts a process that ran during the failure, so that no delayed error surfaces. */
  recoverFromDiskFailure(node: SimNode): void {
    this.repairDisk(node);
    if (!node.up || this.#diskFailures.get(node) !== node.lives) return;
    node.kill();
    this.restart(node);
  }

  /** Whether a node's failure is expected, because a disk failure was injected. */
  isExpectedDiskFailure({ node: name, life, reason }: NodeFailure): boolean {
    const node = this.machines.find((machine) => machine.name === name);
    return node !== undefined && life >= (this.#diskFailures.get(node) ?? Infinity) && isDiskError(reason);
  }

  get stopping(): boolean {
    return this.brokers.some((node) => node.up && this.#stopping.get(node)?.life === node.lives);
  }

  memberConfig(node: SimNode): MemberConfig {
    const { shape } = this;
    const id = this.members.indexOf(node) + 1;
    const ensemble =
      shape.members === 1
        ? []
        : this.members
            .slice(0, this.ensembleSize)
            .map((member, index) => `server.${index + 1}=${member.name}:${QUORUM_PORT}:3888`);
    const lines = [...shape.memberSettings, `dataDir=${MEMBER_DATA}`, `clientPort=${CLIENT_PORT}`, ...ensemble];
    const files = {
      main: parseProperties(lines.join("\n"), "zoo.cfg"),
      origin: "zoo.cfg",
      myId: shape.members === 1 ? undefined : String(id),
      dynamic: undefined,
    };
    return readMemberConfig(files).config;
  }

  #startMember(node: SimNode): void {
    const { host } = node;
    const { shape, histories } = this;
    const id = this.members.indexOf(node) + 1;
    const config = this.memberConfig(node);
    const tapped = tapQuorum(
      host,
      { id, quorumPort: QUORUM_PORT },
      {
        epoch: () => (this.quorumLeader = node),
        sync: (begin) => {
          this.onSync(begin);
          if (begin.kind === "snap") histories.snapshotSent(begin.leader, begin.learner, begin.zxid);
        },
      },
    );
    // The promise never settles if the process is killed during startup.
    const started = shape.members === 1 ? StandaloneMember.start(host, config) : QuorumMember.start(tapped, config);
    const keep = (member: QuorumMember | StandaloneMember): void => {
      this.#memberOf.set(node, member);
      if (member instanceof QuorumMember) this.#memberInvariants.watch(node, member);
    };
    started.then(keep).catch((error: unknown) => host.fail(toError(error)));
  }

  brokerProperties(node: SimNode, brokerId?: number): Properties {
    const { shape } = this;
    const id = this.brokers.indexOf(node) + 1;
    const rack = shape.racks?.[id - 1];
    const lines = [
      ...shape.brokerSettings,
      `broker.id=${brokerId ?? id}`,
      `listeners=${shape.secured === true ? "SASL_PLAINTEXT" : "PLAINTEXT"}://${node.name}:${BROKER_PORT}`,
      ...(shape.secured === true ? SECURED_SETTINGS : []),
      `log.dirs=${this.logDirectories.join()}`,
      `zookeeper.connect=${this.members.map((member) => `${member.name}:${CLIENT_PORT}`).join(",")}${shape.chroot}`,
      ...(shape.scrubPeriodMs === undefined ? [] : [`odradek.scrubber.period.ms=${shape.scrubPeriodMs}`]),
      ...(rack === undefined ? [] : [`broker.rack=${rack}`]),
    ];
    return parseProperties(lines.join("\n"), "server.properties");
  }

  #startBroker(node: SimNode, brokerId?: number): void {
    const { host } = node;
    const life = node.lives;
    const id = this.brokers.indexOf(node) + 1;
    const properties = this.brokerProperties(node, brokerId);
    const { config } = readBrokerConfig(properties, "server.properties");
    const log = observedLogger(host.log, (message, fields) =>
      this.onLine({ broker: id, message, fields: fields ?? {} }),
    );
    const tapped = this.#tap?.wrap(host, `${node.name}/${life}`) ?? host;
    const descriptors =
      this.shape.keepsFilesOpen === true ? undefined : this.world.prng("descriptors").pick(FILE_DESCRIPTORS_MAX);
    const disk = descriptors === undefined ? tapped.disk : new FileCache(descriptors).over(tapped.disk);
    // Reads then wait in the broker's disk queue, where truncations and deletions overtake them.
    const poolSize = Math.min(tapped.threads.poolSize, this.world.prng("pool").pick([4, 8]));
    const instrumented: Host = { ...tapped, disk, log, threads: { ...tapped.threads, poolSize } };
    Broker.start({
      host: this.shape.brokerHost?.(instrumented, id) ?? instrumented,
      config,
      layers: { static: properties, clusterDefault: new Map(), perBroker: new Map() },
      tailBytesMax: this.shape.tailBytesMax ?? TAILS_BYTES_MAX[id % TAILS_BYTES_MAX.length],
      writebackChunkBytes: WRITEBACK_CHUNK_BYTES,
    })
      .then((broker) => this.#running.set(node, { life, broker }))
      .catch((error: unknown) => host.fail(toError(error)));
  }
}

/** The errors with which members and brokers exit when their only disk fails. */
export function isDiskError(error: unknown): boolean {
  const code = errorCode(error);
  if (code === "EIO" || code === "ENOSPC" || code === "EROFS" || code === "ERR_NO_LOG_DIRECTORY") return true;
  return error instanceof AggregateError
    ? error.errors.every(isDiskError)
    : error instanceof Error && error.cause !== undefined && isDiskError(error.cause);
}

function observedLogger(log: Logger, listener: (message: string, fields: LogFields | undefined) => void): Logger {
  const at =
    (level: "info" | "warn" | "error") =>
    (message: string, fields?: LogFields): void => {
      listener(message, fields);
      log[level](message, fields);
    };
  return {
    debug: (message, fields) => log.debug(message, fields),
    info: at("info"),
    warn: at("warn"),
    error: at("error"),
    child: (component) => observedLogger(log.child(component), listener),
  };
}
