import { className, double, list, long, password, short, string } from "../../../lib/config/key.ts";

const noSasl = "SASL listeners are not supported yet";
const noKerberos = "Kerberos requires a JVM";
const onlyJvm = "Java classes can't be loaded";
const noTokens = "delegation tokens are not supported yet";

/** SASL and delegation tokens. */
export const saslKeys = {
  "connections.max.reauth.ms": long(0, {
    doc: "How long a SASL session lasts before the client must re-authenticate; 0 means forever",
    noEffect: noSasl,
  }),
  "sasl.mechanism.inter.broker.protocol": string("GSSAPI", {
    update: "per-broker",
    doc: "SASL mechanism between brokers",
    noEffect: noSasl,
  }),
  "sasl.jaas.config": password({
    update: "per-broker",
    doc: "Login configuration, in JAAS syntax",
    noEffect: noSasl,
  }),
  "sasl.enabled.mechanisms": list(["GSSAPI"], {
    update: "per-broker",
    doc: "SASL mechanisms that clients may use",
    noEffect: noSasl,
  }),
  "sasl.server.callback.handler.class": className(null, {
    doc: "Java class that verifies SASL credentials",
    noEffect: onlyJvm,
  }),
  "sasl.client.callback.handler.class": className(null, {
    doc: "Java class that supplies credentials when connecting to other brokers",
    noEffect: onlyJvm,
  }),
  "sasl.login.class": className(null, { doc: "Java class that performs and renews the login", noEffect: onlyJvm }),
  "sasl.login.callback.handler.class": className(null, {
    doc: "Java class that obtains tokens for the login",
    noEffect: onlyJvm,
  }),
  "sasl.kerberos.service.name": string(null, {
    update: "per-broker",
    doc: "Kerberos service name of the brokers",
    noEffect: noKerberos,
  }),
  "sasl.kerberos.kinit.cmd": string("/usr/bin/kinit", {
    update: "per-broker",
    doc: "Path of the kinit command",
    noEffect: noKerberos,
  }),
  "sasl.kerberos.ticket.renew.window.factor": double(0.8, {
    update: "per-broker",
    doc: "Fraction of a Kerberos ticket's lifetime after which it is renewed",
    noEffect: noKerberos,
  }),
  "sasl.kerberos.ticket.renew.jitter": double(0.05, {
    update: "per-broker",
    doc: "Random jitter applied to the ticket renewal time",
    noEffect: noKerberos,
  }),
  "sasl.kerberos.min.time.before.relogin": long(60_000, {
    update: "per-broker",
    doc: "Minimum time between two ticket renewals",
    noEffect: noKerberos,
  }),
  "sasl.kerberos.principal.to.local.rules": list(["DEFAULT"], {
    update: "per-broker",
    doc: "Rules that map a Kerberos principal to a user name",
    noEffect: noKerberos,
  }),
  "sasl.login.refresh.window.factor": double(0.8, {
    update: "per-broker",
    doc: "Fraction of a login token's lifetime after which it is refreshed",
    noEffect: noSasl,
  }),
  "sasl.login.refresh.window.jitter": double(0.05, {
    update: "per-broker",
    doc: "Random jitter applied to the token refresh time",
    noEffect: noSasl,
  }),
  "sasl.login.refresh.min.period.seconds": short(60, {
    update: "per-broker",
    doc: "Minimum time between two token refreshes",
    noEffect: noSasl,
  }),
  "sasl.login.refresh.buffer.seconds": short(300, {
    update: "per-broker",
    doc: "Minimum remaining lifetime at which a token is refreshed",
    noEffect: noSasl,
  }),

  "delegation.token.master.key": password({
    doc: "Secret used to create delegation tokens; must be the same on every broker",
    noEffect: noTokens,
  }),
  "delegation.token.max.lifetime.ms": long(604_800_000, {
    min: 1,
    doc: "Maximum lifetime of a delegation token, including renewals",
    noEffect: noTokens,
  }),
  "delegation.token.expiry.time.ms": long(86_400_000, {
    min: 1,
    doc: "How long a delegation token is valid unless renewed",
    noEffect: noTokens,
  }),
  "delegation.token.expiry.check.interval.ms": long(3_600_000, {
    importance: "low",
    min: 1,
    doc: "Interval between removals of expired delegation tokens",
    noEffect: noTokens,
  }),
};
