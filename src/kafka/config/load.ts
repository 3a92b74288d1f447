import type { Disk } from "../../host/disk.ts";
import { OperationalError, toError } from "../../lib/error.ts";
import { mergeProperties, parseProperties, type Properties, type Property } from "../../lib/properties.ts";
import { hideSecrets } from "../../lib/secrets.ts";
import { readBrokerConfig, type BrokerReading } from "./broker-config.ts";
import { withReplicationDefaults } from "./replication-defaults.ts";

export interface LoadedBroker extends BrokerReading {
  /** The file merged with the overrides, for `BrokerLayers`. */
  readonly static: Properties;
}

/**
 * Loads kafka-server-start's server.properties and the arguments after it. Throws ERR_USAGE, ERR_CONFIG_FILE if the
 * file can't be read, ERR_PROPERTIES, or a ConfigError that lists every problem.
 */
export async function loadBrokerConfig(
  disk: Pick<Disk, "readFile">,
  path: string,
  args: readonly string[],
): Promise<LoadedBroker> {
  const overrides = parseOverrides(args);
  const bytes = await disk.readFile(path).catch((thrown: unknown) => {
    throw new OperationalError("ERR_CONFIG_FILE", `${path} can't be read: ${toError(thrown).message}`, {
      cause: thrown,
    });
  });
  const properties = withReplicationDefaults(
    mergeProperties(parseProperties(bytes.toString("latin1"), path), overrides),
  );
  return { static: properties, ...readBrokerConfig(properties, path) };
}

/**
 * Parses any number of `--override key=value` or `--override=key=value`; a key without "=" gets an empty value. Throws
 * ERR_USAGE for anything else. Source: core/src/main/scala/kafka/Kafka.scala.
 */
export function parseOverrides(args: readonly string[]): Properties {
  const overrides = new Map<string, Property>();
  for (let index = 0; index < args.length; index++) {
    const arg = args[index] ?? "";
    const text =
      arg === "--override"
        ? args[++index]
        : arg.startsWith("--override=")
          ? arg.slice("--override=".length)
          : undefined;
    if (text === undefined)
      throw new OperationalError(
        "ERR_USAGE",
        `${hideSecrets(arg, args.slice(0, index))}: expected --override key=value`,
      );
    const equals = text.indexOf("=");
    const key = equals === -1 ? text : text.slice(0, equals);
    overrides.set(key, {
      key,
      value: equals === -1 ? "" : text.slice(equals + 1),
      origin: "--override",
      line: undefined,
    });
  }
  return overrides;
}
