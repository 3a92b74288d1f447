import { UsageError } from "../../lib/error.ts";
import { mergeProperties, type Properties } from "../../lib/java/properties.ts";

const POSITIONAL_KEYS = ["clientPort", "dataDir", "tickTime", "maxClientCnxns"];
const EMPTY_FILE = "/dev/null";

/**
 * The file and options for `loadMemberConfig`. The arguments are a config file or, for a standalone member without one,
 * `port dataDir [tickTime [maxClientCnxns]]`. Throws ERR_USAGE. Source: server/ServerConfig.java.
 */
export function memberArguments(
  args: readonly string[],
  options: Properties,
): { readonly path: string; readonly options: Properties } {
  const [first] = args;
  if (first === undefined || first === "--help")
    throw new UsageError(
      "USAGE: zookeeper-server-start.sh [-daemon] zookeeper.properties, or port dataDir [tickTime [maxClientCnxns]]",
    );
  if (args.length === 1 || !/^\+?\d+$/.test(first)) return { path: first, options };
  const given = POSITIONAL_KEYS.slice(0, args.length).map(
    (key, index) => [key, { key, value: args[index] ?? "", origin: `argument ${index + 1}`, line: undefined }] as const,
  );
  return { path: EMPTY_FILE, options: mergeProperties(options, new Map(given)) };
}
