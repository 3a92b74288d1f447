import { USER_FILE_BYTES_MAX, type Disk } from "../../host/disk.ts";
import { resolveVariables, type ProviderSources } from "../../lib/config/providers.ts";
import { OperationalError, toError, UsageError } from "../../lib/error.ts";
import { loadJaasFile, type JaasFile } from "../../lib/java/jaas-file.ts";
import { decodeProperties, mergeProperties, type Properties, type Property } from "../../lib/java/properties.ts";
import { hideSecrets } from "../../lib/text/secrets.ts";
import { usesSasl } from "../protocol/security-protocol.ts";
import { readBrokerConfig, type BrokerReading } from "./broker-config.ts";
import { checkJaasTexts } from "./jaas-checks.ts";
import { withReplicationDefaults } from "./replication-defaults.ts";
import { keepStoredSettings } from "./stored-settings.ts";

export interface LoadedBroker extends Omit<BrokerReading, "notes"> {
  /** The file merged with the overrides and with its variables resolved, for `BrokerLayers`. */
  readonly static: Properties;
  /** Read only if a listener uses SASL. */
  readonly jaasFile?: JaasFile | undefined;
  /** Its JVM options can secure the connection to ZooKeeper. */
  readonly environment?: ProviderSources["environment"];
}

/**
 * Loads kafka-server-start's server.properties and the arguments after it. `environment` is for config providers and
 * the JAAS file. Throws ERR_USAGE, ERR_CONFIG_FILE if the file can't be read, ERR_PROPERTIES, ERR_JAAS, or a
 * ConfigError that lists every problem.
 */
export async function loadBrokerConfig(
  disk: Pick<Disk, "readFile">,
  path: string,
  args: readonly string[],
  environment: ProviderSources["environment"] = {},
  select = (all: Properties): Properties => all,
): Promise<LoadedBroker> {
  const overrides = parseOverrides(args);
  const bytes = await disk.readFile(path, USER_FILE_BYTES_MAX).catch((thrown: unknown) => {
    throw new OperationalError("ERR_CONFIG_FILE", `${path} can't be read: ${toError(thrown).message}`, {
      cause: thrown,
    });
  });
  const given = mergeProperties(select(decodeProperties(bytes, path)), overrides);
  const resolved = await resolveVariables(given, path, {
    readFile: (file) => disk.readFile(file, USER_FILE_BYTES_MAX),
    environment,
  });
  const kept = await keepStoredSettings(disk, resolved, given);
  const properties = withReplicationDefaults(kept.properties);
  const { config, warnings } = readBrokerConfig(properties, path);
  const hasSasl = config.listeners.some(({ securityProtocol }) => usesSasl(securityProtocol));
  const jaasFile = hasSasl
    ? await loadJaasFile(environment, (file) => disk.readFile(file, USER_FILE_BYTES_MAX))
    : undefined;
  const slips = hasSasl ? checkJaasTexts(config, properties, jaasFile) : [];
  return { static: properties, environment, config, jaasFile, warnings: [...kept.warnings, ...warnings, ...slips] };
}

const FOR_CONNECTING = new RegExp(
  String.raw`^(?:(?:advertised\.)?(?:listeners|host\.name|port)|(?:inter\.broker|control\.plane)\.listener\.name|` +
    String.raw`log\.dirs?)$|^(?:listener|security|sasl|(?:odradek\.)?ssl)\.|^config\.providers`,
);
const FOR_ZOOKEEPER = /^zookeeper\.(?:connect$|clientCnxnSocket$|ssl\.)/;

/**
 * Loads only the settings that say how to connect to the broker. The file may then be one that Odradek's broker would
 * refuse, such as that of Apache's in KRaft mode.
 */
export function loadConnectionConfig(
  disk: Pick<Disk, "readFile">,
  path: string,
  environment: ProviderSources["environment"],
  { withZooKeeper } = { withZooKeeper: false },
): Promise<LoadedBroker> {
  const isWanted = (key: string): boolean => FOR_CONNECTING.test(key) || (withZooKeeper && FOR_ZOOKEEPER.test(key));
  // A broker's config is not valid without this key.
  const standIn = parseOverrides(["--override", "zookeeper.connect=localhost"]);
  const select = (all: Properties): Properties => new Map([...standIn, ...[...all].filter(([key]) => isWanted(key))]);
  return loadBrokerConfig(disk, path, [], environment, select);
}

/**
 * Parses any number of `--override key=value` or `--override=key=value`, with one dash or two; a key without "=" gets
 * an empty value. Throws ERR_USAGE for anything else. Source: core/src/main/scala/kafka/Kafka.scala.
 */
export function parseOverrides(args: readonly string[]): Properties {
  const overrides = new Map<string, Property>();
  for (let index = 0; index < args.length; index++) {
    const arg = args[index] ?? "";
    if (arg === "--" && index === args.length - 1) break;
    const option = /^--?override(?:=(.*))?$/s.exec(arg);
    const text = option === null ? undefined : (option[1] ?? args[++index]);
    if (text === undefined)
      throw new UsageError(`${hideSecrets(arg, args.slice(0, index))}: expected --override key=value`);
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
