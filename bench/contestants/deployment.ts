import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { tmpdir } from "node:os";
import { JAVA } from "../../test/support/apache/jvm.ts";
import { realHost } from "../../src/host/real/host.ts";
import { ClusterAdmin } from "../../src/kafka/client/admin/cluster-admin.ts";
import { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { must } from "../../src/lib/assert.ts";
import { eventually, freePort, run, ServerProcess } from "../../test/support/harness/processes.ts";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { isRunning, killIfRunning, processTree } from "../processes.ts";
import {
  brokerSettings,
  jvmOptions,
  memberSettings,
  nodesOf,
  properties,
  sessionSettings,
  type Settings,
  type Topology,
} from "../settings.ts";
import type { Contestant, ContestantName } from "./contestant.ts";
import { modes } from "./members.ts";
import { ACL_SETTINGS, authorityFile, SCRAM_SETTINGS, tlsSettings } from "./security.ts";

/** Where clusters write their data. It should be on the disk under test. */
const DATA_ROOT = process.env["ODRADEK_BENCH_DIR"] ?? tmpdir();

/** Enough for a JVM to start alongside two others on two cores. */
const SERVING_MS_MAX = 120_000;
/** Processes are killed after this long. */
const STOP_MS_MAX = 120_000;

/** A JVM without a core of its own needs half a minute for a few thousand partitions. */
const TOPIC_MS_MAX = 600_000;

const planned = new Set<Deployment>();

/** Every cluster, including those that a case planned. */
export async function killAll(): Promise<void> {
  await Promise.all(Array.from(planned, (each) => each.kill()));
}

export async function discardAll(): Promise<void> {
  await Promise.all(Array.from(planned, (each) => each.discard()));
}

/** Describes what a killed run has left behind and how to remove it; undefined if there is nothing. */
export function leftBehind(): string | undefined {
  const directories = readdirSync(DATA_ROOT).filter((name) => /^bench-(odradek|apache|kraft|open|other)-/.test(name));
  return directories.length === 0
    ? undefined
    : `an earlier benchmark was killed, or is still running: ${directories.join(", ")} in ${DATA_ROOT}. ` +
        "To be rid of it:\n\n    pkill -9 -f '/bench-(odradek|apache|kraft|open|other)-'; " +
        `rm -r ${DATA_ROOT}/bench-{odradek,apache,kraft,open,other}-*`;
}

interface Command {
  readonly program: string;
  readonly args: readonly string[];
}

interface Plan {
  readonly name: ContestantName;
  readonly topology: Topology;
  readonly directory: string;
  readonly ports: readonly NodePorts[];
  /** In the order of their start; `node(i)` is the i-th. */
  readonly commands: readonly Command[];
  readonly env?: Readonly<Record<string, string>>;
}

interface NodePorts {
  readonly kafka: number;
  readonly tls: number;
  readonly zookeeper: number;
  readonly quorum: number;
  readonly election: number;
}

const host = realHost({ logLevel: "silent" });

export interface ClusterOptions {
  /** Adds to a node's server.properties. */
  readonly settings?: (index: number) => Settings;
  /** For Odradek's processes. */
  readonly env?: Readonly<Record<string, string>>;
}

export interface OdradekOptions extends ClusterOptions {
  readonly name?: ContestantName;
  readonly checkout?: string;
}

/** Odradek: `odradek up`, or Kafka's scripts where members and brokers are separate processes. */
export async function planOdradek(
  topology: Topology,
  { name = "odradek", checkout = packageRoot, settings, env = {} }: OdradekOptions = {},
): Promise<Contestant> {
  const { directory, ports } = await layOut(name, topology, settings);
  writeFileSync(join(directory, "odradek.json"), `${JSON.stringify({ version: 1, nodes: ports.length })}\n`);
  const members = ports.map((_, index) => ({
    program: join(checkout, "bin/zookeeper-server-start.sh"),
    args: [memberFile(directory, index)],
  }));
  const brokers = ports.map((_, index) => ({
    program: join(checkout, "bin/kafka-server-start.sh"),
    args: [brokerFile(directory, index)],
  }));
  const up = { program: join(checkout, "bin/odradek"), args: ["up", "--json", "--dir", directory] };
  const isApart = ["apart", "one-apart", "tls", "logins"].includes(topology);
  const commands = topology === "ensemble" ? members : isApart ? [...members, ...brokers] : [up];
  return new Deployment({ name, topology, directory, ports, commands, env });
}

/** Apache Kafka 2.7.1: one JVM for each member and one for each broker. */
export async function planApache(
  topology: Topology,
  classPath: string,
  { settings }: ClusterOptions,
): Promise<Contestant> {
  const { directory, ports } = await layOut("apache", topology, settings);
  const jvm = (kind: keyof typeof jvmOptions, main: string, file: string): Command => ({
    program: JAVA,
    args: [...jvmOptions[kind], "-Dzookeeper.jmx.log4j.disable=true", "-cp", classPath, main, file],
  });
  const members = ports.map((_, index) =>
    jvm("member", "org.apache.zookeeper.server.quorum.QuorumPeerMain", memberFile(directory, index)),
  );
  const brokers = ports.map((_, index) => jvm("broker", "kafka.Kafka", brokerFile(directory, index)));
  return new Deployment({
    name: "apache",
    topology,
    directory,
    ports,
    commands: topology === "ensemble" ? members : [...members, ...brokers],
  });
}

/** The newest Kafka: one JVM per node, as broker and controller. Formats its directories first. */
export async function planKraft(
  topology: Topology,
  classPath: string,
  { settings }: ClusterOptions,
): Promise<Contestant> {
  const { directory, ports, security } = await layOut("kraft", topology);
  const voters = ports.map(({ quorum }, index) => `${index + 1}@127.0.0.1:${quorum}`).join(",");
  const format = async (own: NodePorts, index: number): Promise<void> => {
    const file = brokerFile(directory, index);
    writeFileSync(
      file,
      properties({
        "process.roles": "broker,controller",
        "node.id": index + 1,
        listeners: `${listenersOf(topology, own)},CONTROLLER://127.0.0.1:${own.quorum}`,
        "controller.listener.names": "CONTROLLER",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT",
        "controller.quorum.voters": voters,
        "log.dirs": join(nodeDirectory(directory, index), "logs"),
        // By default, nothing is deleted for the first 30 s.
        "log.initial.task.delay.ms": 100,
        ...brokerSettings(topology),
        ...security,
        ...settings?.(index),
      }),
    );
    const { code, stdout, stderr } = await run(
      JAVA,
      ["-Xmx256m", "-cp", classPath, "kafka.tools.StorageTool", "format", "-t", KRAFT_CLUSTER_ID, "-c", file],
      { timeoutMs: 60_000 },
    );
    if (code !== 0) throw new Error(`kafka-storage format failed:\n${`${stdout}${stderr}`.slice(-2000)}`);
  };
  const commands = ports.map((_, index) => ({
    program: JAVA,
    args: [...jvmOptions.broker, "-cp", classPath, "kafka.Kafka", brokerFile(directory, index)],
  }));
  // Created first, so that its directory is removed even if formatting fails.
  const deployment = new Deployment({ name: "kraft", topology, directory, ports, commands });
  await Promise.all(ports.map(format));
  return deployment;
}

/** Any UUID in Kafka's format. */
const KRAFT_CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qg";

function nodeDirectory(directory: string, index: number): string {
  return join(directory, `node-${index + 1}`);
}

function memberFile(directory: string, index: number): string {
  return join(nodeDirectory(directory, index), "config/zookeeper.properties");
}

function brokerFile(directory: string, index: number): string {
  return join(nodeDirectory(directory, index), "config/server.properties");
}

/** The same directories and files for every contestant. */
async function layOut(
  name: ContestantName,
  topology: Topology,
  settings: (index: number) => Settings = () => ({}),
): Promise<{ directory: string; ports: NodePorts[]; security: Settings }> {
  const directory = mkdtempSync(join(DATA_ROOT, `bench-${name}-${topology}-`));
  const ports: NodePorts[] = [];
  for (let index = 0; index < nodesOf(topology); index++)
    ports.push({
      kafka: await freePort(),
      tls: await freePort(),
      zookeeper: await freePort(),
      quorum: await freePort(),
      election: await freePort(),
    });
  const ensemble =
    ports.length === 1
      ? {}
      : Object.fromEntries(
          ports.map(({ quorum, election }, index) => [`server.${index + 1}`, `127.0.0.1:${quorum}:${election}`]),
        );
  const security = {
    ...(hasTls(topology) ? await tlsSettings(directory) : {}),
    ...(topology === "tls" ? { "security.inter.broker.protocol": "SSL" } : {}),
    ...(topology === "acls" ? ACL_SETTINGS : {}),
    ...(topology === "logins" ? SCRAM_SETTINGS : {}),
  };
  for (const [index, own] of ports.entries()) {
    const node = nodeDirectory(directory, index);
    for (const part of ["config", ...DATA]) mkdirSync(join(node, part), { recursive: true });
    writeFileSync(join(node, "zookeeper/myid"), `${index + 1}\n`);
    writeFileSync(
      memberFile(directory, index),
      properties({
        dataDir: join(node, "zookeeper"),
        dataLogDir: join(node, "log/zookeeper"),
        clientPort: own.zookeeper,
        clientPortAddress: "127.0.0.1",
        ...memberSettings,
        ...ensemble,
      }),
    );
    const connect = ports.map((each) => `127.0.0.1:${each.zookeeper}`).join(",");
    writeFileSync(
      brokerFile(directory, index),
      properties({
        "broker.id": index + 1,
        listeners: listenersOf(topology, own),
        "log.dirs": join(node, "logs"),
        "zookeeper.connect": connect,
        ...sessionSettings,
        ...brokerSettings(topology),
        ...security,
        ...settings(index),
      }),
    );
  }
  return { directory, ports, security };
}

function hasTls(topology: Topology): boolean {
  return topology === "three" || topology === "tls" || topology === "logins";
}

/** The harness itself stays on the plaintext listener. */
function listenersOf(topology: Topology, { kafka, tls }: NodePorts): string {
  const protocol = topology === "logins" ? "SASL_SSL" : "SSL";
  return `PLAINTEXT://127.0.0.1:${kafka}${hasTls(topology) ? `,${protocol}://127.0.0.1:${tls}` : ""}`;
}

const DATA = ["zookeeper", "log/zookeeper", "logs"];

/** A cluster's processes, on directories that outlive them. */
class Deployment implements Contestant {
  readonly name: ContestantName;
  readonly topology: Topology;
  readonly #plan: Plan;
  #processes: (ServerProcess | undefined)[] = [];
  #client: KafkaClient | undefined;

  constructor(plan: Plan) {
    this.name = plan.name;
    this.topology = plan.topology;
    this.#plan = plan;
    planned.add(this);
  }

  get bootstrap(): string {
    return this.topology === "ensemble" ? "" : this.#plan.ports.map(({ kafka }) => `127.0.0.1:${kafka}`).join(",");
  }

  get overTls(): Readonly<Record<string, string>> {
    return {
      bootstrap: this.#plan.ports.map(({ tls }) => `127.0.0.1:${tls}`).join(","),
      "set.security.protocol": "ssl",
      "set.ssl.ca.location": authorityFile(this.#plan.directory),
    };
  }

  get members(): readonly string[] {
    return this.#plan.ports.map(({ zookeeper }) => `127.0.0.1:${zookeeper}`);
  }

  get logDirs(): readonly string[] {
    return this.#plan.ports.map((_, index) => join(nodeDirectory(this.#plan.directory, index), "logs"));
  }

  get roots(): readonly number[] {
    return this.#processes.flatMap((each) =>
      each?.running === true && each.child.pid !== undefined ? [each.child.pid] : [],
    );
  }

  get dataDirs(): readonly string[] {
    return this.#plan.ports.flatMap((_, index) =>
      DATA.map((part) => join(nodeDirectory(this.#plan.directory, index), part)),
    );
  }

  get admin(): ClusterAdmin {
    return this.adminWithin(TOPIC_MS_MAX);
  }

  adminWithin(timeoutMs: number): ClusterAdmin {
    return new ClusterAdmin(this.#kafka, { timeoutMs });
  }

  get #kafka(): KafkaClient {
    this.#client ??= new KafkaClient({
      host,
      bootstrap: this.#plan.ports.map(({ kafka }) => ({ host: "127.0.0.1", port: kafka })),
      clientId: "bench",
      requestTimeoutMs: TOPIC_MS_MAX + 10_000,
      random: host.random,
    });
    return this.#client;
  }

  launch(): void {
    for (const index of this.#plan.commands.keys()) if (this.#processes[index]?.running !== true) this.startNode(index);
  }

  startNode(index: number, prefix: readonly string[] = []): void {
    const command = this.#plan.commands[index];
    if (command === undefined) throw new RangeError(`${this.name} has no process ${index}`);
    if (!planned.has(this)) throw new Error(`${this.name} was discarded`);
    const [program = "", ...args] = [...prefix, command.program, ...command.args];
    this.#processes[index] = new ServerProcess(program, args, { env: this.#plan.env ?? {} });
  }

  async serving(): Promise<void> {
    const brokers = this.#plan.ports.length;
    await eventually(
      `${this.name} (${this.topology}) serves`,
      async () => {
        const ended = this.#processes.find((each) => each?.running === false);
        if (ended !== undefined)
          throw new Error(`${this.name} (${this.topology}): a process has ended:\n${ended.output.slice(-4000)}`);
        if (this.topology === "ensemble") return oneLeads(await modes(this.members));
        const metadata = await this.#kafka.metadata([]).catch(() => undefined);
        return metadata !== undefined && metadata.brokers.length === brokers && metadata.controllerId >= 0;
      },
      SERVING_MS_MAX,
    );
  }

  /** Stops brokers before members, by reversing the start order. */
  async stop(): Promise<void> {
    await this.#disconnect();
    const nodes = this.#plan.ports.length;
    const groups =
      this.#plan.commands.length === 2 * nodes
        ? [this.#processes.slice(nodes), this.#processes.slice(0, nodes)]
        : [this.#processes];
    for (const group of groups) await Promise.all(group.map((each) => stopWithin(each, STOP_MS_MAX)));
    this.#processes = [];
  }

  async kill(): Promise<void> {
    await this.#disconnect();
    // Including the nodes of `odradek up`, which would otherwise stop cleanly and flush their logs.
    const all = processTree(this.roots);
    for (const pid of all) killIfRunning(pid);
    await Promise.all(this.#processes.map(async (each) => each?.stop("SIGKILL")));
    await eventually(`all of ${this.name} has ended`, () => !all.some(isRunning));
    this.#processes = [];
  }

  brokerProcess(id: number): number {
    const { ports, commands } = this.#plan;
    const hasBrokerProcesses = this.name === "kraft" || commands.length === 2 * ports.length;
    if (!hasBrokerProcesses || id < 1 || id > ports.length)
      throw new RangeError(`${this.name} (${this.topology}) has no process for broker ${id} alone`);
    return commands.length - ports.length + id - 1;
  }

  node(index: number): ServerProcess {
    return must(this.#processes[index], `process ${index} of ${this.name}`);
  }

  recentOutput(): string {
    return this.#processes.map((each) => each?.output.split("\n").slice(-5).join("\n") ?? "").join("\n---\n");
  }

  async copyDataFrom(other: Contestant): Promise<void> {
    const copy = async (to: string, index: number): Promise<void> => {
      const { code, stderr } = await run("cp", ["-aT", other.dataDirs[index] ?? "", to], { timeoutMs: TOPIC_MS_MAX });
      if (code !== 0) throw new Error(`the data of ${other.name} can't be copied: ${stderr}`);
    };
    await Promise.all(this.dataDirs.map(copy));
  }

  async discard(): Promise<void> {
    await this.kill();
    // In parallel, because removing thousands of logs mostly waits for the disk.
    await Promise.all(this.logDirs.map((directory) => run("rm", ["-rf", directory], { timeoutMs: TOPIC_MS_MAX })));
    rmSync(this.#plan.directory, { recursive: true, force: true, maxRetries: 5, retryDelay: 500 });
    planned.delete(this);
  }

  async #disconnect(): Promise<void> {
    const client = this.#client;
    this.#client = undefined;
    await client?.close();
  }
}

async function stopWithin(server: ServerProcess | undefined, withinMs: number): Promise<void> {
  const timer = setTimeout(() => server?.child.kill("SIGKILL"), withinMs);
  await server?.stop();
  clearTimeout(timer);
}

function oneLeads(all: readonly (string | undefined)[]): boolean {
  return all.filter((mode) => mode === "leader").length === 1 && !all.includes(undefined);
}
