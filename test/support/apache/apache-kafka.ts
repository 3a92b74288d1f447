import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withCacheLock } from "../harness/cache-lock.ts";
import { CACHE } from "../harness/cache.ts";
import { JAVA, jvm } from "./jvm.ts";
import { run, type Finished } from "../harness/processes.ts";
import { reportSkipped } from "../harness/skipped.ts";

/** Maven coordinates: group:artifact:version. */
export type Artifact = `${string}:${string}:${string}`;

/** Sends the tools' error logs, and nothing else, to stderr. */
const LOGGING: Artifact = "org.slf4j:slf4j-simple:1.7.30";

/** The class path of Apache Kafka's server and core tools. Undefined if this machine cannot fetch them. */
export function apacheKafkaClassPath(version: string): Promise<string | undefined> {
  return mavenClassPath(`kafka-${version}`, [`org.apache.kafka:kafka_2.13:${version}`]);
}

/**
 * The class path of these artifacts and their dependencies, fetched from Maven Central at first use and
 * cached under `name`. Without Java or Maven it warns and returns undefined; in CI it throws.
 */
export function mavenClassPath(name: string, artifacts: readonly Artifact[]): Promise<string | undefined> {
  return withCacheLock(name, async () => {
    const directory = join(CACHE, name);
    const list = join(directory, "class-path.txt");
    if (!existsSync(list)) {
      mkdirSync(directory, { recursive: true });
      writeFileSync(join(directory, "pom.xml"), pom(name, [...artifacts, LOGGING]));
      const { code, stdout, stderr } = await run(
        "mvn",
        ["-q", "-B", "dependency:build-classpath", `-Dmdep.outputFile=${list}`],
        { cwd: directory, timeoutMs: 300_000 },
      ).catch((error: unknown) => ({ code: -1, stdout: "", stderr: String(error) }));
      if (code !== 0) {
        reportSkipped(`what needs ${artifacts.join(", ")}, which Maven did not fetch: ${stdout}${stderr}`);
        return undefined;
      }
    }
    return readFileSync(list, "utf8").trim();
  });
}

function pom(name: string, artifacts: readonly Artifact[]): string {
  const dependencies = artifacts.map((artifact) => {
    const [groupId, artifactId, version] = artifact.split(":");
    return (
      `    <dependency><groupId>${groupId}</groupId>` +
      `<artifactId>${artifactId}</artifactId><version>${version}</version></dependency>\n`
    );
  });
  return `<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>odradek.test</groupId><artifactId>${name}</artifactId><version>1</version>
  <dependencies>
${dependencies.join("")}  </dependencies>
</project>
`;
}

/** Runs Apache's DumpLogSegments, the class behind kafka-dump-log.sh. */
export function dumpLog(classPath: string, ...args: readonly string[]): Promise<Finished> {
  return run(JAVA, [...jvm(classPath, "kafka.tools.DumpLogSegments", ["-Xmx256m"]), ...args]);
}
