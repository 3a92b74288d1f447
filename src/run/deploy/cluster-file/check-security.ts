import { splitSuperUsers } from "../../../kafka/config/keys/authorizer.ts";
import { PREFIXED_VALIDATOR } from "../../../kafka/security/sasl/login-keys.ts";
import { parseListenerKey } from "../../../kafka/config/listener-keys.ts";
import { usesSasl } from "../../../kafka/protocol/security-protocol.ts";
import type { Properties, Property } from "../../../lib/java/properties.ts";
import {
  INTERNAL_LISTENER,
  SECURE_LISTENER,
  secureBrokerSettings,
  secureMemberSettings,
  securityIn,
} from "../../node/security/settings.ts";
import { ADDITIVE_SETTINGS, listenersOf } from "../node-files/settings.ts";
import { listenerNames } from "./brokers.ts";
import type { ClusterSpec, ListenerLogin } from "./spec.ts";

const FIXED = new Set([
  ...[...secureBrokerSettings(securityIn("")), ...secureMemberSettings(securityIn(""))].map(([key]) => key),
  // These would open a way around the generated ones, or shut the deployer out.
  "inter.broker.listener.name",
  "listener.security.protocol.map",
  "ssl.client.auth",
  "ssl.keystore.location",
  "ssl.truststore.certificates",
  "secureClientPort",
  "portUnification",
  "client.portUnification",
  "ssl.clientAuth",
  "ssl.quorum.clientAuth",
  "skipACL",
]);

/** Why a setting can't stand beside `security: true`. */
export function conflictWithSecurity({ key }: Pick<Property, "key">): string | undefined {
  if (key === "clientPortAddress") return "with security: true, set secureClientPortAddress instead";
  if (ADDITIVE_SETTINGS.has(key)) return undefined;
  return FIXED.has(key) || FIXED.has(parseListenerKey(key)?.key ?? key)
    ? "this follows from security: true: remove the line"
    : undefined;
}

const NAMING_KEY = /^(?:ssl\.principal\.mapping\.rules|principal\.builder\.class)$/;

/** Why a setting can't stand beside the file's `certificate` and `listeners`. */
export function conflictWithListeners(spec: ClusterSpec, { key: written, value }: Property): string | undefined {
  const { key = written, listenerName } = parseListenerKey(written) ?? {};
  const further = listenerNames(spec).map((name) => name.toUpperCase());
  const isGenerated = listenerName !== undefined && [INTERNAL_LISTENER, ...further].includes(listenerName);
  if (isGenerated && key.startsWith("sasl.")) return "this follows from the listener's login: remove the line";
  const hasLogin = (kind: ListenerLogin["kind"]): boolean =>
    spec.nodes.some(({ listeners }) => listeners?.some(({ login }) => login.kind === kind));
  const isForeign = (user: string): boolean =>
    (hasLogin("certificate") && /=|^User:$/.test(user)) ||
    (hasLogin("oauth") && user.startsWith(`User:${PREFIXED_VALIDATOR.prefix}`));
  const foreign = key === "super.users" ? splitSuperUsers(value).find(isForeign) : undefined;
  if (foreign !== undefined)
    return `whoever gets a certificate or a token for ${foreign} could act as a broker: remove that user, and give it ACLs`;
  return hasLogin("certificate") && NAMING_KEY.test(key)
    ? "a client's certificate could then pass for the administrator: remove the line, and name whole subjects in ACLs"
    : undefined;
}

/** Why the deployer could not check a broker with these settings, or they would undo its security. */
export function listenerProblem(spec: ClusterSpec, all: Properties): string | undefined {
  const { ports, security } = spec;
  const listeners = listenersOf(all);
  const checked = listeners.find(({ port }) => port === ports.kafka);
  if (listeners.length === 0) return undefined;
  if (checked === undefined) return `none is on ports.kafka (${ports.kafka}), where the broker is checked`;
  const generated = [SECURE_LISTENER, ...listenerNames(spec).map((name) => name.toUpperCase())];
  if (security)
    return listeners.every(({ listenerName }) => generated.includes(listenerName))
      ? undefined
      : `with security: true, the only listener is ${SECURE_LISTENER}: ` +
          "rename it, and add others with the key listeners, outside settings. " +
          "A running cluster keeps its plaintext one until you close it";
  return checked.securityProtocol === "PLAINTEXT" || usesBrokerLogin(spec, all)
    ? undefined
    : `the broker is checked on ports.kafka (${ports.kafka}), and the deployer has no credentials for your ` +
        `${checked.securityProtocol} listener there: use security: true instead, or add a PLAINTEXT listener on ` +
        "another port, name that in ports.kafka, and close it to other machines than the cluster's with a firewall";
}

/** Without keys to check them against, a broker accepts any token, and so anyone as the administrator. */
export function acceptsUnsignedTokens(all: Properties, listener?: string): boolean {
  const values = (name: string): string[] =>
    [...all.values()].flatMap(({ key: written, value }) => {
      const { key = written, listenerName = listener } = parseListenerKey(written) ?? {};
      return key === name && (listener === undefined || listenerName === listener) ? value : [];
    });
  const checkers = [...values("sasl.oauthbearer.jwks.endpoint.url"), ...values("sasl.server.callback.handler.class")];
  return (
    values("sasl.enabled.mechanisms").some((list) => list.includes("OAUTHBEARER")) &&
    checkers.every((value) => value.trim() === "" || value.includes("Unsecured"))
  );
}

/** An authorizer hides topics from the deployer, which would then restart a broker whose followers are behind. */
export function hidesTopics({ security }: ClusterSpec, all: Properties): boolean {
  const value = (key: string): string => all.get(key)?.value.trim() ?? "";
  return !security && value("authorizer.class.name") !== "" && !value("super.users").includes("User:ANONYMOUS");
}

/** Whether the deployer can log in on ports.kafka as the brokers do with each other. */
function usesBrokerLogin({ ports, kraft }: ClusterSpec, all: Properties): boolean {
  const withSasl = listenersOf(all).filter(({ securityProtocol }) => usesSasl(securityProtocol));
  const interBroker = all.get("inter.broker.listener.name") ?? all.get("security.inter.broker.protocol");
  const hasLogin = withSasl.some(({ listenerName }) => listenerName === interBroker?.value.trim().toUpperCase());
  if (kraft !== undefined || !hasLogin) return false;
  return withSasl.some(({ port }) => port === ports.kafka);
}

/** The deployer's user, if an authorizer may hide topics from it. */
export function userWithoutSight(spec: ClusterSpec, all: Properties): string | undefined {
  if (!hidesTopics(spec, all)) return undefined;
  if (!usesBrokerLogin(spec, all)) return "User:ANONYMOUS";
  return all.has("super.users") ? undefined : "the brokers' own user";
}
