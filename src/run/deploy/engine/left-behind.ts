import { brokerKeys } from "../../../kafka/config/broker-keys.ts";
import { isBrokerKey, parseListenerKey } from "../../../kafka/config/listener-keys.ts";
import { NO_JAVA } from "../../../kafka/security/sasl/login-keys.ts";
import { refusalOf } from "../../../lib/config/key.ts";
import { decodeProperties, placeOf, type Properties, type Property } from "../../../lib/java/properties.ts";
import { acceptsUnsignedTokens } from "../cluster-file/check-security.ts";
import { membersOf, type ClusterSpec, type HostSpec } from "../cluster-file/spec.ts";
import { settingsPath } from "../layout.ts";
import { brokerSettings } from "../node-files/settings.ts";
import type { ServerFacts } from "../survey/facts.ts";
import { error, warning, type EngineProblem } from "./problem.ts";
import { namesPlugIn } from "./problems.ts";

const TOKEN_CHECKS = ["sasl.server.callback.handler.class", "sasl.oauthbearer.jwks.endpoint.url"];

/** What a server uses under Apache's engine and can't take to Odradek. The cluster file need not mention it. */
export function leftBehind(spec: ClusterSpec, node: HostSpec, facts: ServerFacts): EngineProblem[] {
  const path = settingsPath(spec, "kafka");
  const bytes = facts.setup.errors.length > 0 ? undefined : facts.files.get(path);
  const wanted = brokerSettings(spec, node, membersOf(spec));
  const settings = [...(bytes === undefined ? [] : decodeProperties(bytes, path).values())].flatMap((property) => {
    const found = judgeSetting(property, wanted);
    return found === undefined ? [] : { ...found, message: `${placeOf(property)}: ${property.key}: ${found.message}` };
  });
  return [...settings, ...judgeSnapshot(spec, facts)];
}

function judgeSetting({ key: written, value }: Property, wanted: Properties): EngineProblem | undefined {
  if (value.trim() === "") return undefined;
  const { key = written, listenerName, mechanism = "oauthbearer" } = parseListenerKey(written) ?? {};
  const checksTokens = TOKEN_CHECKS.includes(key) && mechanism === "oauthbearer" && !value.includes("Unsecured");
  if (checksTokens && acceptsUnsignedTokens(wanted, listenerName))
    return error(
      "without this, OAUTHBEARER could only accept unsigned tokens, with which anyone can be any user: " +
        "set sasl.oauthbearer.jwks.endpoint.url under settings, or remove that mechanism",
    );
  const isPlugIn = namesPlugIn(written, value);
  if (key === "authorizer.class.name" && !wanted.has(key))
    return warning("the cluster file names no authorizer, so the ACLs would no longer apply: add it under settings");
  if (key === "ssl.client.auth" && value.trim() === "required" && !wanted.has(written))
    return warning("the cluster file lacks this, so clients might need no certificate: add it under settings");
  const isRefused = isBrokerKey(key) && refusalOf(brokerKeys[key], value) !== undefined;
  const refusal = isRefused ? brokerKeys[key].reason : isPlugIn ? NO_JAVA : undefined;
  if (refusal === undefined) return undefined;
  return key === "remote.log.storage.system.enable"
    ? error(
        `${refusal}: copy the tiered topics to ordinary ones and delete them, then restart Apache's brokers without this setting`,
      )
    : warning(`this can't come along: ${refusal}. First move the clients that depend on it`);
}

function judgeSnapshot({ paths }: ClusterSpec, { newestSnapshot = "", units }: ServerFacts): EngineProblem[] {
  if (!units.zookeeper.isLoaded || !/\.(?:gz|snappy)$/.test(newestSnapshot)) return [];
  return [
    error(
      `${paths.zookeeperData}/version-2/${newestSnapshot} is compressed, and Odradek can't read it: restart the members ` +
        "without snapshot.compression.method. Then, one member at a time, stop it, move its version-2 directories away, " +
        "and start it, so that it copies a plain snapshot from the leader",
    ),
  ];
}
