import { boolean, className, int, list, long, password, string } from "../../../lib/config/key.ts";
import {
  builtInClass,
  handlerClasses,
  loginKeys,
  NO_DELEGATION_TOKENS,
  PREFIXED_VALIDATOR,
  providerUrl,
} from "../../security/sasl/login-keys.ts";

/**
 * SASL and delegation tokens. Those that Kafka 2.7.1 lacks are 3.8's, unless they name a release.
 * None is refused unless a listener uses SASL.
 */
export const saslKeys = {
  "connections.max.reauth.ms": long(0, {
    doc: "How long a SASL session lasts before the client must re-authenticate; 0 means until its token, if any, expires",
  }),
  "sasl.mechanism.inter.broker.protocol": string("GSSAPI", {
    update: "per-broker",
    doc: "SASL mechanism between brokers",
  }),
  "sasl.jaas.config": password({
    update: "per-broker",
    doc: "Login configuration, in JAAS syntax",
  }),
  "sasl.enabled.mechanisms": list(["GSSAPI"], {
    update: "per-broker",
    doc: "SASL mechanisms that clients may use",
  }),
  "sasl.server.callback.handler.class": className(null, {
    doc:
      "How OAUTHBEARER tokens are checked: one of Kafka's own classes. Only its unsecured validator accepts unsigned ones. " +
      `${PREFIXED_VALIDATOR.className} checks signed ones, and puts ${PREFIXED_VALIDATOR.prefix} before their users' names`,
    check: builtInClass([
      ...handlerClasses.signedValidator,
      ...handlerClasses.unsecuredValidator,
      PREFIXED_VALIDATOR.className,
    ]),
  }),
  "sasl.server.max.receive.size": int(65_536, {
    min: 1,
    doc: "Largest request, in bytes, that a connection may send before it has authenticated",
  }),
  ...loginKeys,

  "sasl.oauthbearer.jwks.endpoint.url": string(null, {
    doc: "URL of the keys (JWKS) that OAUTHBEARER tokens must be signed with",
    check: providerUrl,
  }),
  "sasl.oauthbearer.jwks.endpoint.refresh.ms": long(3_600_000, {
    importance: "low",
    min: 1,
    max: 2 ** 31 - 1,
    doc: "Interval between reloads of the keys",
  }),
  "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms": long(100, {
    importance: "low",
    min: 0,
    doc: "Pause before the first retry of a request for the keys; each later one doubles",
  }),
  "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": long(10_000, {
    importance: "low",
    min: 0,
    doc: "How long a request for the keys is retried",
  }),
  "sasl.oauthbearer.expected.audience": list(null, {
    doc: "Audiences, one of which a signed token must name; if unset, it must name none",
  }),
  "sasl.oauthbearer.expected.issuer": string(null, { doc: "Issuer that a signed token must name; any if unset" }),
  "sasl.oauthbearer.clock.skew.seconds": int(30, {
    importance: "low",
    min: 0,
    doc: "How far the clocks of the broker and the identity provider may differ",
  }),
  "sasl.oauthbearer.sub.claim.name": string("sub", {
    importance: "low",
    doc: "Claim that holds a signed token's user",
  }),
  "sasl.oauthbearer.scope.claim.name": string("scope", {
    importance: "low",
    doc: "Claim that holds a signed token's scopes",
  }),
  "sasl.oauthbearer.jwt.validator.class": className(null, {
    since: "4.1",
    importance: "low",
    doc: "How signed tokens are checked: one of Kafka's own classes",
    check: builtInClass(handlerClasses.jwtValidator),
  }),
  "sasl.oauthbearer.allow.unverified.audience": boolean(false, {
    since: "4.4",
    importance: "low",
    doc: "Whether a signed token may name any audience",
    noEffect: "without sasl.oauthbearer.expected.audience, a token must name none",
  }),
  "sasl.oauthbearer.allow.unverified.issuer": boolean(false, {
    since: "4.4",
    importance: "low",
    doc: "Whether a signed token may name any issuer",
    noEffect: "without sasl.oauthbearer.expected.issuer, any issuer is accepted",
  }),

  "sasl.kerberos.principal.to.local.rules": list(["DEFAULT"], {
    update: "per-broker",
    doc: "Rules that map a Kerberos principal to a user name",
  }),

  "delegation.token.master.key": password({
    doc: "Secret used to create delegation tokens; must be the same on every broker",
    refused: NO_DELEGATION_TOKENS,
  }),
  "delegation.token.secret.key": password({
    since: "2.8",
    doc: "The later name of delegation.token.master.key",
    refused: NO_DELEGATION_TOKENS,
  }),
  "delegation.token.max.lifetime.ms": long(604_800_000, {
    min: 1,
    doc: "Maximum lifetime of a delegation token, including renewals",
    noEffect: NO_DELEGATION_TOKENS,
  }),
  "delegation.token.expiry.time.ms": long(86_400_000, {
    min: 1,
    doc: "How long a delegation token is valid unless renewed",
    noEffect: NO_DELEGATION_TOKENS,
  }),
  "delegation.token.expiry.check.interval.ms": long(3_600_000, {
    importance: "low",
    min: 1,
    doc: "Interval between removals of expired delegation tokens",
    noEffect: NO_DELEGATION_TOKENS,
  }),
};
