/**
 * Apache's start scripts export a CLASSPATH with their own jars, which a unit that was made from a running process then
 * has. Kafka's script puts that variable first, so those jars would take the place of the deployed ones.
 */

/** The scripts name their jars from their own directory. */
const ADDED_BY_SCRIPT = /(?:^|\/)bin\/\.\.\//;
const ZOOKEEPER_JARS = /(?:^|\/)zookeeper(?:-jute)?(?:-\d[\w.-]*)?\.jar$|zookeeper[^/]*\/(?:libs?\/)?\*$/;

type Variables = Iterable<readonly [string, string]>;

/** For a cluster file's variables, where the operator may name another ZooKeeper on purpose. */
export function withoutScriptJars(variables: Variables): Map<string, string> {
  return withoutEntries(variables, ADDED_BY_SCRIPT);
}

/** For the variables of an installation by hand. */
export function withoutFormerJars(variables: Variables): Map<string, string> {
  return withoutEntries(withoutScriptJars(variables), ZOOKEEPER_JARS);
}

function withoutEntries(variables: Variables, unwanted: RegExp): Map<string, string> {
  const result = new Map(variables);
  const entries = result.get("CLASSPATH")?.split(":") ?? [];
  if (!entries.some((entry) => unwanted.test(entry))) return result;
  const kept = entries.filter((entry) => entry !== "" && !unwanted.test(entry));
  if (kept.length > 0) result.set("CLASSPATH", kept.join(":"));
  else result.delete("CLASSPATH");
  return result;
}
