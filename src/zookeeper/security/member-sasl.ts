import { USER_FILE_BYTES_MAX } from "../../host/disk.ts";
import type { Host } from "../../host/host.ts";
import { JAAS_FILE_PROPERTY, readJaasFile, type JaasFile } from "../../lib/java/jaas-file.ts";
import type { MemberConfig } from "../config/member-config.ts";
import { kerberosClientIn, kerberosServiceIn, loginIn, passwordsIn } from "./logins.ts";
import { clientNames, memberTargets, peerNames } from "./principals.ts";
import type { QuorumSecurity } from "./quorum-network.ts";
import type { KerberosLogin, SaslLogin, SaslUsers } from "./sasl.ts";

/** A member's SASL users and logins. Each is undefined without its JAAS section. Throws ERR_JAAS, ERR_CONFIG or ERR_KERBEROS. */

export async function memberJaasFile({ disk }: Host, config: MemberConfig): Promise<JaasFile | undefined> {
  const location = config.javaSecurityAuthLoginConfig;
  if (location === undefined) return undefined;
  return readJaasFile(location, JAAS_FILE_PROPERTY, (path) => disk.readFile(path, USER_FILE_BYTES_MAX));
}

export async function clientUsers(
  host: Host,
  config: MemberConfig,
  jaas: JaasFile | undefined,
): Promise<SaslUsers | undefined> {
  const service = kerberosServiceIn(jaas, config.saslServerconfig);
  if (service !== undefined) {
    const { defaultRealm } = await host.kerberos.checkService(service);
    return { kind: "kerberos", service, userOf: clientNames(config, defaultRealm) };
  }
  const passwords = passwordsIn(jaas, config.saslServerconfig);
  const { SASLAuthenticationProviderSuperPassword: superPassword } = config;
  if (superPassword !== undefined) passwords?.set("super", superPassword);
  return passwords && { kind: "digest", passwords };
}

export async function peerUsers(
  host: Host,
  config: MemberConfig,
  jaas: JaasFile | undefined,
): Promise<QuorumSecurity["users"]> {
  const service = kerberosServiceIn(jaas, config.quorumAuthServerSaslLoginContext);
  if (service !== undefined) {
    const { defaultRealm } = await host.kerberos.checkService(service);
    const learner = kerberosClientIn(jaas, config.quorumAuthLearnerSaslLoginContext);
    const own = [service.principal, learner?.principal ?? service.principal];
    return (hosts) => ({ kind: "kerberos", service, userOf: peerNames(own, hosts, defaultRealm) });
  }
  const passwords = passwordsIn(jaas, config.quorumAuthServerSaslLoginContext);
  return passwords && (() => ({ kind: "digest", passwords }));
}

export function peerLogin(config: MemberConfig, jaas: JaasFile | undefined): SaslLogin | undefined {
  const kerberos = kerberosClientIn(jaas, config.quorumAuthLearnerSaslLoginContext);
  if (kerberos === undefined) return loginIn(jaas, config.quorumAuthLearnerSaslLoginContext);
  return { kerberos, targetOf: peerTargets(config) };
}

export function peerTargets(config: MemberConfig): KerberosLogin["targetOf"] {
  return memberTargets(config.quorumAuthKerberosServicePrincipal, "quorum.auth.kerberos.servicePrincipal");
}
