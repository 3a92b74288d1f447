export type Environment = Readonly<Record<string, string | undefined>>;

/** Where our scripts put the options of kafka-run-class.sh, and the content of files such as `@jvm.options`. */
const FROM_SCRIPTS = "ODRADEK_JAVA_OPTIONS";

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
  "EXTRA_ARGS",
  "SERVER_JVMFLAGS",
  "JVMFLAGS",
  FROM_SCRIPTS,
  "_JAVA_OPTIONS",
] as const;

/** Java splits these itself, and removes quotes. The shell splits the others at every blank, and keeps quotes. */
const QUOTED: readonly string[] = ["JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", FROM_SCRIPTS, "_JAVA_OPTIONS"];

/** Java's default for every TLS connection that has no trust store of its own. */
export const TRUST_STORE_PROPERTY = "javax.net.ssl.trustStore";
export const TRUST_PASSWORD_PROPERTY = "javax.net.ssl.trustStorePassword";

export interface SystemProperty {
  readonly name: string;
  readonly value: string;
  /** The environment variable that sets it. */
  readonly origin: string;
}

/** Every `-Dname=value` that Apache's scripts would pass to the JVM. Later ones take precedence. */
export function systemProperties(environment: Environment): SystemProperty[] {
  return VARIABLES.flatMap((variable) =>
    wordsOf(environment[variable] ?? "", QUOTED.includes(variable)).flatMap((word) => {
      const [, name, value = ""] = /^-D([^=]+)=?(.*)$/s.exec(word) ?? [];
      return name === undefined
        ? []
        : { name, value, origin: variable === FROM_SCRIPTS ? "Java's arguments" : variable };
    }),
  );
}

/** Every option that Apache's scripts would pass to the JVM. */
export function javaOptions(environment: Environment): string[] {
  return VARIABLES.flatMap((variable) => wordsOf(environment[variable] ?? "", QUOTED.includes(variable)));
}

/** The one that counts, unless it is empty. */
export function systemProperty(environment: Environment, name: string): SystemProperty | undefined {
  const last = systemProperties(environment).findLast((property) => property.name === name);
  return last?.value === "" ? undefined : last;
}

/** Neither Kafka nor ZooKeeper uses Java's default key store, though tutorials often set it. */
export function keyStoreOptionWarning(environment: Environment, setting: string): string | undefined {
  const option = systemProperty(environment, "javax.net.ssl.keyStore");
  return option && `-D${option.name} in ${option.origin} has no effect, as under Apache's scripts: set ${setting}`;
}

/** Translates -Xmx. It is not applied, because the same state takes a different amount of heap in a JVM. */
export function heapOptionAdvice(environment: Environment): string | undefined {
  const options = VARIABLES.map((variable) => environment[variable]).join(" ");
  const [option, count, unit = ""] = [...options.matchAll(/-Xmx(\d{1,15})([kmgKMG]?)\b/g)].at(-1) ?? [];
  if (option === undefined || (environment["ODRADEK_MEMORY"] ?? "") !== "") return undefined;
  const mib = Number(count) * 1024 ** (["", "k", "m", "g"].indexOf(unit.toLowerCase()) - 2);
  return (
    `Instead of ${option}, set ODRADEK_MEMORY=${Math.max(256, Math.ceil(2 * mib))}m: ` +
    "that is the server's whole memory, not only its heap (docs/operate/sizing.md)"
  );
}

function wordsOf(text: string, hasQuotes: boolean): string[] {
  if (!hasQuotes) return text.split(/\s+/);
  return (text.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? []).map((word) => word.replace(/"([^"]*)"|'([^']*)'/g, "$1$2"));
}
