import { isAuthorizerKey } from "../../kafka/config/authorizer-config.ts";
import { brokerKeys } from "../../kafka/config/broker-keys.ts";
import { authorizerKeys } from "../../kafka/config/keys/authorizer.ts";
import { ownKeys } from "../../kafka/config/keys/own.ts";
import { parseListenerKey } from "../../kafka/config/listener-keys.ts";
import { isProviderKey } from "../../lib/config/providers.ts";
import { nearest } from "../../lib/config/read.ts";
import { toError } from "../../lib/error.ts";
import { keyFinder, Settings } from "./settings.ts";
import type { Variables } from "./variables.ts";

/** Where the other images look for a mounted file. */
const FILES = [
  "/mnt/shared/config",
  "/bitnami/kafka/config",
  "/opt/bitnami/kafka/config",
  "/opt/kafka/config",
  "/etc/kafka",
];

const KRAFT_KEYS = [
  "process.roles",
  "node.id",
  "controller.listener.names",
  "controller.quorum.voters",
  "controller.quorum.bootstrap.servers",
  "metadata.log.dir",
  "sasl.mechanism.controller.protocol",
];
const KEYS = [...Object.keys({ ...brokerKeys, ...ownKeys, ...authorizerKeys }), ...KRAFT_KEYS];
const findKey = keyFinder(KEYS);

/** The keys that a mounted file and the variables named after keys set: KAFKA_X, and KAFKA_CFG_X, which wins. */
export function readBrokerVariables(variables: Variables): Settings {
  const files = [...FILES.map((directory) => `${directory}/server.properties`), "/etc/kafka/kafka.properties"];
  const settings = Settings.fromFile(variables, "ODRADEK_SERVER_PROPERTIES", files);
  runCommands(variables, settings);
  for (const prefix of [/^KAFKA_(?!CFG_)/, /^KAFKA_CFG_/]) {
    for (const { name } of variables.unused(prefix)) {
      const key = keyOf(name.replace(prefix, ""));
      if (key !== undefined) settings.setFrom(key, variables.take(name));
    }
  }
  readOverrides(variables, settings);
  return settings;
}

/** Bitnami's image passes these words to kafka-server-start.sh. */
function readOverrides(variables: Variables, settings: Settings): void {
  const flags = variables.take("KAFKA_EXTRA_FLAGS");
  if (flags === undefined) return;
  const rest = flags.value.replace(/--override[\s=]+([^\s=]+)=(\S*)/g, (_, key: string, value: string) => {
    settings.set(key, value, flags.name);
    return "";
  });
  if (rest.trim() !== "") variables.refuse(flags.name, "expected --override key=value, separated by blanks");
}

/** The variable that a misspelled one most likely means. */
export function brokerVariableNear(name: string): string | undefined {
  const [, prefix, rest = ""] = /^(KAFKA_(?:CFG_)?)(.*)/.exec(name) ?? [];
  const key = prefix && nearest(rest, KEYS);
  return key && prefix + key.toUpperCase().replaceAll(".", "_");
}

function keyOf(name: string): string | undefined {
  const dotted = name.toLowerCase().replace(/_{1,3}/g, (run) => [".", "_", "-"][run.length - 1] ?? "");
  if (isProviderKey(dotted) || isAuthorizerKey(dotted)) return dotted;
  return dotted.startsWith("listener.name.") ? listenerKeyOf(dotted) : findKey(name);
}

/** People write the underscore of SASL_SSL and the hyphens of SCRAM-SHA-256 in every way. */
function listenerKeyOf(dotted: string): string | undefined {
  const rest = dotted.slice("listener.name.".length).replace(/scram[._-]sha[._-](\d+)/, "scram-sha-$1");
  const [, listener, key] = /^(.+?)\.((?:plain|scram-sha-\d+|oauthbearer|gssapi)\..+)$/.exec(rest) ?? [];
  if (listener !== undefined) {
    const whole = `listener.name.${listener.replaceAll(".", "_")}.${key}`;
    return parseListenerKey(whole) && whole;
  }
  const words = rest.split(".");
  const splits = words.map((_, at) => `listener.name.${words.slice(0, at).join("_")}.${words.slice(at).join(".")}`);
  return splits.slice(1).find((each) => {
    const parsed = parseListenerKey(each);
    return parsed !== undefined && parsed.mechanism === undefined;
  });
}

/** wurstmeister/kafka's way to compute a value inside the container. */
function runCommands(variables: Variables, settings: Settings): void {
  const keys = { BROKER_ID_COMMAND: "broker.id", RACK_COMMAND: "broker.rack" };
  for (const { name, value } of variables.takeAll(/^(HOSTNAME|PORT|BROKER_ID|RACK)_COMMAND$/)) {
    try {
      const output = variables.machine.run(value).trim();
      if (output === "") variables.refuse(name, "the command printed nothing");
      else if (Object.hasOwn(keys, name)) settings.set(keys[name as keyof typeof keys], output, name);
      else variables.substitute(`_{${name}}`, output);
    } catch (error) {
      variables.refuse(name, `the command failed: ${toError(error).message.trim()}`);
    }
  }
}
