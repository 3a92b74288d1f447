import { USER_FILE_BYTES_MAX } from "../../../host/disk.ts";
import type { Host } from "../../../host/host.ts";
import type { KerberosClient, KerberosService, KerberosTarget } from "../../../host/kerberos.ts";
import { clientOfService, kerberosServiceOf, targetOfService } from "../../../host/kerberos/login-module.ts";
import { isWildcardAddress } from "../../../host/net.ts";
import type { BrokerConfig } from "../../../kafka/config/broker-config.ts";
import { listenerJaas } from "../../../kafka/config/listener-jaas.ts";
import { listenerConfig } from "../../../kafka/config/listener-keys.ts";
import { usesSasl } from "../../../kafka/protocol/security-protocol.ts";
import { serviceNameOf, userFor } from "../../../kafka/security/sasl/gssapi.ts";
import { kerberosOrigin, omitsKerberos, optionsOf } from "../../../kafka/security/sasl/login-modules.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { jaasPathIn, loadJaasFile } from "../../../lib/java/jaas-file.ts";
import type { Environment } from "../../../lib/java/java-options.ts";
import { parseKafkaRules } from "../../../lib/java/kerberos-rules.ts";
import { parseConnectString } from "../../../zookeeper/client/connect-string.ts";
import { loadZooKeeperSecurity } from "../../../zookeeper/client/security.ts";
import { readJavaOptions } from "../../../zookeeper/config/java-options.ts";
import type { MemberConfig } from "../../../zookeeper/config/member-config.ts";
import { kerberosClientIn, kerberosServiceIn } from "../../../zookeeper/security/logins.ts";
import { memberJaasFile, peerTargets } from "../../../zookeeper/security/member-sasl.ts";

/** The Kerberos logins that a node's files call for. The functions reject with ERR_JAAS or ERR_CONFIG. */

export interface KerberosUse {
  readonly where: string;
  readonly client: KerberosClient;
  readonly target: KerberosTarget;
  /** Set if this node is the target, and must accept the ticket. */
  readonly service?: KerberosService;
  /** Why the service would refuse the client, although it has accepted the ticket. */
  readonly refusalOf?: (principal: string, defaultRealm: string) => string | undefined;
  /** What the files alone show to be wrong. */
  readonly mistake?: string | undefined;
}

export async function brokerKerberos(
  host: Host,
  config: BrokerConfig,
  environment: Environment,
): Promise<KerberosUse[]> {
  const uses: KerberosUse[] = [];
  for (const { listenerName, securityProtocol, host: advertised } of config.advertisedListeners) {
    const own = listenerConfig(config, listenerName);
    if (!usesSasl(securityProtocol) || !own.saslEnabledMechanisms.includes("GSSAPI")) continue;
    const file = await loadJaasFile(environment, (path) => host.disk.readFile(path, USER_FILE_BYTES_MAX));
    const jaas = listenerJaas(config, file, listenerName, "GSSAPI");
    const logsIn = listenerName === config.interBrokerListenerName && own.saslMechanismInterBrokerProtocol === "GSSAPI";
    if (!logsIn && omitsKerberos(jaas, own.saslEnabledMechanisms)) continue;
    const use = ownLogin(
      `the listener ${listenerName}`,
      kerberosServiceOf(optionsOf(jaas, "GSSAPI"), kerberosOrigin(jaas)),
    );
    const service = logsIn ? serviceNameOf(jaas, own) : use.target.service;
    const target = { service, host: advertised || host.hostName, canonicalizes: "address" } as const;
    const rules = parseKafkaRules(listenerConfig(config, listenerName, "GSSAPI").saslKerberosPrincipalToLocalRules);
    const refusalOf = (principal: string, defaultRealm: string): string | undefined => {
      const mapped = userFor(rules, principal, defaultRealm);
      return logsIn && "reason" in mapped ? mapped.reason : undefined;
    };
    uses.push({ ...use, target, refusalOf });
  }
  // A JAAS file that this user can't read is no sign of Kerberos.
  const login = (await loadZooKeeperSecurity(host, new Map(), environment).catch(ignoreOperational))?.sasl;
  if (login === undefined || !("kerberos" in login)) return uses;
  for (const member of parseConnectString(config.zookeeperConnect).servers)
    uses.push({ where: "the broker's ZooKeeper client", client: login.kerberos, target: login.targetOf(member.host) });
  return uses;
}

export async function memberKerberos(
  host: Host,
  config: MemberConfig,
  environment: Environment,
): Promise<KerberosUse[]> {
  const javaSecurityAuthLoginConfig = config.javaSecurityAuthLoginConfig ?? jaasPathIn(environment);
  const jaas = await memberJaasFile(host, { ...config, javaSecurityAuthLoginConfig }).catch(ignoreOperational);
  const section = readJavaOptions(environment).get("sasl.serverconfig")?.value ?? config.saslServerconfig;
  const forClients = kerberosServiceIn(jaas, section);
  const uses = forClients === undefined ? [] : [ownLogin("ZooKeeper's client port", forClients)];
  if (config.self === undefined || !config.quorumAuthLearnerRequireSasl) return uses;
  const service = kerberosServiceIn(jaas, config.quorumAuthServerSaslLoginContext);
  const client = kerberosClientIn(jaas, config.quorumAuthLearnerSaslLoginContext);
  if (service === undefined || client === undefined) return uses;
  const use = ownLogin("ZooKeeper's quorum", service);
  const ownHost = isWildcardAddress(config.self.host) ? use.target.host : config.self.host;
  const hasOwnPrincipal =
    client.principal === service.principal && config.quorumAuthKerberosServicePrincipal.includes("_HOST");
  const isUnlisted = hasOwnPrincipal && ownHost.toLowerCase() !== use.target.host.toLowerCase();
  const mistake = isUnlisted
    ? `the other members refuse ${service.principal}, because its server line names ${ownHost}. Use the principal's host there`
    : undefined;
  return [...uses, { ...use, client, target: peerTargets(config)(ownHost), mistake }];
}

function ownLogin(where: string, service: KerberosService): KerberosUse {
  return { where, service, client: clientOfService(service), target: targetOfService(service) };
}
