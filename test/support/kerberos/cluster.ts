import { join } from "node:path";
import { realHost } from "../../../src/host/real/host.ts";
import { clientSecurityOf } from "../../../src/kafka/client/connection/security-properties.ts";
import { KafkaCluster, type BrokerKind, type Settings } from "../clusters/kafka-cluster.ts";
import { packageRoot } from "../harness/package-root.ts";
import { run } from "../harness/processes.ts";
import { ZooKeeperEnsemble, type MemberKind } from "../zookeeper/zookeeper-ensemble.ts";
import type { Kdc } from "./kdc.ts";

export const BROKER = "kafka/localhost";
export const MEMBER = "zookeeper/localhost";
const PEER = "zkquorum/127.0.0.1";

export const host = realHost({ logLevel: "silent" });

/** Without a mechanism, because GSSAPI is the default. */
export function javaLogin(kdc: Kdc, principal: string): Record<string, string> {
  return {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.kerberos.service.name": "kafka",
    "sasl.jaas.config": kdc.module(principal),
  };
}

export function librdkafkaLogin(kdc: Kdc, principal: string): Record<string, string> {
  return {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.kerberos.principal": principal,
    "sasl.kerberos.keytab": kdc.keytab(principal),
    "sasl.kerberos.min.time.before.relogin": "5000",
  };
}

export const linesOf = (properties: object): string[] => Object.entries(properties).map((pair) => pair.join("="));
export const securityOf = (properties: object) => clientSecurityOf(host, new Map(Object.entries(properties)));

interface Plan {
  readonly members: readonly MemberKind[];
  readonly brokers: readonly BrokerKind[];
  readonly classPath: string;
  readonly settings: Settings;
}

/** Starts the KDC and the members of a cluster that has ACLs, and Kerberos on every link. Both engines read the same files. */
export async function kerberizedCluster(kdc: Kdc, { members, brokers, classPath, settings }: Plan) {
  await kdc.add([BROKER, MEMBER, PEER, "admin", "alice"]);
  await kdc.start();
  const sections = { KafkaServer: BROKER, Client: BROKER, Server: MEMBER, QuorumServer: PEER, QuorumLearner: PEER };
  const jaas = Object.entries(sections).map(([name, principal]) => `${name} { ${kdc.module(principal)} };\n`);
  process.env["JAVA_TOOL_OPTIONS"] =
    `-Djava.security.auth.login.config=${kdc.write("jaas.conf", jaas.join(""))} -Djava.security.krb5.conf=${kdc.config}`;
  const ensemble = await ZooKeeperEnsemble.plan(members, {
    tickTime: 2000,
    "authProvider.1": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
    "kerberos.removeHostFromPrincipal": "true",
    "kerberos.removeRealmFromPrincipal": "true",
    "quorum.auth.enableSasl": "true",
    "quorum.auth.learnerRequireSasl": "true",
    "quorum.auth.serverRequireSasl": "true",
    "quorum.auth.kerberos.servicePrincipal": "zkquorum/_HOST",
  });
  await ensemble.start().catch(async (error: unknown) => {
    await ensemble.close();
    throw error;
  });
  const cluster = await KafkaCluster.plan(brokers, classPath, {
    zookeeper: { connect: ensemble.connect(), stop: () => ensemble.close() },
    settings: {
      "security.inter.broker.protocol": "SASL_PLAINTEXT",
      "sasl.kerberos.service.name": "kafka",
      "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
      "super.users": "User:kafka;User:admin",
      "zookeeper.set.acl": true,
      "zookeeper.session.timeout.ms": 18_000,
      ...settings,
    },
  });
  cluster.security = await securityOf(javaLogin(kdc, "admin"));
  const adminFile = kdc.write("admin.properties", linesOf(javaLogin(kdc, "admin")).join("\n"));
  const connection = ["--bootstrap", cluster.bootstrap, "--command-config", adminFile];
  const odradek = async (line: string): Promise<string> => {
    // Only Java's option names krb5.conf.
    const env = { KRB5_CONFIG: "/dev/null" };
    const { code, stdout, stderr } = await run(join(packageRoot, "bin/odradek"), [...line.split(" "), ...connection], {
      env,
    });
    if (code !== 0) throw new Error(`odradek ${line} exited with ${code}: ${stdout}${stderr}`);
    return stdout;
  };
  return { ensemble, cluster, odradek, connection };
}
