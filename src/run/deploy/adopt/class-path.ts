/**
 * Apache's start scripts export a CLASSPATH with their own jars, which a unit that was made from a running process then
 * has. Kafka's script puts that variable first, so those jars would take the place of the deployed ones.
 */

const ZOOKEEPER_JAR = /(?:^|\/)zookeeper(?:-jute)?(?:-[\d*][\w.-]*)?\.jar$/;
const ALL_JARS_OF_A_DOWNLOAD = /(?:zookeeper|kafka)(?:[_-]\d[\w.-]*)?\/(?:libs?\/)?\*$/;
/** The scripts name their jars from their own directory. */
const SCRIPT_HOME = /^.*\bbin\/\.\.\//;

type Variables = Iterable<readonly [string, string]>;

/** For a cluster file's variables, where the operator may name another ZooKeeper on purpose. */
export function withoutScriptJars(given: Variables): Map<string, string> {
  const variables = new Map(given);
  const jars = entriesIn(variables).filter((entry) => ZOOKEEPER_JAR.test(entry));
  const homes = jars.flatMap((jar) => SCRIPT_HOME.exec(jar)?.[0] ?? []);
  return withoutEntries(variables, (entry) => homes.some((home) => entry.startsWith(home)));
}

/** For the variables of an installation by hand. */
export function withoutFormerJars(variables: Variables): Map<string, string> {
  return withoutEntries(
    withoutScriptJars(variables),
    (entry) => ZOOKEEPER_JAR.test(entry) || ALL_JARS_OF_A_DOWNLOAD.test(entry),
  );
}

function entriesIn(variables: ReadonlyMap<string, string>): string[] {
  return variables.get("CLASSPATH")?.split(":") ?? [];
}

function withoutEntries(variables: Map<string, string>, isUnwanted: (entry: string) => boolean): Map<string, string> {
  if (!entriesIn(variables).some(isUnwanted)) return variables;
  const kept = entriesIn(variables).filter((entry) => entry !== "" && !isUnwanted(entry));
  if (kept.length > 0) variables.set("CLASSPATH", kept.join(":"));
  else variables.delete("CLASSPATH");
  return variables;
}
