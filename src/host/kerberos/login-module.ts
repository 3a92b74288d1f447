import { OperationalError } from "../../lib/error.ts";
import { PRINCIPAL_PROPERTY } from "../../lib/java/jaas-file.ts";
import type { LoginModule } from "../../lib/java/jaas.ts";
import { parsePrincipal } from "../../lib/java/kerberos-rules.ts";
import type { KerberosClient, KerberosService, KerberosTarget, TicketRenewal } from "../kerberos.ts";

/** The options of Java's Krb5LoginModule. The functions throw ERR_JAAS, whose message starts with `origin`. */

export const KERBEROS_MODULE = "com.sun.security.auth.module.Krb5LoginModule";
export const KRB5_CONF_PROPERTY = "java.security.krb5.conf";
export const REALM_PROPERTY = "java.security.krb5.realm";
export const KDC_PROPERTY = "java.security.krb5.kdc";
/** The Java options for Kerberos that are read. */
export const KERBEROS_PROPERTIES: readonly string[] = [
  KRB5_CONF_PROPERTY,
  REALM_PROPERTY,
  KDC_PROPERTY,
  PRINCIPAL_PROPERTY,
];

/** ZooKeeper's fixed values, and Kafka's defaults. */
const DEFAULT_RENEWAL: TicketRenewal = { windowFactor: 0.8, jitter: 0.05, retryMs: 60_000 };

type Options = LoginModule["options"];

export function kerberosClientOf(options: Options, origin: string, renewal = DEFAULT_RENEWAL): KerberosClient {
  const principal = options.get("principal");
  const cache = isSet(options, "useTicketCache") && { path: options.get("ticketCache") };
  if (isSet(options, "useKeyTab") && principal !== undefined)
    return {
      principal,
      source: { kind: "keytab", path: keytabOf(options) },
      renewal,
      origin,
      ...(cache && { fallbackCache: cache }),
    };
  if (cache) {
    // If the user's default cache fails, the entry is not at fault.
    const namesAnything = principal !== undefined || cache.path !== undefined;
    return { principal, source: { kind: "cache", ...cache }, renewal, ...(namesAnything && { origin }) };
  }
  throw new OperationalError(
    "ERR_JAAS",
    `${origin}: a Kerberos login needs useKeyTab=true with keyTab and principal, or useTicketCache=true`,
  );
}

export function kerberosServiceOf(options: Options, origin: string): KerberosService {
  const principal = options.get("principal");
  const onlyAccepts = options.has("isInitiator") && !isSet(options, "isInitiator");
  if (isSet(options, "useKeyTab") && principal !== undefined)
    return { principal, keytab: keytabOf(options), origin, ...(onlyAccepts && { onlyAccepts }) };
  throw new OperationalError("ERR_JAAS", `${origin}: a Kerberos server needs useKeyTab=true, keyTab and principal`);
}

/** The login of a server with its own key. */
export function clientOfService({ principal, keytab, origin }: KerberosService): KerberosClient {
  return { principal, source: { kind: "keytab", path: keytab }, renewal: DEFAULT_RENEWAL, origin };
}

export function targetOfService({ principal }: KerberosService): KerberosTarget {
  const { name = principal, host = "" } = parsePrincipal(principal) ?? {};
  return { service: name, host, canonicalizes: "short name" };
}

/** The path of the keytab that a module uses, if it names one. */
export function keytabOf(options: Options): string | undefined {
  return isSet(options, "useKeyTab")
    ? options.get("keyTab")?.replace(/^(?:(?:any:)?file|srvtab):(?:\/\/(?=\/))?/i, "")
    : undefined;
}

function isSet(options: Options, name: string): boolean {
  return options.get(name)?.toLowerCase() === "true";
}
