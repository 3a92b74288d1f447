import { X509Certificate } from "node:crypto";
import type { Host } from "../../host/host.ts";
import { subjectOf } from "../../host/tls/peer-certificate.ts";
import { offsetsTopicSpec, transactionTopicSpec } from "../../kafka/broker/topics/coordinator-topic.ts";
import type { ClientSecurity } from "../../kafka/client/connection/security.ts";
import type { BrokerConfig } from "../../kafka/config/broker-config.ts";
import { isScram } from "../../kafka/security/sasl/mechanism.ts";
import {
  credentialOf,
  encodeCredential,
  ITERATIONS_MIN,
  saltPassword,
} from "../../kafka/security/sasl/scram-credential.ts";
import { OperationalError } from "../../lib/error.ts";
import { parseConnectString } from "../../zookeeper/client/connect-string.ts";
import type { ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import type { MemberConfig } from "../../zookeeper/config/member-config.ts";
import { clientNames } from "../../zookeeper/security/principals.ts";
import type { SaslLogin } from "../../zookeeper/security/sasl.ts";
import type { BrokerSettings } from "./report.ts";

/** A broker's configuration, and the credentials with which it reaches ZooKeeper and the other brokers. */
export interface BrokerSetup {
  readonly config: BrokerConfig;
  readonly security?: ClientSecurity | undefined;
  readonly zookeeperSecurity?: ZooKeeperSecurity | undefined;
  readonly login?: { readonly mechanism: string; readonly user: string; readonly password: string } | undefined;
}

export async function settingsOf(host: Host, setup: BrokerSetup, member?: MemberConfig): Promise<BrokerSettings> {
  const { config } = setup;
  const { cleanupPolicy, retentionMs, retentionBytes } = config.topicDefaults;
  return {
    chroot: parseConnectString(config.zookeeperConnect).chroot,
    replicationFactor: config.defaultReplicationFactor,
    retention: {
      "cleanup.policy": String(cleanupPolicy),
      "retention.ms": String(retentionMs),
      "retention.bytes": String(retentionBytes),
    },
    internalTopics: [offsetsTopicSpec(config), transactionTopicSpec(config)].map(
      ({ name, numPartitions, replicationFactor, configs }) => ({
        name,
        numPartitions,
        replicationFactor,
        configs: configs(replicationFactor),
      }),
    ),
    znodeOwners: config.zookeeperSetAcl ? identitiesOf(setup.zookeeperSecurity, member) : undefined,
    authorizer: authorizerOf(setup),
    scram: await scramOf(host, setup),
  };
}

function identitiesOf({ tls, sasl }: ZooKeeperSecurity = {}, member?: MemberConfig): BrokerSettings["znodeOwners"] {
  const certificate = tls?.credentials.identity?.chain[0];
  return [
    ...(certificate === undefined ? [] : [{ scheme: "x509", id: subjectOf(new X509Certificate(certificate)) }]),
    ...(sasl === undefined ? [] : saslNamesOf(sasl, member).map((id) => ({ scheme: "sasl", id }))),
  ];
}

/** The members' settings decide whether a principal keeps its host and its realm, so each form becomes an owner. */
function saslNamesOf(login: SaslLogin, member: MemberConfig | undefined): string[] {
  if (!("kerberos" in login)) return [login.user];
  const { principal = "" } = login.kerberos;
  if (!principal.includes("@"))
    throw new OperationalError(
      "ERR_JAAS",
      "zookeeper.set.acl needs the znodes' owner: give the JAAS section Client a principal with its realm",
    );
  const withRealm = [principal, principal.replace(/\/[^@]*/, "")];
  const mapped = member === undefined ? [] : [clientNames(member, principal.replace(/.*@/, ""))(principal)];
  return [...new Set([...withRealm.flatMap((name) => [name, name.replace(/@.*/, "")]), ...mapped])];
}

/** The principal of a certificate or a token is not worked out, so any super user is taken for the broker's. */
function authorizerOf({ config, login }: BrokerSetup): BrokerSettings["authorizer"] {
  if (config.authorizer === undefined) return undefined;
  const { superUsers, allowsWithoutAcls } = config.authorizer;
  const user = config.interBrokerSecurityProtocol === "PLAINTEXT" ? "ANONYMOUS" : login?.user;
  return {
    allowsWithoutAcl: allowsWithoutAcls,
    isSuperUser: superUsers.some(({ name }) => name === (user ?? name)),
  };
}

async function scramOf(host: Host, { login }: BrokerSetup): Promise<BrokerSettings["scram"]> {
  if (login === undefined) return undefined;
  const { mechanism, user, password } = login;
  if (!isScram(mechanism)) return undefined;
  const salted = await saltPassword(host, mechanism, password, ITERATIONS_MIN);
  return { name: user, credentials: { [mechanism]: encodeCredential(credentialOf(mechanism, salted)) } };
}
