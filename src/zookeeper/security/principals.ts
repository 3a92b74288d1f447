import type { KerberosTarget } from "../../host/kerberos.ts";
import { OperationalError } from "../../lib/error.ts";
import { parsePrincipal, parseZooKeeperRules, type KerberosRules } from "../../lib/java/kerberos-rules.ts";
import type { MemberConfig } from "../config/member-config.ts";
import { authenticationError } from "./digest-md5.ts";

/** What Kerberos principals mean to ZooKeeper. Sources: SaslServerCallbackHandler, SaslQuorumServerCallbackHandler. */

type NameSettings = Pick<
  MemberConfig,
  "securityAuth_to_local" | "kerberosRemoveHostFromPrincipal" | "kerberosRemoveRealmFromPrincipal"
>;

/** The id of a client in ACLs. A principal that no rule maps keeps its whole name, so it can't pass for a local one. */
export function clientNames(config: NameSettings, defaultRealm: string): (principal: string) => string {
  const rules = rulesOf(config);
  return (text) => {
    const principal = parsePrincipal(text);
    if (principal === undefined) throw authenticationError(`the principal ${text} has too many parts`);
    const mapping = rules(principal, defaultRealm);
    if ("problem" in mapping) return text;
    const host = config.kerberosRemoveHostFromPrincipal || principal.host === undefined ? "" : `/${principal.host}`;
    const realm = config.kerberosRemoveRealmFromPrincipal ? "" : `@${principal.realm}`;
    return mapping.user + host + realm;
  };
}

function rulesOf(config: NameSettings): KerberosRules {
  try {
    return parseZooKeeperRules(config.securityAuth_to_local);
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    throw new OperationalError(error.code, `security.auth_to_local: ${error.message}`);
  }
}

/**
 * Admits this member's own principals, and those of their realms with a host of the server lines. Apache 3.5.9 also admits
 * every principal without a host, and so any user (CVE-2023-44981).
 */
export function peerNames(
  own: readonly string[],
  hosts: readonly string[],
  defaultRealm: string,
): (principal: string) => string {
  const qualified = own.map((name) => (name.includes("@") ? name : `${name}@${defaultRealm}`));
  const realms = qualified.map((name) => parsePrincipal(name)?.realm);
  return (text) => {
    const principal = parsePrincipal(text);
    const hasMemberHost = hosts.some((host) => host.toLowerCase() === principal?.host?.toLowerCase());
    if (qualified.includes(text) || (hasMemberHost && realms.includes(principal?.realm))) return text;
    throw authenticationError(
      `${text} is not a member's principal: it needs the realm ${realms[0]} and a host of the server lines`,
    );
  };
}

/** For a setting that names the members' principal. As in Apache, a realm in it is ignored. Throws ERR_CONFIG. */
export function memberTargets(text: string, setting: string): (host: string) => KerberosTarget {
  const { name: service, host: named } = parsePrincipal(text) ?? {};
  if (service === undefined || named === undefined)
    throw new OperationalError("ERR_CONFIG", `${setting}: expected SERVICE/HOST or SERVICE/_HOST, but got ${text}`);
  return (host) => ({ service, host: named === "_HOST" ? host : named, canonicalizes: "short name" });
}
