import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { create } from "tar";
import { stringify } from "yaml";
import { mavenClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA_17_HOME } from "../support/apache/jvm.ts";
import { CACHE } from "../support/harness/cache.ts";
import type { BareServer } from "./bare-server.ts";
import { succeed } from "./shell.ts";

/** The releases that are tested, each with the logging libraries of its download. */
const RELEASES = {
  "2.7.1": ["org.slf4j:slf4j-log4j12:1.7.30"],
  "2.8.2": ["org.slf4j:slf4j-log4j12:1.7.30"],
  "3.9.2": ["org.slf4j:slf4j-reload4j:1.7.36"],
  "4.4.0": ["org.apache.logging.log4j:log4j-slf4j-impl:2.25.3", "org.apache.logging.log4j:log4j-core:2.25.3"],
} as const;
export type ApacheRelease = keyof typeof RELEASES;

const LOG4J = [
  "log4j.rootLogger=INFO, journal",
  "log4j.appender.journal=org.apache.log4j.ConsoleAppender",
  "log4j.appender.journal.layout=org.apache.log4j.SimpleLayout",
  "",
].join("\n");

const LOG4J2 = stringify({
  Configuration: {
    Appenders: { Console: { name: "journal", PatternLayout: { pattern: "%p - %m%n" } } },
    Loggers: { Root: { level: "INFO", AppenderRef: [{ ref: "journal" }] } },
  },
});

/** Maven Central has Apache's jars but not its scripts. These read the same variables, and write to the same places. */
function filesOf(version: ApacheRelease): Record<string, string> {
  const hasZooKeeper = !version.startsWith("4.");
  const logging = hasZooKeeper
    ? "-Dlog4j.configuration=file:$base/config/log4j.properties"
    : "-Dlog4j2.configurationFile=$base/config/log4j2.yaml";
  const script = (name: string, mainClass: string): string => `#!/bin/bash
base=$(dirname "$0")/..
logs=\${LOG_DIR:-$base/logs}
mkdir -p "$logs"
exec "\${JAVA_HOME:+$JAVA_HOME/bin/}java" \${KAFKA_HEAP_OPTS:--Xmx1G} $KAFKA_JVM_PERFORMANCE_OPTS $KAFKA_OPTS \\
  "-Xlog:gc:file=$logs/${name}-gc.log" "${logging}" -cp "$base/libs/*" ${mainClass} "$@"
`;
  return {
    "bin/kafka-server-start.sh": script("kafkaServer", "kafka.Kafka"),
    "config/server.properties": "broker.id=0\nlog.dirs=/tmp/kafka-logs\n",
    ...(!version.startsWith("2.") && { "bin/kafka-storage.sh": script("storage", "kafka.tools.StorageTool") }),
    ...(hasZooKeeper
      ? {
          "bin/zookeeper-server-start.sh": script("zookeeper", "org.apache.zookeeper.server.quorum.QuorumPeerMain"),
          "config/zookeeper.properties": "dataDir=/tmp/zookeeper\nclientPort=2181\n",
          "config/log4j.properties": LOG4J,
        }
      : { "config/log4j2.yaml": LOG4J2 }),
  };
}

/** For the cluster file's `environment`: six JVMs have to start quickly on two cores. */
export const SMALL_JVM = {
  KAFKA_HEAP_OPTS: "-Xmx384m",
  KAFKA_JVM_PERFORMANCE_OPTS: "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
};

/**
 * Writes a release of Apache Kafka, laid out as its download, into `directory` and returns the file's path. If
 * APACHE_KAFKA_SOURCE names a checkout of 2.7.1, that release gets its own scripts and sample files.
 */
export async function writeApacheTarball(directory: string, version: ApacheRelease = "2.7.1"): Promise<string> {
  const name = `kafka_2.13-${version}`;
  const classPath = await mavenClassPath(`kafka-${version}-server`, [
    `org.apache.kafka:kafka_2.13:${version}`,
    ...RELEASES[version],
  ]);
  if (classPath === undefined) throw new Error("Apache Kafka's jars need Java and Maven");
  const root = join(directory, name);
  for (const folder of ["bin", "config", "libs"]) mkdirSync(join(root, folder), { recursive: true });
  for (const jar of classPath.split(":").filter((path) => !path.includes("slf4j-simple")))
    cpSync(jar, join(root, "libs", basename(jar)));
  for (const [path, text] of Object.entries(filesOf(version)))
    writeFileSync(join(root, path), text, { mode: path.startsWith("bin/") ? 0o755 : 0o644 });
  const source = process.env["APACHE_KAFKA_SOURCE"];
  if (source !== undefined && version === "2.7.1")
    for (const folder of ["bin", "config"]) cpSync(join(source, folder), join(root, folder), { recursive: true });
  const file = `${root}.tgz`;
  await create({ cwd: directory, file, gzip: { level: 1 }, portable: true }, [name]);
  rmSync(root, { recursive: true });
  return file;
}

export const JLINK = join(JAVA_17_HOME, "bin/jlink");
const MODULES =
  "java.se,jdk.crypto.ec,jdk.management,jdk.management.agent,jdk.security.auth,jdk.security.jgss,jdk.unsupported";

/** Puts Java 17, which runs all of these releases, on the servers' PATH. The first call links it from this machine's JDK. */
export async function installJava(servers: readonly BareServer[]): Promise<void> {
  const archive = resolve(CACHE, "java-17-runtime.tar");
  if (!existsSync(archive)) {
    const partial = `${archive}.${process.pid}`;
    await succeed([JLINK, "--add-modules", MODULES, "--no-header-files", "--output", partial], {
      timeoutMs: 120_000,
    });
    await create({ cwd: partial, file: `${partial}.tar`, portable: true, follow: true }, ["."]);
    renameSync(`${partial}.tar`, archive);
    rmSync(partial, { recursive: true });
  }
  const script = "mkdir -p /opt/java; tar -C /opt/java -x; ln -sf /opt/java/bin/java /usr/local/bin/; java -version";
  const bytes = readFileSync(archive);
  await Promise.all(servers.map((server) => server.succeed(script, bytes)));
}
