import type { Host } from "../../../host/host.ts";
import type { ClientTls } from "../../../host/tls.ts";
import { watchExpiry, type CredentialUses } from "../../../host/tls/expiry-watch.ts";
import { Reloader } from "../../../host/tls/reloader.ts";
import { problemText } from "../../../host/tls/remedies.ts";
import { checkOwnPort, failsAlike, logSelfCheck, type PortUse, type SelfCheck } from "../../../host/tls/self-check.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import { listenerConfig } from "../../config/listener-keys.ts";
import { listenerUse, loadListenerCredentials } from "../../config/listener-tls-use.ts";
import type { ListenerTls } from "../../network/secure-accept.ts";
import type { Endpoint } from "../../protocol/endpoint.ts";
import { usesTls } from "../../protocol/security-protocol.ts";
import { replacementProblem } from "../../security/tls/own-certificate.ts";
import { parseMappingRules } from "../../security/tls/principal-mapping.ts";
import { inputsOf, verifiesHostName } from "../../security/tls/ssl-settings.ts";
import type { BrokerSettings } from "../settings/broker-settings.ts";

type BothSides = ListenerTls & ClientTls;
type Loaded = BothSides & { readonly use: PortUse; readonly check: SelfCheck };

/** The TLS settings of a broker's listeners. They follow dynamic configs and changes of the stores' files. */
export class BrokerTls {
  readonly #host: Host;
  readonly #settings: BrokerSettings;
  readonly #listeners = new Map<string, Reloader<Loaded>>();
  #startWatch: (() => () => void) | undefined;
  #stopWatch: (() => void) | undefined;

  private constructor(host: Host, settings: BrokerSettings) {
    this.#host = host;
    this.#settings = settings;
  }

  /** Throws ERR_LISTENER. */
  static async load(host: Host, settings: BrokerSettings): Promise<BrokerTls> {
    const tls = new BrokerTls(host, settings);
    try {
      for (const endpoint of settings.config.listeners) await tls.add(endpoint);
    } catch (error) {
      tls.close();
      throw error;
    }
    settings.observe({
      concerns: (name) => /(^|\.)ssl\.|^(advertised\.)?listener(s$|\.security\.)/.test(name),
      check: (config) => tls.#check(config),
      changed: () => {
        for (const { listenerName } of settings.config.listeners) void tls.#listeners.get(listenerName)?.refresh();
      },
    });
    return tls;
  }

  /** Does nothing for a listener without TLS, or for one that is already there. Throws ERR_LISTENER. */
  async add(endpoint: Endpoint): Promise<void> {
    const { listenerName } = endpoint;
    if (!usesTls(endpoint.securityProtocol) || this.#listeners.has(listenerName)) return;
    const [host, settings] = [this.#host, this.#settings];
    const [log, fields] = [host.log.child("tls"), { listener: listenerName }];
    const reloader = await Reloader.start<Loaded>({
      host,
      log,
      fields,
      inputs: () => inputsOf(listenerConfig(settings.config, listenerName)),
      load: async (previous) => {
        const loaded = await loadListener(host, settings.config, endpoint, previous);
        logSelfCheck(log, fields, loaded.check);
        return loaded;
      },
    });
    this.#listeners.set(listenerName, reloader);
    this.#stopWatch ??= this.#startWatch?.();
  }

  remove(listenerName: string): void {
    this.#listeners.get(listenerName)?.close();
    this.#listeners.delete(listenerName);
  }

  /** Undefined for a listener without TLS. */
  server(listenerName: string): ListenerTls | undefined {
    return this.#view(listenerName);
  }

  /** For connections to the same listener of other brokers. Undefined for a listener without TLS. */
  client(listenerName: string): ClientTls | undefined {
    return this.#view(listenerName);
  }

  /** The credentials in use, by listener name. */
  *credentials(): Iterable<readonly [listenerName: string, credentials: ListenerTls["credentials"]]> {
    for (const [listenerName, { current }] of this.#listeners) yield [listenerName, current.credentials];
  }

  /** Logs the listeners' certificates, and that for ZooKeeper, if they expire soon. It begins once there is one. */
  watchExpiry(zookeeper: ClientTls | undefined): void {
    const uses: CredentialUses = () => [
      ...[...this.credentials()].map(([name, credentials]) => [`the listener ${name}`, credentials] as const),
      ["the broker's ZooKeeper client", zookeeper?.credentials],
    ];
    this.#startWatch = () => watchExpiry(this.#host, uses, zookeeper?.refresh);
    if (zookeeper !== undefined || this.#listeners.size > 0) this.#stopWatch = this.#startWatch();
  }

  close(): void {
    this.#stopWatch?.();
    for (const reloader of this.#listeners.values()) reloader.close();
  }

  #view(listenerName: string): BothSides | undefined {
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

/**
 * A failed handshake stops the start only on the inter-broker listener, without which the broker serves nobody. A
 * reload is refused on any listener if it would cause the failure.
 */
async function loadListener(
  host: Host,
  config: BrokerConfig,
  endpoint: Endpoint,
  previous: Loaded | undefined,
): Promise<Loaded> {
  const { listenerName, securityProtocol } = endpoint;
  const unusable = (problem: string): OperationalError =>
    new OperationalError("ERR_LISTENER", `listener ${listenerName} can't use TLS: ${problem}`);
  const own = listenerConfig(config, listenerName);
  const credentials = await loadListenerCredentials(host, config, endpoint).catch((error: unknown) => {
    throw error instanceof OperationalError ? unusable(error.message) : error;
  });
  const use = listenerUse(host, config, endpoint);
  const check = await checkOwnPort(host, credentials, use);
  const { failure } = check;
  if (failure !== undefined) {
    // A listener for clients may get its new host name before the certificate for it.
    const isTolerated =
      previous === undefined
        ? !use.isForPeers
        : await failsAlike(host, previous.credentials, use.isForPeers ? previous.use : use, failure);
    if (!isTolerated) throw unusable(problemText(failure));
  }
  const problem = previous && use.isForPeers ? replacementProblem(previous.credentials, credentials, own) : undefined;
  if (problem !== undefined) throw unusable(`${credentials.identity?.keyStore?.name}: ${problem}`);
  return {
    credentials,
    use,
    check,
    clientAuth: use.clientAuth,
    verifiesHostName: verifiesHostName(own),
    principalNameOf: parseMappingRules(securityProtocol === "SSL" ? own.sslPrincipalMappingRules : "DEFAULT"),
  };
}
