import type { Host } from "../../host/host.ts";
import { isWildcardAddress } from "../../host/net.ts";
import type { ClientAuth } from "../../host/tls.ts";
import { watchExpiry } from "../../host/tls/expiry-watch.ts";
import type { PortUse } from "../../host/tls/self-check.ts";
import { OperationalError } from "../../lib/error.ts";
import { JAAS_FILE_PROPERTY, type JaasFile } from "../../lib/java/jaas-file.ts";
import type { MemberConfig } from "../config/member-config.ts";
import { slipsIn } from "./logins.ts";
import { clientUsers, memberJaasFile, peerLogin, peerUsers } from "./member-sasl.ts";
import type { QuorumSecurity, QuorumTls } from "./quorum-network.ts";
import type { SaslUsers } from "./sasl.ts";
import { credentialSource, type CredentialSource, type TlsSettings } from "./stores.ts";

/** What a member needs to authenticate clients and peers, read from the files that its config names. */
export interface MemberSecurity {
  readonly clientTls: { readonly credentials: CredentialSource; readonly clientAuth: ClientAuth } | undefined;
  /** The clients' SASL users; undefined if the JAAS file has no section for them. */
  readonly users: SaslUsers | undefined;
  readonly quorum: QuorumSecurity | undefined;
  /** Stops reloading and watching the stores. */
  close(): void;
}

/**
 * Starts a member with its security, which is closed if the start fails. Throws ERR_JAAS, ERR_KERBEROS, ERR_TLS_STORE or
 * ERR_TLS_SETTINGS.
 */
export async function withMemberSecurity<T>(
  host: Host,
  config: MemberConfig,
  start: (security: MemberSecurity) => Promise<T>,
): Promise<T> {
  const opened = new Map<string, CredentialSource>();
  let stopWatching: (() => void) | undefined;
  const close = (): void => {
    stopWatching?.();
    for (const source of opened.values()) source.close();
  };
  const open: OpenStores = async (prefix) => {
    const source = await credentialSource(
      host,
      tlsSettings(config, prefix),
      portUse(config, prefix),
      config.sslQuorumReloadCertFiles,
    );
    opened.set(prefix === "ssl" ? "ZooKeeper's client port" : "ZooKeeper's quorum", source);
    return source;
  };
  try {
    const loaded = await load(host, config, open);
    if (opened.size > 0)
      stopWatching = watchExpiry(host, () => [...opened].map(([use, { current }]) => [use, current]));
    return await start({ ...loaded, close });
  } catch (error) {
    close();
    throw error;
  }
}

type OpenStores = (prefix: "ssl" | "sslQuorum") => Promise<CredentialSource>;

async function load(host: Host, config: MemberConfig, open: OpenStores): Promise<Omit<MemberSecurity, "close">> {
  const jaas = await memberJaasFile(host, config);
  for (const slip of slipsIn(jaas)) host.log.warn(slip);
  const users = await clientUsers(host, config, jaas);
  if (config.sessionRequireClientSASLAuth && users === undefined)
    throw missingSection(jaas, config.saslServerconfig, "sessionRequireClientSASLAuth");
  const clientTls =
    config.secureClientPort === 0 && !config.clientPortUnification
      ? undefined
      : { credentials: await open("ssl"), clientAuth: config.sslClientAuth };
  return {
    clientTls,
    users,
    quorum: config.mode === "quorum" ? await quorumSecurity(host, config, jaas, open) : undefined,
  };
}

async function quorumSecurity(
  host: Host,
  config: MemberConfig,
  jaas: JaasFile | undefined,
  open: OpenStores,
): Promise<QuorumSecurity | undefined> {
  const tls: QuorumTls | undefined =
    config.sslQuorum || config.portUnification
      ? {
          credentials: await open("sslQuorum"),
          dials: config.sslQuorum,
          allowsPlaintext: config.portUnification,
          clientAuth: config.sslQuorumClientAuth,
          verifiesHostName: config.sslQuorumHostnameVerification,
        }
      : undefined;
  const [accepting, dialling] = [config.quorumAuthServerSaslLoginContext, config.quorumAuthLearnerSaslLoginContext];
  const users = config.quorumAuthEnableSasl ? await peerUsers(host, config, jaas) : undefined;
  const login = config.quorumAuthLearnerRequireSasl ? peerLogin(config, jaas) : undefined;
  if (config.quorumAuthEnableSasl && users === undefined)
    throw missingSection(jaas, accepting, "quorum.auth.enableSasl");
  if (config.quorumAuthLearnerRequireSasl && login === undefined)
    throw missingSection(jaas, dialling, "quorum.auth.learnerRequireSasl");
  if (tls === undefined && users === undefined) return undefined;
  const timeoutMs = config.tickTime * config.syncLimit;
  const memberHosts = config.ensemble.members.map((member) => member.host);
  return { tls, users, memberHosts, login, requiresSasl: config.quorumAuthServerRequireSasl, timeoutMs };
}

export function portUse(config: MemberConfig, prefix: "ssl" | "sslQuorum"): PortUse {
  const host = prefix === "sslQuorum" && config.sslQuorumHostnameVerification ? config.self?.host : undefined;
  return {
    isForPeers: prefix === "sslQuorum",
    clientAuth: config[`${prefix}ClientAuth`],
    // A member's own line may have a wildcard address, which tells nothing about its name.
    expected:
      host === undefined || isWildcardAddress(host) ? undefined : { host, setting: "this member's server line" },
  };
}

export function tlsSettings(config: MemberConfig, prefix: "ssl" | "sslQuorum"): TlsSettings {
  const name = prefix === "ssl" ? "ssl" : "ssl.quorum";
  return {
    keyStore: {
      setting: `${name}.keyStore.location`,
      path: config[`${prefix}KeyStoreLocation`],
      password: config[`${prefix}KeyStorePassword`],
    },
    trustStore: {
      setting: `${name}.trustStore.location`,
      path: config[`${prefix}TrustStoreLocation`],
      password: config[`${prefix}TrustStorePassword`],
    },
    allowsWeak: config.odradekSslAllowWeakCertificates,
    protocol: config[`${prefix}Protocol`],
    enabledProtocols: config[`${prefix}EnabledProtocols`],
    cipherSuites: config[`${prefix}Ciphersuites`],
  };
}

function missingSection(jaas: JaasFile | undefined, section: string, key: string): OperationalError {
  const remedy =
    jaas === undefined ? `name a JAAS file with -D${JAAS_FILE_PROPERTY} in KAFKA_OPTS` : `add it to ${jaas.path}`;
  return new OperationalError("ERR_JAAS", `${key}=true needs the JAAS section ${section}: ${remedy}`);
}
