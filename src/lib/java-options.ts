export type Environment = Readonly<Record<string, string | undefined>>;

/** The environment variables that reach the JVM under Apache's scripts. Later ones take precedence. */
const VARIABLES = [
  "JAVA_TOOL_OPTIONS",
  "JDK_JAVA_OPTIONS",
  "KAFKA_HEAP_OPTS",
  "KAFKA_JVM_PERFORMANCE_OPTS",
  "KAFKA_GC_LOG_OPTS",
  "KAFKA_JMX_OPTS",
  "KAFKA_LOG4J_OPTS",
  "KAFKA_OPTS",
  "SERVER_JVMFLAGS",
  "JVMFLAGS",
  "_JAVA_OPTIONS",
] as const;

export interface SystemProperty {
  readonly name: string;
  readonly value: string;
  /** The environment variable that sets it. */
  readonly origin: string;
}

/** Every `-Dname=value` that Apache's scripts would pass to the JVM. Later ones take precedence. */
export function systemProperties(environment: Environment): SystemProperty[] {
  return VARIABLES.flatMap((origin) =>
    [...(environment[origin] ?? "").matchAll(/(?<!\S)-D([^\s=]+)=?(\S*)/g)].map(([, name = "", value = ""]) => ({
      name,
      value,
      origin,
    })),
  );
}
