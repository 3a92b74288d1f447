import { createWriteStream, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { BROKER_PORT, LOG_DIRECTORY } from "../../sim/kafka/cluster-world.ts";
import { filesOfDirectory, type StoredFiles } from "../../sim/stored-files.ts";
import { CLIENT_PORT } from "../../sim/zookeeper/client-tap.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { temporaryDirectory, ServerProcess } from "../support/harness/processes.ts";
import { ServerNetwork } from "./server-network.ts";

export const ROLES = ["member", "broker"] as const;
export type Role = (typeof ROLES)[number];

const SCRIPTS: Readonly<Record<Role, string>> = {
  member: "zookeeper-server-start.sh",
  broker: "kafka-server-start.sh",
};
/** Relative to a server's directory. */
const FILES: Readonly<Record<Role, string>> = {
  member: "config/zookeeper.properties",
  broker: "config/server.properties",
};
const MEMBER_DATA = "/zookeeper";

/** A member's transaction logs and snapshots, relative to its server's directory. */
export const MEMBER_FILES = `${MEMBER_DATA}/version-2`;

/**
 * Learners catch up by transactions rather than by snapshot, so that every member's log holds its whole
 * history.
 */
const MEMBER_SETTINGS = {
  snapshotSizeFactor: 0,
  tickTime: 500,
  initLimit: 20,
  syncLimit: 6,
  maxClientCnxns: 0,
  "autopurge.purgeInterval": 0,
  "4lw.commands.whitelist": "*",
};
/** Short timeouts, so that one round of faults triggers every state transition. */
const BROKER_SETTINGS = {
  "zookeeper.session.timeout.ms": 4000,
  "replica.lag.time.max.ms": 3000,
  "replica.socket.timeout.ms": 3000,
  "request.timeout.ms": 3000,
  "controller.socket.timeout.ms": 3000,
  "default.replication.factor": 3,
  "min.insync.replicas": 2,
  "offsets.topic.replication.factor": 3,
  "offsets.topic.num.partitions": 3,
  "transaction.state.log.replication.factor": 3,
  "transaction.state.log.min.isr": 2,
  "group.initial.rebalance.delay.ms": 0,
  "auto.create.topics.enable": "false",
  "leader.imbalance.check.interval.seconds": 5,
};

/**
 * Servers set up as in the guide. Each runs a ZooKeeper member and a broker as separate processes, started
 * by Kafka's scripts.
 */
export class ServerCluster {
  readonly network: ServerNetwork;
  readonly #directory = temporaryDirectory();
  readonly #processes = new Map<string, ServerProcess>();
  readonly #paused = new Set<string>();

  private constructor(network: ServerNetwork) {
    this.network = network;
    for (const server of this.servers) this.#layOut(server);
  }

  static async start(servers: number): Promise<ServerCluster> {
    const cluster = new ServerCluster(await ServerNetwork.create(servers));
    for (const server of cluster.servers) for (const role of ROLES) cluster.start(server, role);
    return cluster;
  }

  /** Server numbers, starting at 1. Each is also the broker.id and the myid. */
  get servers(): readonly number[] {
    return this.network.addresses.map((_, index) => index + 1);
  }

  get bootstrap(): string {
    return this.network.addresses.map((address) => `${address}:${BROKER_PORT}`).join(",");
  }

  get zookeeperConnect(): string {
    return this.network.addresses.map((address) => `${address}:${CLIENT_PORT}`).join(",");
  }

  files(server: number): StoredFiles {
    return filesOfDirectory(`server ${server}`, this.#root(server));
  }

  isRunning(server: number, role: Role): boolean {
    return this.#processes.get(`${server} ${role}`)?.running === true;
  }

  start(server: number, role: Role): void {
    if (this.isRunning(server, role)) return;
    const [command, ...args] = [
      ...this.network.on(server),
      join(packageRoot, "bin", SCRIPTS[role]),
      join(this.#root(server), FILES[role]),
    ];
    const said = createWriteStream(join(this.#root(server), `${role}.out`), { flags: "a" });
    this.#processes.set(
      `${server} ${role}`,
      new ServerProcess(command, args, { onLine: (line) => said.write(`${line}\n`) }),
    );
  }

  /** Sends SIGKILL, even if the process is paused. */
  async kill(server: number, role: Role): Promise<void> {
    this.#paused.delete(`${server} ${role}`);
    await this.#processes.get(`${server} ${role}`)?.stop("SIGKILL");
  }

  /** Sends SIGTERM and waits for the exit. */
  async stop(server: number, role: Role): Promise<void> {
    this.resume(server, role);
    await this.#processes.get(`${server} ${role}`)?.stop();
  }

  /** SIGSTOP. */
  pause(server: number, role: Role): void {
    if (!this.isRunning(server, role)) return;
    this.#paused.add(`${server} ${role}`);
    this.#processes.get(`${server} ${role}`)?.child.kill("SIGSTOP");
  }

  resume(server: number, role: Role): void {
    if (this.#paused.delete(`${server} ${role}`)) this.#processes.get(`${server} ${role}`)?.child.kill("SIGCONT");
  }

  /** Resumes or restarts every process and removes all network partitions. */
  async heal(): Promise<void> {
    await this.network.heal();
    for (const server of this.servers) {
      for (const role of ROLES) {
        this.resume(server, role);
        this.start(server, role);
      }
    }
  }

  /** The last log lines of every process, for failure messages. */
  recentOutput(lines: number): string {
    return [...this.#processes]
      .map(([name, { output }]) => `--- ${name}\n${output.split("\n").slice(-lines).join("\n")}`)
      .join("\n");
  }

  /** Removes the cluster. With `keepFiles`, its files stay. */
  async remove({ keepFiles = false } = {}): Promise<void> {
    for (const server of this.servers) for (const role of ROLES) await this.kill(server, role);
    await this.network.remove();
    if (keepFiles) console.log(`the servers' files are left in ${this.#directory.path}`);
    else this.#directory.remove();
  }

  #root(server: number): string {
    return join(this.#directory.path, `server-${server}`);
  }

  #layOut(server: number): void {
    const { addresses } = this.network;
    const root = this.#root(server);
    for (const directory of ["config", MEMBER_DATA, LOG_DIRECTORY])
      mkdirSync(join(root, directory), { recursive: true });
    writeFileSync(join(root, MEMBER_DATA, "myid"), `${server}\n`);
    const ensemble = Object.fromEntries(
      addresses.map((address, index) => [`server.${index + 1}`, `${address}:2888:3888`]),
    );
    writeFileSync(
      join(root, FILES.member),
      properties({ dataDir: join(root, MEMBER_DATA), clientPort: CLIENT_PORT, ...MEMBER_SETTINGS, ...ensemble }),
    );
    const listener = `PLAINTEXT://${addresses[server - 1]}:${BROKER_PORT}`;
    writeFileSync(
      join(root, FILES.broker),
      properties({
        "broker.id": server,
        listeners: listener,
        "log.dirs": join(root, LOG_DIRECTORY),
        "zookeeper.connect": this.zookeeperConnect,
        ...BROKER_SETTINGS,
      }),
    );
  }
}

function properties(settings: Readonly<Record<string, string | number>>): string {
  return Object.entries(settings)
    .map(([key, value]) => `${key}=${value}\n`)
    .join("");
}
