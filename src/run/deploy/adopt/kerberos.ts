import type { Kerberos, KerberosClient } from "../../../host/kerberos.ts";
import { isKerberosError } from "../../../host/kerberos/errors.ts";
import {
  KERBEROS_PROPERTIES,
  kerberosClientOf,
  kerberosServiceOf,
  keytabOf,
  KRB5_CONF_PROPERTY,
  targetOfService,
} from "../../../host/kerberos/login-module.ts";
import { ignoreOperational, OperationalError } from "../../../lib/error.ts";
import { JAAS_FILE_PROPERTY } from "../../../lib/java/jaas-file.ts";
import { formatLoginModule, parseJaasFile, parseLoginModule, type LoginModule } from "../../../lib/java/jaas.ts";
import { systemProperties, systemProperty, type Environment } from "../../../lib/java/java-options.ts";
import type { Properties } from "../../../lib/java/properties.ts";
import type { ZooKeeperSecurity } from "../../../zookeeper/client/security.ts";
import type { AdoptedService } from "../cluster-file/spec.ts";

/** The deployer logs in with a copy of a broker's keytab in memory, and with its own machine's krb5.conf. */

type ReadFile = (path: string) => Promise<Buffer>;

const DEFAULT_KEYTAB = "/etc/krb5.keytab";

/** Rewrites a broker's sasl.jaas.config for this machine, and tries it at the KDC. */
export async function borrowBrokerLogin(kerberos: Kerberos, jaas: string, readFile: ReadFile): Promise<string> {
  const origin = "the broker's JAAS entry";
  const module = parseLoginModule(jaas, origin);
  const service = kerberosServiceOf(module.options, origin);
  const keytab = kerberos.holdKeytab(await readFile(service.keytab ?? DEFAULT_KEYTAB));
  const options = new Map(module.options).set("keyTab", keytab);
  await kerberos.initiate(kerberosClientOf(options, origin), targetOfService(service)).catch((error: unknown) => {
    if (!isKerberosError(error)) throw error;
    const cause = error.message.replaceAll(keytab, `a copy of ${service.keytab ?? DEFAULT_KEYTAB}`);
    throw new OperationalError(error.code, `on this machine, ${cause}`);
  });
  return formatLoginModule({ ...module, options });
}

/** Rejects if this machine gets no ticket, so that the caller can go on without a login. */
export async function borrowEnsembleLogin(
  kerberos: Kerberos,
  { sasl }: ZooKeeperSecurity,
  memberHost: string,
  readFile: ReadFile,
): Promise<ZooKeeperSecurity["sasl"]> {
  if (sasl === undefined || !("kerberos" in sasl)) return sasl;
  const { kind, path = DEFAULT_KEYTAB } = sasl.kerberos.source;
  if (kind === "cache") return undefined;
  const client: KerberosClient = {
    ...sasl.kerberos,
    source: { kind, path: kerberos.holdKeytab(await readFile(path)) },
  };
  await kerberos.initiate(client, sasl.targetOf(memberHost));
  return { ...sasl, kerberos: client };
}

/** Whether a Java system property decides how a server logs in, or what it calls those who do. */
export function isLoginOption(name: string): boolean {
  const isZooKeepers = /^zookeeper\.(?:kerberos\.|sasl\.client\.|server\.principal$|security\.auth_to_local$)/.test(
    name,
  );
  return name === JAAS_FILE_PROPERTY || KERBEROS_PROPERTIES.includes(name) || isZooKeepers;
}

/** Both services may share a JAAS file, of which each reads only its own sections. */
const SECTIONS: Readonly<Record<AdoptedService, RegExp>> = {
  kafka: /^(?:Client|(?:.*\.)?KafkaServer)$/,
  zookeeper: /^(?:Server|QuorumServer|QuorumLearner)$/,
};

/** The keytabs that a service uses, and with them its krb5.conf. JAAS text that does not parse names none. */
export function kerberosFiles(
  service: AdoptedService,
  settings: Properties,
  environment: Environment,
  jaas: string,
): string[] {
  const values = new Map(systemProperties(environment).map(({ name, value }) => [name, value]));
  const ofFile = modulesOrNone(() =>
    [...parseJaasFile(jaas, "JAAS", values)].flatMap(([name, modules]) =>
      SECTIONS[service].test(name) ? modules : [],
    ),
  );
  const inline = [...settings.values()]
    .filter(({ key }) => key.endsWith(".gssapi.sasl.jaas.config"))
    .flatMap(({ key, value }) => modulesOrNone(() => [parseLoginModule(value, key)]));
  const keytabs = [...ofFile, ...inline].flatMap(({ options }) => keytabOf(options) ?? []);
  const config = systemProperty(environment, KRB5_CONF_PROPERTY)?.value;
  return keytabs.length === 0 || config === undefined ? keytabs : [...keytabs, config];
}

function modulesOrNone(parse: () => LoginModule[]): LoginModule[] {
  try {
    return parse();
  } catch (error) {
    return ignoreOperational(error) ?? [];
  }
}
