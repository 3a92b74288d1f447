import { kerberosServiceOf } from "../../host/kerberos/login-module.ts";
import type { JaasFile } from "../../lib/java/jaas-file.ts";
import { parseLoginModule } from "../../lib/java/jaas.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import { placeOf, type Properties } from "../../lib/java/properties.ts";
import { usesSasl } from "../protocol/security-protocol.ts";
import {
  loginModuleOf,
  kerberosOrigin,
  omitsKerberos,
  optionsOf,
  serverSection,
  slipsOf,
  type Jaas,
} from "../security/sasl/login-modules.ts";
import type { BrokerConfig } from "./broker-config.ts";
import { listenerConfig, parseListenerKey } from "./listener-keys.ts";

/**
 * Warnings about the JAAS text of a broker's SASL listeners, inline and in the file. Throws ERR_JAAS, with the line of
 * server.properties, for inline text that a listener uses and that does not parse. It also throws if the text for
 * GSSAPI names no keytab.
 */
export function checkJaasTexts(config: BrokerConfig, properties: Properties, file: JaasFile | undefined): string[] {
  // The ZooKeeper client reports its own section.
  const sections = [...(file?.sections ?? [])].filter(([name]) => name !== "Client");
  const warnings = sections.flatMap(([name, modules]) => [
    ...slipsOf(modules),
    ...(/(^|\.)kafka.?server$/i.test(name) && !/^([^A-Z]*\.)?KafkaServer$/.test(name)
      ? [
          `${file?.path}: the section ${name} is ignored: write KafkaServer, after a listener's name in lower case if any`,
        ]
      : []),
  ]);
  for (const { listenerName, securityProtocol } of config.listeners) {
    if (!usesSasl(securityProtocol)) continue;
    const own = listenerConfig(config, listenerName);
    for (const mechanism of new Set(own.saslEnabledMechanisms)) {
      const inline = inlineJaas(properties, listenerName, mechanism);
      pushAll(warnings, slipsOf(inline?.modules ?? []));
      const jaas = inline ?? serverSection(file, listenerName);
      const logsIn =
        listenerName === config.interBrokerListenerName && mechanism === own.saslMechanismInterBrokerProtocol;
      if (mechanism === "GSSAPI" && jaas !== undefined) {
        if (logsIn || !omitsKerberos(jaas, own.saslEnabledMechanisms))
          kerberosServiceOf(optionsOf(jaas, mechanism), kerberosOrigin(jaas));
        else
          warnings.push(`${jaas.origin} has no Krb5LoginModule, so the listener ${listenerName} does not offer GSSAPI`);
      }
      const problem = mechanism === "PLAIN" && jaas !== undefined ? plainProblem(jaas, logsIn) : undefined;
      if (problem !== undefined) warnings.push(`${jaas?.origin}: ${problem}`);
    }
  }
  return [...new Set(warnings)];
}

function inlineJaas(properties: Properties, listenerName: string, mechanism: string): Jaas | undefined {
  const property = [...properties.values()].findLast(({ key }) => {
    const parsed = parseListenerKey(key);
    return (
      parsed?.key === "sasl.jaas.config" &&
      parsed.listenerName === listenerName &&
      parsed.mechanism === mechanism.toLowerCase()
    );
  });
  if (property === undefined) return undefined;
  const origin = `${placeOf(property)}: ${property.key}`;
  return { origin, modules: [parseLoginModule(property.value, origin)] };
}

/** No user is named: a slip can turn a part of a password into a name. */
function plainProblem(jaas: Jaas, logsIn: boolean): string | undefined {
  const passwordOf = (key: string): string | undefined =>
    jaas.modules.find(({ options }) => options.has(key))?.options.get(key);
  const names = jaas.modules.flatMap(({ options }) => [...options.keys()]);
  if (names.some((name) => /^user[-.]|^(?!user_)[Uu][Ss][Ee][Rr]_/.test(name)))
    return "an option that looks like a user is ignored: write user_NAME, in lower case and with an underscore";
  const login = logsIn ? loginModuleOf(jaas, "PLAIN")?.options : undefined;
  const listed = login && passwordOf(`user_${login.get("username")}`);
  if (login === undefined)
    return names.some((name) => name.startsWith("user_")) ? undefined : "PLAIN has no user: add user_NAME options";
  if (listed === undefined)
    return "the broker can't log in to itself: add a user_NAME option for the name in its username option";
  return listed === login.get("password")
    ? undefined
    : "the broker can't log in to itself: its password option differs from the user_NAME option for its name";
}
