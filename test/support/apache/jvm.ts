import { join } from "node:path";
import process from "node:process";
import { packageRoot } from "../harness/package-root.ts";

/** Use it in place of `java`. The script picks Java 17 for the old peers, by their class path. */
export const JAVA = join(packageRoot, "test/support/apache/java");

const DEBIAN_ARCHITECTURE = process.arch === "x64" ? "amd64" : process.arch;
export const JAVA_17_HOME = process.env["ODRADEK_TEST_JAVA17"] ?? `/usr/lib/jvm/java-17-openjdk-${DEBIAN_ARCHITECTURE}`;

/**
 * The `java` arguments for a short-lived class, tuned for start-up time. -XX:ArchiveClassesAtExit would
 * halve that time, but with such archives OpenJDK 17 crashed repeatedly with SIGSEGV in one tool.
 */
export function jvm(classPath: string, mainClass: string, options: readonly string[] = []): string[] {
  return ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", ...options, "-cp", classPath, mainClass];
}
