import { JAAS_FILE_PROPERTY } from "../../lib/java/jaas-file.ts";
import { isAuthProviderKey, SASL_PROVIDER } from "../../zookeeper/config/security-keys.ts";
import type { Given } from "./given.ts";
import { isSecured } from "./listeners.ts";
import { digestSection, takeLogin, takeUsers } from "./logins.ts";
import type { Settings } from "./settings.ts";
import type { Variables } from "./variables.ts";

/** Applies Bitnami's security variables. Returns the text to write to `jaasPath`, if any. */
export function secureMember(variables: Variables, member: Settings, jaasPath: string): string | undefined {
  const isEnabled = (name: string, dependents: RegExp): boolean => {
    if (variables.flag(name) === true) return true;
    const unused = variables.takeAll(dependents).map((each) => each.name);
    variables.setAside(unused, `${name} is not set to yes`);
    return false;
  };
  if (isEnabled("ZOO_TLS_CLIENT_ENABLE", /^ZOO_TLS_(CLIENT_|PORT_NUMBER$)/)) {
    member.set("secureClientPort", variables.port("ZOO_TLS_PORT_NUMBER") ?? 3181, "ZOO_TLS_CLIENT_ENABLE");
    member.setFrom("ssl.clientAuth", variables.take("ZOO_TLS_CLIENT_AUTH"));
    readStores(variables, member, "ZOO_TLS_CLIENT", "ssl");
  }
  if (isEnabled("ZOO_TLS_QUORUM_ENABLE", /^ZOO_TLS_QUORUM_/)) {
    member.set("sslQuorum", "true", "ZOO_TLS_QUORUM_ENABLE");
    member.setFrom("ssl.quorum.clientAuth", variables.take("ZOO_TLS_QUORUM_CLIENT_AUTH"));
    readStores(variables, member, "ZOO_TLS_QUORUM", "ssl.quorum");
  }

  let text = "";
  const allowsAnonymous = variables.flag("ALLOW_ANONYMOUS_LOGIN");
  if (isEnabled("ZOO_ENABLE_AUTH", /^ZOO_(SERVER_(USERS|PASSWORDS)|CLIENT_(USER|PASSWORD))$/)) {
    const users = takeUsers(variables, "ZOO_SERVER_USERS", "ZOO_SERVER_PASSWORDS");
    if (users.length === 0) variables.refuse("ZOO_ENABLE_AUTH", "requires ZOO_SERVER_USERS and ZOO_SERVER_PASSWORDS");
    text += digestSection("Server", undefined, users);
    const own = takeLogin(variables, "ZOO_CLIENT_USER", "ZOO_CLIENT_PASSWORD");
    if (own !== undefined) text += digestSection("Client", own, []);
    member.set("authProvider.sasl", SASL_PROVIDER, "ZOO_ENABLE_AUTH");
    if (allowsAnonymous !== true) member.setDefault("sessionRequireClientSASLAuth", "true", "ZOO_ENABLE_AUTH");
  } else if (allowsAnonymous === false)
    variables.refuse("ALLOW_ANONYMOUS_LOGIN", "forbids anonymous clients, but ZOO_ENABLE_AUTH is not set to yes");
  const origin = "ZOO_ENABLE_QUORUM_AUTH";
  if (isEnabled(origin, /^ZOO_QUORUM_(LEARNER_(USER|PASSWORD)|SERVER_(USERS|PASSWORDS))$/)) {
    const own = takeLogin(variables, "ZOO_QUORUM_LEARNER_USER", "ZOO_QUORUM_LEARNER_PASSWORD");
    const users = takeUsers(variables, "ZOO_QUORUM_SERVER_USERS", "ZOO_QUORUM_SERVER_PASSWORDS");
    if (own === undefined || users.length === 0)
      variables.refuse(origin, "requires ZOO_QUORUM_LEARNER_USER and ZOO_QUORUM_SERVER_USERS, with their passwords");
    text += digestSection("QuorumLearner", own, []) + digestSection("QuorumServer", undefined, users);
    for (const key of ["enableSasl", "learnerRequireSasl", "serverRequireSasl"])
      member.set(`quorum.auth.${key}`, "true", origin);
  }
  if (text === "") return undefined;
  if (member.has(JAAS_FILE_PROPERTY))
    variables.refuse(
      member.originOf(JAAS_FILE_PROPERTY),
      "names a JAAS file, but ZOO_* variables list users too: keep one",
    );
  member.set(JAAS_FILE_PROPERTY, jaasPath);
  return text;
}

export function acceptsLogins(member: Settings): boolean {
  return member.has("sessionRequireClientSASLAuth") || [...member.properties.keys()].some(isAuthProviderKey);
}

/** Whether anyone who reaches the members could read and change the users and ACLs of a secured broker. */
export function bypassesBrokerSecurity({ broker, member }: Given): boolean {
  const isTrue = (settings: Settings, key: string): boolean => settings.get(key)?.toLowerCase() === "true";
  const needsLogin = isTrue(member, "sessionRequireClientSASLAuth") || isTrue(member, "enforce.auth.enabled");
  const needsCertificate = !hasPlaintextPort(member) && !/^(none|want)$/i.test(member.get("ssl.clientAuth") ?? "");
  return isSecured(broker) && !needsLogin && !needsCertificate && !isTrue(broker, "zookeeper.set.acl");
}

/** Bitnami's image adds its TLS port to the plaintext one. */
export function hasPlaintextPort(member: Settings): boolean {
  return (
    member.has("clientPort") ||
    !member.has("secureClientPort") ||
    member.originOf("secureClientPort").startsWith("ZOO_TLS")
  );
}

function readStores(variables: Variables, member: Settings, prefix: string, keyPrefix: string): void {
  for (const store of ["keyStore", "trustStore"]) {
    member.setFrom(`${keyPrefix}.${store}.location`, variables.take(`${prefix}_${store.toUpperCase()}_FILE`));
    member.setFrom(`${keyPrefix}.${store}.password`, variables.take(`${prefix}_${store.toUpperCase()}_PASSWORD`));
  }
}
