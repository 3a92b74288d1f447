import type { Host } from "../../../host/host.ts";
import type { TlsCredentials } from "../../../host/tls.ts";
import type { ClientTls } from "../../client/security.ts";
import { listenerConfig } from "../../config/listener-keys.ts";
import type { ListenerTls } from "../../network/secure-accept.ts";
import { usesTls } from "../../protocol/security-protocol.ts";
import { loadCredentials, verifiesHostName } from "../../security/tls/ssl-settings.ts";
import type { BrokerSettings } from "../settings/broker-settings.ts";

/** The TLS credentials of a broker's listeners. */
export class BrokerTls {
  readonly #settings: BrokerSettings;
  readonly #credentials = new Map<string, TlsCredentials>();

  private constructor(settings: BrokerSettings) {
    this.#settings = settings;
  }

  static async load(host: Host, settings: BrokerSettings): Promise<BrokerTls> {
    const tls = new BrokerTls(settings);
    for (const { listenerName, securityProtocol } of settings.config.listeners)
      if (usesTls(securityProtocol))
        tls.#credentials.set(listenerName, await loadCredentials(host, listenerConfig(settings.config, listenerName)));
    return tls;
  }

  /** Undefined for a listener without TLS. */
  server(listenerName: string): ListenerTls | undefined {
    const credentials = this.#credentials.get(listenerName);
    const { sslClientAuth } = listenerConfig(this.#settings.config, listenerName);
    return credentials && { credentials, clientAuth: sslClientAuth, principalNameOf: (subject) => subject };
  }

  /** For connections to the same listener of other brokers. Undefined for a listener without TLS. */
  client(listenerName: string): ClientTls | undefined {
    const credentials = this.#credentials.get(listenerName);
    const config = listenerConfig(this.#settings.config, listenerName);
    return credentials && { credentials, verifiesHostName: verifiesHostName(config) };
  }
}
