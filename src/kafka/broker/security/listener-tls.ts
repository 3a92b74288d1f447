import type { Host } from "../../../host/host.ts";
import { Reloader } from "../../../host/tls/reloader.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { ClientTls } from "../../client/security.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import { listenerConfig } from "../../config/listener-keys.ts";
import type { Endpoint } from "../../config/listeners.ts";
import type { ListenerTls } from "../../network/secure-accept.ts";
import { usesTls } from "../../protocol/security-protocol.ts";
import { credentialsProblem } from "../../security/tls/own-certificate.ts";
import { parseMappingRules } from "../../security/tls/principal-mapping.ts";
import { inputsOf, loadCredentials, verifiesHostName } from "../../security/tls/ssl-settings.ts";
import type { BrokerSettings } from "../settings/broker-settings.ts";

type Loaded = ListenerTls & ClientTls;

/** The TLS settings of a broker's listeners. They follow dynamic configs and changes of the stores' files. */
export class BrokerTls {
  readonly #host: Host;
  readonly #listeners = new Map<string, Reloader<Loaded>>();

  private constructor(host: Host) {
    this.#host = host;
  }

  /** Throws ERR_LISTENER. */
  static async load(host: Host, settings: BrokerSettings): Promise<BrokerTls> {
    const tls = new BrokerTls(host);
    try {
      for (const endpoint of tlsListeners(settings.config)) {
        const { listenerName } = endpoint;
        const reloader = await Reloader.start<Loaded>({
          host,
          log: host.log.child("tls"),
          fields: { listener: listenerName },
          inputs: () => inputsOf(listenerConfig(settings.config, listenerName)),
          load: (previous) => loadListener(host, settings.config, endpoint, previous),
        });
        tls.#listeners.set(listenerName, reloader);
      }
    } catch (error) {
      tls.close();
      throw error;
    }
    settings.observe({
      concerns: (name) => /(^|\.)ssl\.|^listener(s$|\.security\.)/.test(name),
      check: (config) => tls.#check(config),
      changed: () => {
        for (const reloader of tls.#listeners.values()) void reloader.refresh();
      },
    });
    return tls;
  }

  /** Undefined for a listener without TLS. */
  server(listenerName: string): ListenerTls | undefined {
    return this.#view(listenerName);
  }

  /** For connections to the same listener of other brokers. Undefined for a listener without TLS. */
  client(listenerName: string): ClientTls | undefined {
    return this.#view(listenerName);
  }

  close(): void {
    for (const reloader of this.#listeners.values()) reloader.close();
  }

  #view(listenerName: string): Loaded | undefined {
    const reloader = this.#listeners.get(listenerName);
    return (
      reloader && {
        get credentials() {
          return reloader.current.credentials;
        },
        get clientAuth() {
          return reloader.current.clientAuth;
        },
        get verifiesHostName() {
          return reloader.current.verifiesHostName;
        },
        principalNameOf: (subject) => reloader.current.principalNameOf(subject),
      }
    );
  }

  async #check(config: BrokerConfig): Promise<void> {
    for (const endpoint of tlsListeners(config))
      await loadListener(this.#host, config, endpoint, this.#listeners.get(endpoint.listenerName)?.current);
  }
}

function tlsListeners({ listeners }: BrokerConfig): Endpoint[] {
  return listeners.filter(({ securityProtocol }) => usesTls(securityProtocol));
}

async function loadListener(
  host: Host,
  config: BrokerConfig,
  { listenerName, securityProtocol }: Endpoint,
  previous: Loaded | undefined,
): Promise<Loaded> {
  const unusable = (problem: string): OperationalError =>
    new OperationalError("ERR_LISTENER", `listener ${listenerName} can't use TLS: ${problem}`);
  const own = listenerConfig(config, listenerName);
  const credentials = await loadCredentials(host, own).catch((error: unknown) => {
    throw error instanceof OperationalError ? unusable(error.message) : error;
  });
  const problem = credentialsProblem(credentials, {
    previous: previous?.credentials,
    isInterBroker: listenerName === config.interBrokerListenerName,
    wallMs: host.clock.wallMs(),
  });
  if (problem !== undefined) throw unusable(problem);
  // Kafka 2.7 never asks SASL clients for a certificate. Since 2.8 (KIP-684), the listener's own setting does.
  const asks =
    securityProtocol === "SSL" ||
    config.listenerOverrides.some((one) => one.listenerName === listenerName && one.key === "ssl.client.auth");
  return {
    credentials,
    clientAuth: asks ? own.sslClientAuth : "none",
    verifiesHostName: verifiesHostName(own),
    principalNameOf: parseMappingRules(securityProtocol === "SSL" ? own.sslPrincipalMappingRules : "DEFAULT"),
  };
}
