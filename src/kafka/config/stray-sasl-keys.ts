import { nearest } from "../../lib/config/read.ts";
import { NO_DELEGATION_TOKENS } from "../security/sasl/login-keys.ts";
import { isMechanism } from "../security/sasl/mechanism.ts";
import { saslKeys } from "./keys/sasl.ts";

/** Tells the SASL configs that do nothing in Apache's broker from those that can't be ignored safely. */

export interface SaslUse {
  /** The mechanisms of the listeners to which the key applies. */
  readonly mechanisms: readonly string[];
  /** Whether brokers log in at each other on one of those listeners. */
  readonly isInterBroker: boolean;
}

/** Why Apache's broker ignores this known config; undefined if it uses it. `mechanism` is that of the key's prefix. */
export function whyIgnored(name: string, mechanism: string | undefined, use: SaslUse): string | undefined {
  if (mechanism !== undefined && !use.mechanisms.includes(mechanism.toUpperCase()))
    return isKnownMechanism(mechanism) ? `the listener does not enable ${mechanism.toUpperCase()}` : undefined;
  if (name.startsWith("sasl.kerberos.") && !use.mechanisms.includes("GSSAPI"))
    return "no listener uses Kerberos (GSSAPI)";
  if (name.startsWith("delegation.token.") && !name.endsWith(".key")) return NO_DELEGATION_TOKENS;
  if (name === "sasl.client.callback.handler.class" && !use.isInterBroker)
    return "brokers do not log in with SASL here";
  if (name === "sasl.login.class" && mechanism === undefined)
    return "as in Kafka, a broker reads it only with the prefix of a listener and a mechanism";
  if (
    /^sasl\.(oauthbearer\.|login\.callback\.)/.test(name) &&
    !use.mechanisms.includes("OAUTHBEARER") &&
    mechanism === undefined
  )
    return "no listener enables OAUTHBEARER";
  return undefined;
}

/** An unknown name may be a misspelling of one that is enabled, so its configs are not dismissed. */
export function isKnownMechanism(prefix: string): boolean {
  return isMechanism(prefix.toUpperCase());
}

/** The configs that decide who is let in. A misspelling of one would leave a laxer default in force. */
const PROTECTIVE = /^(connections\.|sasl\.(enabled|jaas|server)\.)/;

/** Why a SASL config that the broker does not know must stop the start; undefined if it can be ignored. */
export function unknownKeyProblem(key: string, { mechanisms }: SaslUse): string | undefined {
  const name =
    /(?:sasl\.|delegation\.token\.|connections\.).*/.exec(key.replace(/^listener\.name\.[^.]*\./, ""))?.[0] ?? key;
  if (name.startsWith("delegation.")) return name.endsWith(".key") ? NO_DELEGATION_TOKENS : undefined;
  const meant = nearest(name, Object.keys(saslKeys)) ?? name;
  // One of OAUTHBEARER's may be the one that makes the broker check signatures.
  const matters =
    PROTECTIVE.test(meant) || (/oauth|jwks/i.test(`${key} ${meant}`) && mechanisms.includes("OAUTHBEARER"));
  return matters ? "this SASL config is not supported" : undefined;
}

/** For a client's configs that guides also put in a broker's file. */
export function clientKeyAdvice(key: string): string | undefined {
  if (/(^|\.)sasl\.mechanisms?$/.test(key))
    return "only clients read it; a broker has sasl.enabled.mechanisms and sasl.mechanism.inter.broker.protocol";
  return /(^|\.)sasl\.(username|password)$/.test(key) ? "only clients read it; a broker logs in with JAAS" : undefined;
}
