import type { Host } from "../../../host/host.ts";
import { Secret } from "../../../lib/config/key.ts";
import { errorCode, OperationalError, toError } from "../../../lib/error.ts";
import { gssapiLogin } from "./gssapi.ts";
import { isFile } from "./identity-provider.ts";
import { handlerClasses, providerTimeoutMs, type LoginValues } from "./login-keys.ts";
import {
  jaasError,
  loginModuleOf,
  MODULE_CLASSES,
  optionsOf,
  wholeOption,
  withSlip,
  type Jaas,
} from "./login-modules.ts";
import type { ClientLogin, Mechanism, PasswordMechanism } from "./mechanism.ts";
import { isExtension, oauthBearerLogin } from "./oauthbearer.ts";
import { plainLogin } from "./plain.ts";
import { providerTokens, type ProviderTokens } from "./provider-tokens.ts";
import { scramLogin } from "./scram.ts";
import { unsecuredToken, type UnsecuredTokens } from "./unsecured-token.ts";

const TOKEN_URL = "sasl.oauthbearer.token.endpoint.url";
const UNSECURED_LIFETIME_SECONDS = 3600;

type Options = ReadonlyMap<string, string>;

/** Builds the login of a client, or of a broker at other brokers. Throws ERR_CONFIG. */
export function createLogin(host: Host, mechanism: Mechanism, jaas: Jaas, values: LoginValues): ClientLogin {
  const login = loginOf(host, mechanism, jaas, values);
  return (send, brokerHost) =>
    login(send, brokerHost).catch((error: unknown) => {
      const code = errorCode(error);
      throw code === "SASL_AUTHENTICATION_FAILED"
        ? new OperationalError(code, withSlip(jaas, toError(error).message))
        : error;
    });
}

function loginOf(host: Host, mechanism: Mechanism, jaas: Jaas, values: LoginValues): ClientLogin {
  if (mechanism === "GSSAPI") return gssapiLogin(host.kerberos, jaas, values);
  return mechanism === "OAUTHBEARER" ? tokenLogin(host, jaas, values) : passwordLogin(host, mechanism, jaas);
}

function passwordLogin(host: Host, mechanism: PasswordMechanism, jaas: Jaas): ClientLogin {
  const options = loginModuleOf(jaas, mechanism)?.options;
  const [user = "", password = ""] = [options?.get("username"), options?.get("password")];
  if (user === "" || password === "")
    throw jaasError(
      jaas,
      `a login with ${mechanism} needs ${MODULE_CLASSES[mechanism]} with the options username and password`,
    );
  return mechanism === "PLAIN" ? plainLogin(user, password) : scramLogin(host, mechanism, user, password);
}

function tokenLogin(host: Host, jaas: Jaas, values: LoginValues): ClientLogin {
  const options = optionsOf(jaas, "OAUTHBEARER");
  const handler = values.saslLoginCallbackHandlerClass;
  const url = values.saslOauthbearerTokenEndpointUrl;
  if (handler === undefined ? url === undefined : handlerClasses.unsecuredLogin.includes(handler)) {
    const tokens = unsecuredTokens(jaas, options);
    const extensions = extensionsOf(jaas, options, "unsecuredLoginExtension_");
    return oauthBearerLogin(() => unsecuredToken(host.clock.wallMs(), tokens), extensions);
  }
  if (url === undefined) throw new OperationalError("ERR_CONFIG", `${handler} needs ${TOKEN_URL}`);
  const tokens = providerTokens(host, providerSettings(jaas, options, url, values));
  return oauthBearerLogin(tokens, extensionsOf(jaas, options, "extension_"));
}

function providerSettings(jaas: Jaas, options: Options, url: string, values: LoginValues): ProviderTokens {
  const endpoint = {
    key: TOKEN_URL,
    url,
    timeoutMs: providerTimeoutMs(values),
    backoffMs: values.saslLoginRetryBackoffMs,
    retryMsMax: values.saslLoginRetryBackoffMaxMs,
  };
  const clientId = values.saslOauthbearerClientCredentialsClientId ?? options.get("clientId") ?? "";
  const clientSecret =
    values.saslOauthbearerClientCredentialsClientSecret?.reveal() ?? options.get("clientSecret") ?? "";
  if (!isFile(endpoint) && (clientId === "" || clientSecret === ""))
    throw jaasError(jaas, `a login at ${TOKEN_URL} needs the options clientId and clientSecret`);
  return {
    endpoint,
    clientId,
    clientSecret: new Secret(clientSecret),
    urlEncodes: values.saslOauthbearerHeaderUrlencode,
    scope: values.saslOauthbearerScope ?? options.get("scope"),
    refresh: {
      windowFactor: values.saslLoginRefreshWindowFactor,
      windowJitter: values.saslLoginRefreshWindowJitter,
      minPeriodMs: values.saslLoginRefreshMinPeriodSeconds * 1000,
      bufferMs: values.saslLoginRefreshBufferSeconds * 1000,
    },
  };
}

function unsecuredTokens(jaas: Jaas, options: Options): UnsecuredTokens {
  const claims = new Map<string, unknown>([
    ...withPrefix(options, "unsecuredLoginStringClaim_"),
    ...withPrefix(options, "unsecuredLoginNumberClaim_").map(([name, text]) => [name, Number(text)] as const),
    // A list's first character is its separator.
    ...withPrefix(options, "unsecuredLoginListClaim_").map(
      ([name, text]) => [name, text.length < 2 ? [] : text.slice(1).split(text.charAt(0))] as const,
    ),
  ]);
  const userClaim = options.get("unsecuredLoginPrincipalClaimName")?.trim() || "sub";
  if (typeof claims.get(userClaim) !== "string")
    throw jaasError(
      jaas,
      `an OAUTHBEARER login needs ${TOKEN_URL}, or the option unsecuredLoginStringClaim_${userClaim}`,
    );
  if (claims.has("iat") || claims.has("exp"))
    throw jaasError(jaas, "the claims iat and exp can't be set; use unsecuredLoginLifetimeSeconds");
  const lifetimeSeconds = wholeOption(jaas, options, "unsecuredLoginLifetimeSeconds") ?? UNSECURED_LIFETIME_SECONDS;
  return { claims: Object.fromEntries(claims), lifetimeSeconds };
}

function extensionsOf(jaas: Jaas, options: Options, prefix: string): Options {
  const extensions = withPrefix(options, prefix);
  if (!extensions.every(([name, value]) => isExtension(name, value)))
    throw jaasError(jaas, `${prefix}*: expected a name of letters other than auth, and a value of printable ASCII`);
  return new Map(extensions);
}

function withPrefix(options: Options, prefix: string): (readonly [string, string])[] {
  return [...options].flatMap(([name, value]) => (name.startsWith(prefix) ? [[name.slice(prefix.length), value]] : []));
}
