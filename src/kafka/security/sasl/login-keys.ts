import {
  boolean,
  className,
  double,
  int,
  long,
  password,
  short,
  string,
  type ConfigValues,
} from "../../../lib/config/key.ts";
import { isProviderUrl } from "./identity-provider.ts";

const OAUTH = "org.apache.kafka.common.security.oauthbearer";

/** Kafka's own callback handlers, whose behaviour is built in. Kafka 3.1 to 3.3 have theirs in `secured`. */
export const handlerClasses = {
  signedValidator: [
    `${OAUTH}.OAuthBearerValidatorCallbackHandler`,
    `${OAUTH}.secured.OAuthBearerValidatorCallbackHandler`,
  ],
  unsecuredValidator: [`${OAUTH}.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler`],
  providerLogin: [`${OAUTH}.OAuthBearerLoginCallbackHandler`, `${OAUTH}.secured.OAuthBearerLoginCallbackHandler`],
  unsecuredLogin: [`${OAUTH}.internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler`],
  jwtValidator: [`${OAUTH}.DefaultJwtValidator`, `${OAUTH}.BrokerJwtValidator`],
};

/**
 * Checks signed tokens, and keeps their users apart from all others. It is a class and not a setting, so that a broker
 * which lacks it does not start.
 */
export const PREFIXED_VALIDATOR = { className: "odradek.PrefixedTokenValidator", prefix: "oauth/" } as const;

export const NO_JAVA = "Java classes can't be loaded";
export const NO_DELEGATION_TOKENS = "delegation tokens are not supported";

export function builtInClass(classes: readonly string[]): { allowed: string; test(name: string): boolean } {
  return { allowed: `${classes[0]}, since other ${NO_JAVA}`, test: (name) => classes.includes(name) };
}

export const providerUrl = { allowed: "an https://, http:// or file:/ URL without a user name", test: isProviderUrl };

/** The configs of a SASL login, which clients and brokers share. Those for an identity provider are Kafka 3.8's. */
export const loginKeys = {
  "sasl.client.callback.handler.class": className(null, {
    doc: "Java class that supplies credentials when connecting to other brokers",
    refused: NO_JAVA,
    needsJava: true,
  }),
  "sasl.login.class": className(null, {
    doc: "Java class that performs and renews the login",
    refused: NO_JAVA,
    needsJava: true,
  }),
  "sasl.login.callback.handler.class": className(null, {
    doc: "How an OAUTHBEARER login obtains tokens: one of Kafka's own classes",
    check: builtInClass([...handlerClasses.providerLogin, ...handlerClasses.unsecuredLogin]),
  }),
  "sasl.login.refresh.window.factor": double(0.8, {
    update: "per-broker",
    doc: "Fraction of a login token's lifetime after which it is refreshed",
  }),
  "sasl.login.refresh.window.jitter": double(0.05, {
    update: "per-broker",
    doc: "Random jitter applied to the token refresh time",
  }),
  "sasl.login.refresh.min.period.seconds": short(60, {
    update: "per-broker",
    doc: "Minimum time between two token refreshes",
  }),
  "sasl.login.refresh.buffer.seconds": short(300, {
    update: "per-broker",
    doc: "Minimum remaining lifetime at which a token is refreshed",
  }),
  "sasl.oauthbearer.token.endpoint.url": string(null, {
    doc: "Identity provider's URL that issues tokens for the login, or a file: URL of a token",
    check: providerUrl,
  }),
  "sasl.oauthbearer.header.urlencode": boolean(false, {
    since: "3.9",
    importance: "low",
    doc: "Whether the client id and secret are URL-encoded in the token request, as RFC 6749 requires",
  }),
  "sasl.oauthbearer.client.credentials.client.id": string(null, {
    since: "4.1",
    doc: "Client id for the token request; replaces the JAAS option clientId",
  }),
  "sasl.oauthbearer.client.credentials.client.secret": password({
    since: "4.1",
    doc: "Client secret for the token request; replaces the JAAS option clientSecret",
  }),
  "sasl.oauthbearer.scope": string(null, {
    since: "4.1",
    doc: "Scope of the token request; replaces the JAAS option scope",
  }),
  "sasl.oauthbearer.jwt.retriever.class": className(null, {
    since: "4.1",
    importance: "low",
    doc: "One of Kafka's own classes; the URL decides how a token is obtained",
    check: builtInClass(["Default", "ClientCredentials", "File"].map((kind) => `${OAUTH}.${kind}JwtRetriever`)),
  }),
  "sasl.login.connect.timeout.ms": int(null, {
    importance: "low",
    min: 1,
    doc: "Time allowed for connecting to the identity provider; 10 seconds if unset",
  }),
  "sasl.login.read.timeout.ms": int(null, {
    importance: "low",
    min: 1,
    doc: "Further time allowed for the identity provider's response; 10 seconds if unset",
  }),
  "sasl.login.retry.backoff.ms": long(100, {
    importance: "low",
    min: 0,
    doc: "Pause before the first retry of a token request; each later one doubles",
  }),
  "sasl.login.retry.backoff.max.ms": long(10_000, {
    importance: "low",
    min: 0,
    doc: "How long a token request is retried",
  }),
  "sasl.kerberos.service.name": string(null, {
    update: "per-broker",
    doc: "Kerberos service name of the brokers",
  }),
  "sasl.kerberos.kinit.cmd": string("/usr/bin/kinit", {
    update: "per-broker",
    doc: "Path of the kinit command",
    noEffect: "the Kerberos library renews tickets",
  }),
  "sasl.kerberos.ticket.renew.window.factor": double(0.8, {
    update: "per-broker",
    doc: "Fraction of a Kerberos ticket's lifetime after which it is renewed",
  }),
  "sasl.kerberos.ticket.renew.jitter": double(0.05, {
    update: "per-broker",
    doc: "Random jitter applied to the ticket renewal time",
  }),
  "sasl.kerberos.min.time.before.relogin": long(60_000, {
    update: "per-broker",
    doc: "Time in ms between ticket renewals after a failure",
  }),
};

export type LoginValues = ConfigValues<typeof loginKeys>;

/** The longest delay of a timer. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

export function providerTimeoutMs({ saslLoginConnectTimeoutMs, saslLoginReadTimeoutMs }: LoginValues): number {
  return Math.min(TIMEOUT_MS_MAX, (saslLoginConnectTimeoutMs ?? 10_000) + (saslLoginReadTimeoutMs ?? 10_000));
}
