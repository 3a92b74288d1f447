import { isDeepStrictEqual } from "node:util";
import type { Host } from "../../../host/host.ts";
import { assertNever, must } from "../../../lib/assert.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { JaasFile } from "../../../lib/java/jaas-file.ts";
import { clientSasl } from "../../client/connection/sasl-login.ts";
import type { ClientSasl } from "../../client/connection/security.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import { saslInputs } from "../../config/listener-changes.ts";
import { listenerJaas } from "../../config/listener-jaas.ts";
import { listenerConfig } from "../../config/listener-keys.ts";
import { KEY_SET_URL, missingTokenCheck, tokenCheck } from "../../security/sasl/token-checks.ts";
import type { ListenerSasl, ServedMechanism } from "../../network/sasl-session.ts";
import type { Endpoint } from "../../protocol/endpoint.ts";
import { usesSasl } from "../../protocol/security-protocol.ts";
import { gssapiServers } from "../../security/sasl/gssapi.ts";
import { PREFIXED_VALIDATOR, providerTimeoutMs } from "../../security/sasl/login-keys.ts";
import { omitsKerberos, optionsOf, wholeOption, type Jaas } from "../../security/sasl/login-modules.ts";
import { createLogin } from "../../security/sasl/login.ts";
import { isMechanism, isScram, type Mechanism, type ServerExchange } from "../../security/sasl/mechanism.ts";
import { oauthBearerServer, scopesOf, type TokenValidator } from "../../security/sasl/oauthbearer.ts";
import { plainServer } from "../../security/sasl/plain.ts";
import { decodeCredential } from "../../security/sasl/scram-credential.ts";
import { scramServer } from "../../security/sasl/scram.ts";
import { SignedTokenValidator } from "../../security/sasl/signed-token.ts";
import { unsecuredValidator } from "../../security/sasl/unsecured-token.ts";
import { sanitizeName } from "../../znodes/names.ts";
import type { EntityConfigs } from "../settings/entity-configs.ts";
import { ScramSessions } from "./scram-sessions.ts";

export interface BrokerSaslOptions {
  readonly host: Host;
  readonly users: EntityConfigs;
  jaasFile(): Promise<JaasFile | undefined>;
}

/** The SASL mechanisms of a broker's listeners, and its own login at other brokers. */
export class BrokerSasl {
  readonly scramSessions: ScramSessions;
  readonly #options: BrokerSaslOptions;
  /** The views that `server` and `client` return keep an entry, whose content a reload replaces. */
  readonly #listeners = new Map<string, { current: ListenerLogins }>();

  constructor(options: BrokerSaslOptions) {
    this.#options = options;
    this.scramSessions = new ScramSessions(options.users);
  }

  /**
   * Loads a listener's mechanisms if it is new or its configs have changed. They apply to later logins.
   * Rejects with ERR_CONFIG, ERR_JAAS, ERR_KERBEROS or ERR_IDENTITY_PROVIDER.
   */
  async load(config: BrokerConfig, endpoint: Endpoint): Promise<void> {
    const current = await this.#loadChanged(config, endpoint);
    if (current === undefined) return;
    const entry = this.#listeners.get(endpoint.listenerName);
    entry?.current.close();
    if (entry === undefined) this.#listeners.set(endpoint.listenerName, { current });
    else entry.current = current;
  }

  /** Rejects as `load` would, and changes nothing. */
  async check(config: BrokerConfig, endpoint: Endpoint): Promise<void> {
    (await this.#loadChanged(config, endpoint))?.close();
  }

  remove(listenerName: string): void {
    this.#listeners.get(listenerName)?.current.close();
    this.#listeners.delete(listenerName);
  }

  /** Undefined for a listener without SASL. */
  server(listenerName: string): ListenerSasl | undefined {
    const entry = this.#listeners.get(listenerName);
    return (
      entry && {
        ...entry.current.limits,
        get mechanisms() {
          return entry.current.mechanisms;
        },
      }
    );
  }

  /** For connections to the inter-broker listener of other brokers. Undefined if it does not use SASL. */
  client(listenerName: string): ClientSasl | undefined {
    const entry = this.#listeners.get(listenerName);
    return entry && { authenticate: (send, at) => must(entry.current.client, "own login").authenticate(send, at) };
  }

  close(): void {
    for (const { current } of this.#listeners.values()) current.close();
  }

  async #loadChanged(config: BrokerConfig, endpoint: Endpoint): Promise<ListenerLogins | undefined> {
    const { listenerName, securityProtocol } = endpoint;
    if (!usesSasl(securityProtocol)) return undefined;
    const loaded = this.#listeners.get(listenerName)?.current.config;
    if (loaded && isDeepStrictEqual(saslInputs(loaded, listenerName), saslInputs(config, listenerName)))
      return undefined;
    const logins = new ListenerLogins(this.#options, config, await this.#options.jaasFile());
    try {
      await logins.load(listenerName, this.scramSessions);
    } catch (error) {
      logins.close();
      throw error;
    }
    return logins;
  }
}

/** One listener's mechanisms under one config. */
class ListenerLogins {
  readonly config: BrokerConfig;
  readonly mechanisms = new Map<string, ServedMechanism>();
  limits: Omit<ListenerSasl, "mechanisms"> = { frameBytesMax: 0, failureDelayMs: 0 };
  /** Set for the inter-broker listener. */
  client: ClientSasl | undefined;
  readonly #options: BrokerSaslOptions;
  readonly #jaasFile: JaasFile | undefined;
  readonly #validators: SignedTokenValidator[] = [];

  constructor(options: BrokerSaslOptions, config: BrokerConfig, jaasFile: JaasFile | undefined) {
    this.#options = options;
    this.config = config;
    this.#jaasFile = jaasFile;
  }

  async load(listenerName: string, scramSessions: ScramSessions): Promise<void> {
    const { config } = this;
    const values = listenerConfig(config, listenerName);
    for (const mechanism of new Set(values.saslEnabledMechanisms.filter(isMechanism))) {
      if (mechanism === "GSSAPI" && omitsKerberos(this.#jaas(listenerName, mechanism), values.saslEnabledMechanisms))
        continue;
      const own = listenerConfig(config, listenerName, mechanism);
      const start = await this.#exchanges(listenerName, mechanism, own);
      const watchUser = isScram(mechanism) ? scramSessions.watch.bind(scramSessions, mechanism) : undefined;
      this.mechanisms.set(mechanism, { start, watchUser, sessionMsMax: own.connectionsMaxReauthMs });
    }
    this.limits = {
      frameBytesMax: Math.min(values.saslServerMaxReceiveSize, config.socketRequestMaxBytes),
      failureDelayMs: config.connectionFailedAuthenticationDelayMs,
    };
    if (listenerName !== config.interBrokerListenerName) return;
    const mechanism = values.saslMechanismInterBrokerProtocol as Mechanism;
    const [jaas, own] = [this.#jaas(listenerName, mechanism), listenerConfig(config, listenerName, mechanism)];
    this.client = clientSasl(mechanism, createLogin(this.#options.host, mechanism, jaas, own));
  }

  close(): void {
    for (const validator of this.#validators) validator.close();
  }

  async #exchanges(listenerName: string, mechanism: Mechanism, config: BrokerConfig): Promise<() => ServerExchange> {
    const { host, users } = this.#options;
    const jaas = this.#jaas(listenerName, mechanism);
    switch (mechanism) {
      case "SCRAM-SHA-256":
      case "SCRAM-SHA-512":
        return () =>
          scramServer(
            mechanism,
            (user) => decodeCredential(users.get(sanitizeName(user))?.get(mechanism) ?? ""),
            host.random,
            (user) => users.knows(sanitizeName(user)),
          );
      case "PLAIN": {
        const options = optionsOf(jaas, mechanism);
        return () => plainServer((user) => options.get(`user_${user}`));
      }
      case "OAUTHBEARER": {
        const validate = await this.#validator(listenerName, jaas, config);
        const isPrefixed = config.saslServerCallbackHandlerClass === PREFIXED_VALIDATOR.className;
        return () => oauthBearerServer(validate, isPrefixed ? PREFIXED_VALIDATOR.prefix : "");
      }
      case "GSSAPI":
        return gssapiServers(host.kerberos, jaas, config.saslKerberosPrincipalToLocalRules);
      default:
        return assertNever(mechanism);
    }
  }

  async #validator(listenerName: string, jaas: Jaas, config: BrokerConfig): Promise<TokenValidator> {
    const { host } = this.#options;
    const log = host.log.child("sasl");
    const url = config.saslOauthbearerJwksEndpointUrl;
    if (tokenCheck(config) === "missing") throw new OperationalError("ERR_CONFIG", missingTokenCheck(listenerName));
    if (url !== undefined) {
      const validator = await SignedTokenValidator.start(host, log, {
        keySet: {
          key: KEY_SET_URL,
          url,
          timeoutMs: providerTimeoutMs(config),
          backoffMs: config.saslOauthbearerJwksEndpointRetryBackoffMs,
          retryMsMax: config.saslOauthbearerJwksEndpointRetryBackoffMaxMs,
        },
        refreshMs: config.saslOauthbearerJwksEndpointRefreshMs,
        audiences: config.saslOauthbearerExpectedAudience ?? [],
        issuer: config.saslOauthbearerExpectedIssuer,
        clockSkewSeconds: config.saslOauthbearerClockSkewSeconds,
        userClaim: config.saslOauthbearerSubClaimName,
        scopeClaim: config.saslOauthbearerScopeClaimName,
        // A provider's outage must not keep the broker's other listeners closed.
        startsWithoutKeys: config.saslServerCallbackHandlerClass === PREFIXED_VALIDATOR.className,
      });
      this.#validators.push(validator);
      return (token) => validator.validate(token);
    }
    const options = optionsOf(jaas, "OAUTHBEARER");
    log.warn("Accepting unsigned OAUTHBEARER tokens, with which anyone can be any user", {
      listener: listenerName,
      action: `Outside development, set ${KEY_SET_URL}`,
    });
    return unsecuredValidator(host.clock, {
      userClaim: options.get("unsecuredValidatorPrincipalClaimName")?.trim() || "sub",
      scopeClaim: options.get("unsecuredValidatorScopeClaimName")?.trim() || "scope",
      requiredScopes: scopesOf(options.get("unsecuredValidatorRequiredScope")) ?? [],
      clockSkewMs: wholeOption(jaas, options, "unsecuredValidatorAllowableClockSkewMs") ?? 0,
    });
  }

  #jaas(listenerName: string, mechanism: Mechanism): Jaas {
    return listenerJaas(this.config, this.#jaasFile, listenerName, mechanism);
  }
}
