import type { Host } from "../../../host/host.ts";
import { Secret } from "../../../lib/config/key.ts";
import { OperationalError } from "../../../lib/error.ts";
import { JAAS_FILE_PROPERTY, type JaasFile } from "../../../lib/jaas-file.ts";
import { parseLoginModule } from "../../../lib/jaas.ts";
import { clientSasl } from "../../client/sasl-login.ts";
import type { ClientSasl } from "../../client/security.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import { listenerConfig } from "../../config/listener-keys.ts";
import type { ListenerSasl, ServedMechanism } from "../../network/sasl-session.ts";
import { usesSasl } from "../../protocol/security-protocol.ts";
import { handlerClasses, providerTimeoutMs } from "../../security/sasl/login-keys.ts";
import { checkJaas, optionsOf, serverSection, wholeOption, type Jaas } from "../../security/sasl/login-modules.ts";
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

const KEY_SET_URL = "sasl.oauthbearer.jwks.endpoint.url";

export interface BrokerSaslOptions {
  readonly host: Host;
  readonly config: BrokerConfig;
  readonly jaasFile: JaasFile | undefined;
  readonly users: EntityConfigs;
}

/** The SASL mechanisms of a broker's listeners, and its own login at other brokers. */
export class BrokerSasl {
  readonly #options: BrokerSaslOptions;
  readonly #listeners = new Map<string, ListenerSasl>();
  readonly #validators: SignedTokenValidator[] = [];

  constructor(options: BrokerSaslOptions) {
    this.#options = options;
  }

  /** Rejects with ERR_CONFIG, ERR_JAAS or ERR_IDENTITY_PROVIDER. */
  async load(): Promise<void> {
    const { config } = this.#options;
    for (const { listenerName, securityProtocol } of config.listeners) {
      if (!usesSasl(securityProtocol)) continue;
      const { saslEnabledMechanisms, saslServerMaxReceiveSize } = listenerConfig(config, listenerName);
      const mechanisms = new Map<string, ServedMechanism>();
      for (const mechanism of new Set(saslEnabledMechanisms.filter(isMechanism))) {
        const own = listenerConfig(config, listenerName, mechanism);
        const start = await this.#exchanges(listenerName, mechanism, own);
        mechanisms.set(mechanism, { start, sessionMsMax: own.connectionsMaxReauthMs });
      }
      this.#listeners.set(listenerName, {
        mechanisms,
        frameBytesMax: Math.min(saslServerMaxReceiveSize, config.socketRequestMaxBytes),
        failureDelayMs: config.connectionFailedAuthenticationDelayMs,
      });
    }
  }

  /** Undefined for a listener without SASL. */
  server(listenerName: string): ListenerSasl | undefined {
    return this.#listeners.get(listenerName);
  }

  /** For connections to the same listener of other brokers. Undefined for a listener without SASL. */
  client(listenerName: string): ClientSasl | undefined {
    const { host, config } = this.#options;
    if (!this.#listeners.has(listenerName)) return undefined;
    const mechanism = listenerConfig(config, listenerName).saslMechanismInterBrokerProtocol as Mechanism;
    const values = listenerConfig(config, listenerName, mechanism);
    return clientSasl(mechanism, createLogin(host, mechanism, this.#jaas(listenerName, mechanism), values));
  }

  close(): void {
    for (const validator of this.#validators) validator.close();
  }

  async #exchanges(listenerName: string, mechanism: Mechanism, config: BrokerConfig): Promise<() => ServerExchange> {
    const { host, users } = this.#options;
    const jaas = this.#jaas(listenerName, mechanism);
    if (isScram(mechanism))
      return () =>
        scramServer(
          mechanism,
          (user) => decodeCredential(users.get(sanitizeName(user))?.get(mechanism) ?? ""),
          host.random,
        );
    if (mechanism === "PLAIN") {
      const options = optionsOf(jaas, mechanism);
      return () => plainServer((user) => options.get(`user_${user}`));
    }
    const validate = await this.#validator(listenerName, jaas, config);
    return () => oauthBearerServer(validate);
  }

  /** Any config for signed tokens rules out unsecured ones, which Kafka would accept until a handler class is set. */
  async #validator(listenerName: string, jaas: Jaas, config: BrokerConfig): Promise<TokenValidator> {
    const { host } = this.#options;
    const log = host.log.child("sasl");
    const url = config.saslOauthbearerJwksEndpointUrl;
    const audiences = config.saslOauthbearerExpectedAudience ?? [];
    const issuer = config.saslOauthbearerExpectedIssuer;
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
        audiences,
        issuer,
        clockSkewSeconds: config.saslOauthbearerClockSkewSeconds,
        userClaim: config.saslOauthbearerSubClaimName,
        scopeClaim: config.saslOauthbearerScopeClaimName,
      });
      this.#validators.push(validator);
      return (token) => validator.validate(token);
    }
    const handler = config.saslServerCallbackHandlerClass ?? "";
    const isUnsecured = handlerClasses.unsecuredValidator.includes(handler);
    if (!isUnsecured && (handler !== "" || audiences.length > 0 || issuer !== undefined))
      throw new OperationalError("ERR_CONFIG", `listener ${listenerName} needs ${KEY_SET_URL} to check signed tokens`);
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

  /** The mechanism's own setting, or else the file's section. */
  #jaas(listenerName: string, mechanism: Mechanism): Jaas {
    const { config, jaasFile } = this.#options;
    const [listener, prefix] = [listenerName.toLowerCase(), mechanism.toLowerCase()];
    const key = `listener.name.${listener}.${prefix}.sasl.jaas.config`;
    const setting = config.listenerOverrides.findLast(
      (one) => one.listenerName === listenerName && one.mechanism === prefix && one.key === "sasl.jaas.config",
    )?.value;
    if (setting instanceof Secret)
      return checkJaas({ origin: key, modules: [parseLoginModule(setting.reveal(), key)] });
    const section = serverSection(jaasFile, listenerName);
    if (section !== undefined) return checkJaas(section);
    const file = jaasFile?.path ?? `the file that -D${JAAS_FILE_PROPERTY} names in KAFKA_OPTS`;
    return { origin: `set ${key}, or KafkaServer in ${file}`, modules: [] };
  }
}
