import { cpSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseClusterFile } from "../../../src/deploy/cluster-file/load.ts";
import { brokerSettings, memberSettings } from "../../../src/deploy/node-files/settings.ts";
import { settingsText } from "../../../src/node/config/settings.ts";
import { must } from "../../../src/lib/assert.ts";
import { SERVER_PROPERTIES, ZOOKEEPER_PROPERTIES } from "../../servers/guide-files.ts";
import { succeed } from "../../servers/shell.ts";
import { apacheKafkaClassPath } from "../apache/apache-kafka.ts";
import { CACHE } from "../harness/cache.ts";
import { jvm } from "../apache/jvm.ts";
import { NEWEST_KAFKA, writeProperties } from "../apache/newest-kafka.ts";
import { packageRoot } from "../harness/package-root.ts";

export const ENGINES = ["odradek", "apache", "kraft"] as const;
export type Engine = (typeof ENGINES)[number];

export const PORTS = { broker: 9092, member: 2181, controller: 9093 } as const;

export interface Server {
  readonly id: number;
  /** Of all three servers. */
  readonly addresses: readonly string[];
  /** Takes the place of /opt/kafka. */
  readonly root: string;
}

export interface Commands {
  readonly broker: readonly string[];
  readonly member?: readonly string[];
}

/** Writes a server's files with the settings that the engine ships. */
export async function install(engine: Engine, server: Server): Promise<Commands> {
  return { odradek: installOdradek, apache: installApache, kraft: installKraft }[engine](server);
}

function installOdradek(server: Server): Commands {
  const spec = parseClusterFile(JSON.stringify({ hosts: server.addresses }), "cluster.yaml");
  const node = must(spec.nodes[server.id - 1], "the node");
  const [member, broker] = writeFiles(
    server,
    settingsText("deployed", memberSettings(spec, node, spec.nodes)),
    settingsText("deployed", brokerSettings(spec, node, spec.nodes)),
  );
  return {
    member: [join(packageRoot, "bin/zookeeper-server-start.sh"), member],
    broker: [join(packageRoot, "bin/kafka-server-start.sh"), broker],
  };
}

async function installApache(server: Server): Promise<Commands> {
  const { id, addresses } = server;
  const adapt = (text: string): string =>
    text
      .replace("broker.id=1", `broker.id=${id}`)
      .replace(/(?<=PLAINTEXT:\/\/)[\d.]+/, `${addresses[id - 1]}`)
      .replaceAll(/172\.31\.57\.(\d+)/g, (_, octet: string) => `${addresses[Number(octet) - 62]}`);
  const [member, broker] = writeFiles(server, adapt(ZOOKEEPER_PROPERTIES), adapt(SERVER_PROPERTIES));
  return {
    member: await java("2.7.1", "org.apache.zookeeper.server.quorum.QuorumPeerMain", member),
    broker: await java("2.7.1", "kafka.Kafka", broker),
  };
}

async function installKraft({ id, addresses, root }: Server): Promise<Commands> {
  const [own, logs] = [addresses[id - 1], join(root, "logs")];
  const file = writeProperties(join(root, "server.properties"), {
    "process.roles": "broker,controller",
    "node.id": id,
    listeners: `PLAINTEXT://${own}:${PORTS.broker},CONTROLLER://${own}:${PORTS.controller}`,
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.voters": addresses.map((address, index) => `${index + 1}@${address}:${PORTS.controller}`).join(),
    "log.dirs": logs,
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

function writeFiles({ id, root }: Server, member: string, broker: string): [string, string] {
  const write = (name: string, text: string): string => {
    writeFileSync(join(root, name), text.replaceAll("/opt/kafka", root));
    return join(root, name);
  };
  for (const directory of ["zookeeper", "log/zookeeper", "logs"]) mkdirSync(join(root, directory), { recursive: true });
  write("zookeeper/myid", `${id}\n`);
  return [write("zookeeper.properties", member), write("server.properties", broker)];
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
  return ["java", ...jvm(classPath, mainClass, JVM_OPTIONS), ...args];
}
