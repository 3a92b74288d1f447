import type { Host } from "../../host/host.ts";
import { tlsVersions, type TlsCredentials } from "../../host/tls.ts";
import { loadTrustedOrDefault, type TrustHost } from "../../host/tls/default-trust.ts";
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

export function isSet(store: Store): store is Store & { readonly path: string } {
  return store.path !== undefined && store.path !== "";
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

const REREAD_MS = 10_000;

/**
 * Returns the credentials for a new connection. With `rereads`, renewed files are picked up as connections are made. A
 * member never connects to itself, so a failed handshake with its own stores does not stop the start.
 */
export async function credentialSource(
  host: Pick<Host, "disk" | "tls" | "clock" | "log">,
  settings: TlsSettings,
  use: PortUse,
  rereads: boolean,
): Promise<() => Promise<TlsCredentials>> {
  const load = async (previous?: TlsCredentials): Promise<TlsCredentials> => {
    const next = await loadCredentials(host, settings);
    if (previous !== undefined && certificatesOf(previous) === certificatesOf(next)) return previous;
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
  let current = Promise.resolve(await load());
  let readAt = host.clock.monotonicMs();
  return () => {
    if (!rereads || host.clock.monotonicMs() - readAt < REREAD_MS) return current;
    readAt = host.clock.monotonicMs();
    current = current.then((previous) =>
      load(previous).catch((error: unknown) => {
        host.log.warn("Failed to reload the TLS stores; the previous certificates stay in use", { error });
        return previous;
      }),
    );
    return current;
  };
}

function certificatesOf({ identity, trusted }: TlsCredentials): string {
  return JSON.stringify([identity?.chain, trusted]);
}
