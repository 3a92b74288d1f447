import type { Host } from "../../host/host.ts";
import { tlsVersions, type TlsCredentials } from "../../host/tls.ts";
import { checkClientAuthorities } from "../../host/tls/client-authorities.ts";
import { loadTrustedOrDefault, type TrustHost } from "../../host/tls/default-trust.ts";
import { ownCertificates } from "../../host/tls/expiry.ts";
import { canBeReread, Reloader } from "../../host/tls/reloader.ts";
import { OwnStoreError } from "../../host/tls/remedies.ts";
import { checkOwnPort, failsAlike, logSelfCheck, type PortUse } from "../../host/tls/self-check.ts";
import { loadIdentity } from "../../host/tls/stores.ts";
import type { Secret } from "../../lib/config/key.ts";

export interface Store {
  /** The config that names it, for messages. */
  readonly setting: string;
  readonly path: string | undefined;
  readonly password: Secret | undefined;
}

/** What members and clients configure for TLS, each under its own key names. */
export interface TlsSettings {
  readonly keyStore: Store;
  readonly trustStore: Store;
  readonly allowsWeak: boolean;
  readonly protocol: string;
  readonly enabledProtocols: readonly string[] | undefined;
  readonly cipherSuites: readonly string[] | undefined;
}

function isSet(store: Store): store is Store & { readonly path: string } {
  return store.path !== undefined && store.path !== "";
}

export function pathsOf({ keyStore, trustStore }: TlsSettings): string[] {
  return [keyStore, trustStore].filter(isSet).map(({ path }) => path);
}

/** Throws ERR_TLS_STORE or ERR_TLS_SETTINGS. */
export async function loadCredentials(
  host: TrustHost & Pick<Host, "tls">,
  settings: TlsSettings,
): Promise<TlsCredentials> {
  const { keyStore, trustStore, protocol } = settings;
  const enabled = settings.enabledProtocols ?? (protocol === "TLS" ? ["TLSv1.2", "TLSv1.3"] : [protocol]);
  const credentials: TlsCredentials = {
    identity: isSet(keyStore) ? await loadIdentity(host.disk, [keyStore]) : undefined,
    ...(await loadTrustedOrDefault(host, isSet(trustStore) ? trustStore : undefined)),
    allowsWeak: settings.allowsWeak,
    versions: tlsVersions.filter((version) => enabled.includes(version)),
    cipherSuites: settings.cipherSuites ?? [],
  };
  host.tls.check(credentials);
  return credentials;
}

/** For a member's client port or quorum ports. Throws ERR_TLS_STORE or ERR_TLS_SETTINGS. */
export async function loadPortCredentials(
  host: TrustHost & Pick<Host, "tls">,
  settings: TlsSettings,
  { isForPeers, clientAuth }: PortUse,
): Promise<TlsCredentials> {
  const credentials = await loadCredentials(host, settings);
  checkClientAuthorities(credentials, clientAuth, {
    trustStore: settings.trustStore.setting,
    clientAuth: isForPeers ? "ssl.quorum.clientAuth" : "ssl.clientAuth",
  });
  return credentials;
}

export type CredentialSource = Pick<Reloader<TlsCredentials>, "current" | "close">;

/** Allows for peers whose clocks are ahead. */
const LAST_MINUTES_MS = 5 * 60_000;

/**
 * The credentials for new connections. They follow the stores' files: always with `reloads`, and otherwise once they are
 * about to stop working. A member never connects to itself, so a failed handshake with its own stores does not stop the
 * start.
 */
export async function credentialSource(
  host: Pick<Host, "disk" | "tls" | "clock" | "timers" | "log">,
  settings: TlsSettings,
  use: PortUse,
  reloads: boolean,
): Promise<CredentialSource> {
  const load = async (previous?: TlsCredentials): Promise<TlsCredentials> => {
    const next = await loadPortCredentials(host, settings, use);
    const check = await checkOwnPort(host, next, use);
    if (
      previous !== undefined &&
      check.failure !== undefined &&
      !(await failsAlike(host, previous, use, check.failure))
    )
      throw new OwnStoreError(check.failure);
    logSelfCheck(host.log, {}, check);
    return next;
  };
  const paths = pathsOf(settings);
  if (!reloads && !(await canBeReread(host.disk, paths))) return { current: await load(), close: () => undefined };
  const keeps = (current: TlsCredentials): boolean =>
    !reloads &&
    ownCertificates("", current, host.clock.wallMs()).every(({ remainingMs }) => remainingMs > LAST_MINUTES_MS);
  const fields = { stores: use.isForPeers ? "ssl.quorum" : "ssl" };
  return Reloader.start({ host, log: host.log, fields, inputs: () => ({ settings: "", paths }), load, keeps });
}
