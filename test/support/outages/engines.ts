import { cpSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseClusterFile } from "../../../src/run/deploy/cluster-file/load.ts";
import { brokerSettings, memberSettings } from "../../../src/run/deploy/node-files/settings.ts";
import { settingsText } from "../../../src/run/node/config/settings.ts";
import { must } from "../../../src/lib/assert.ts";
import { SERVER_PROPERTIES, ZOOKEEPER_PROPERTIES } from "../../servers/guide-files.ts";
import { succeed } from "../../servers/shell.ts";
import { apacheKafkaClassPath } from "../apache/apache-kafka.ts";
import { CACHE } from "../harness/cache.ts";
import { JAVA, jvm } from "../apache/jvm.ts";
import { NEWEST_KAFKA, writeProperties } from "../apache/newest-kafka.ts";
import { packageRoot } from "../harness/package-root.ts";

/** Those that the docs compare. `apache-tuned` is 2.7.1 with Odradek's timeouts. */
export const ENGINES = ["odradek", "apache", "apache-tuned", "kraft"] as const;
/** `guide` is Odradek with the guide's own files. */
export type Engine = (typeof ENGINES)[number] | "guide";

export const PORTS = { broker: 9092, member: 2181, controller: 9093 } as const;

export interface Server {
  readonly id: number;
  /** Of all three servers. */
  readonly addresses: readonly string[];
  /** Takes the place of /opt/kafka. */
  readonly root: string;
  /** Added to the broker's file. */
  readonly settings: Readonly<Record<string, string | number>>;
}

export interface Commands {
  readonly broker: readonly string[];
  readonly member?: readonly string[];
}

/** One for each broker. With the default of 50, a dozen clusters would compete for the machine in a failover. */
const OFFSETS_PARTITIONS = 3;
const FEW_OFFSETS_PARTITIONS = `offsets.topic.num.partitions=${OFFSETS_PARTITIONS}\n`;

/** The texts of the two properties files. */
interface Files {
  readonly member: string;
  readonly broker: string;
}

/** Writes a server's files. */
export async function install(engine: Engine, server: Server): Promise<Commands> {
  if (engine === "kraft") return installKraft(server);
  if (engine === "odradek") return installOdradek(server, deployedFiles(server));
  const files = guideFiles(server);
  if (engine === "guide") return installOdradek(server, files);
  return installApache(server, engine === "apache" ? files : withOurTimeouts(files));
}

function deployedFiles(server: Server): Files {
  const spec = parseClusterFile(JSON.stringify({ hosts: server.addresses }), "cluster.yaml");
  const node = must(spec.nodes[server.id - 1], "the node");
  return {
    member: settingsText("deployed", memberSettings(spec, node, spec.nodes)),
    broker: settingsText("deployed", brokerSettings(spec, node, spec.nodes)) + FEW_OFFSETS_PARTITIONS,
  };
}

function installOdradek(server: Server, files: Files): Commands {
  const [member, broker] = writeFiles(server, files.member, files.broker);
  return {
    member: [join(packageRoot, "bin/zookeeper-server-start.sh"), member],
    broker: [join(packageRoot, "bin/kafka-server-start.sh"), broker],
  };
}

function guideFiles({ id, addresses }: Server): Files {
  const adapt = (text: string): string =>
    text
      .replace("broker.id=1", `broker.id=${id}`)
      .replace(/(?<=PLAINTEXT:\/\/)[\d.]+/, `${addresses[id - 1]}`)
      .replaceAll(/172\.31\.57\.(\d+)/g, (_, octet: string) => `${addresses[Number(octet) - 62]}`);
  return { member: adapt(ZOOKEEPER_PROPERTIES), broker: adapt(SERVER_PROPERTIES) };
}

/** The wait for the first connection would shrink with the session, and is kept for a start on a busy machine. */
function withOurTimeouts({ member, broker }: Files): Files {
  return {
    member: member.replace("syncLimit=5", "syncLimit=2"),
    broker: `${broker}zookeeper.session.timeout.ms=6000\nzookeeper.connection.timeout.ms=18000\n`,
  };
}

async function installApache(server: Server, files: Files): Promise<Commands> {
  const [member, broker] = writeFiles(server, files.member, files.broker + FEW_OFFSETS_PARTITIONS);
  return {
    member: await java("2.7.1", "org.apache.zookeeper.server.quorum.QuorumPeerMain", member),
    broker: await java("2.7.1", "kafka.Kafka", broker),
  };
}

async function installKraft({ id, addresses, root, settings }: Server): Promise<Commands> {
  const [own, logs] = [addresses[id - 1], join(root, "logs")];
  const file = writeProperties(join(root, "server.properties"), {
    "process.roles": "broker,controller",
    "node.id": id,
    listeners: `PLAINTEXT://${own}:${PORTS.broker},CONTROLLER://${own}:${PORTS.controller}`,
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.voters": addresses.map((address, index) => `${index + 1}@${address}:${PORTS.controller}`).join(),
    "log.dirs": logs,
    "offsets.topic.num.partitions": OFFSETS_PARTITIONS,
    ...settings,
  });
  // Formatting takes a JVM, and its result does not depend on the addresses.
  const formatted = join(CACHE, `kafka-${NEWEST_KAFKA}`, `formatted-${id}`);
  if (existsSync(formatted)) cpSync(formatted, logs, { recursive: true });
  else {
    await succeed(
      await java(NEWEST_KAFKA, "kafka.tools.StorageTool", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qg", "-c", file),
    );
    const partial = mkdtempSync(formatted);
    cpSync(logs, partial, { recursive: true });
    rmSync(formatted, { recursive: true, force: true });
    renameSync(partial, formatted);
  }
  return { broker: await java(NEWEST_KAFKA, "kafka.Kafka", file) };
}

function writeFiles({ id, root, settings }: Server, member: string, broker: string): [string, string] {
  const write = (name: string, text: string): string => {
    writeFileSync(join(root, name), text.replaceAll("/opt/kafka", root));
    return join(root, name);
  };
  for (const directory of ["zookeeper", "log/zookeeper", "logs"]) mkdirSync(join(root, directory), { recursive: true });
  write("zookeeper/myid", `${id}\n`);
  const added = Object.entries(settings).map(([key, value]) => `${key}=${value}\n`);
  return [write("zookeeper.properties", member), write("server.properties", broker + added.join(""))];
}

/** Dozens of JVMs share the machine, so they must be small and start quickly. */
const JVM_OPTIONS = [
  "-Xms64m",
  "-Xmx512m",
  "-Xmn24m",
  "-XX:-UsePerfData",
  "-XX:+UnlockDiagnosticVMOptions",
  "-XX:-BytecodeVerificationRemote",
  "-Dzookeeper.jmx.log4j.disable=true",
  "-Dorg.slf4j.simpleLogger.showDateTime=true",
  "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS",
];

async function java(version: string, mainClass: string, ...args: readonly string[]): Promise<string[]> {
  const classPath = await apacheKafkaClassPath(version);
  if (classPath === undefined) throw new Error(`Apache Kafka ${version} needs Java, Maven and access to Maven Central`);
  return [JAVA, ...jvm(classPath, mainClass, JVM_OPTIONS), ...args];
}
