/**
 * The `java` arguments for a short-lived class, tuned for start-up time. -XX:ArchiveClassesAtExit would
 * halve that time, but with such archives OpenJDK 17 crashed repeatedly with SIGSEGV in one tool.
 */
export function jvm(classPath: string, mainClass: string, options: readonly string[] = []): string[] {
  return ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", ...options, "-cp", classPath, mainClass];
}
