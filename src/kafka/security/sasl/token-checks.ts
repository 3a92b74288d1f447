import { handlerClasses } from "./login-keys.ts";

/** How an OAUTHBEARER listener checks tokens. Brokers, `odradek doctor` and deploy all decide it here. */

export const KEY_SET_URL = "sasl.oauthbearer.jwks.endpoint.url";

/** The values that apply to the listener's OAUTHBEARER mechanism. */
interface TokenSettings {
  readonly saslOauthbearerJwksEndpointUrl: string | undefined;
  readonly saslServerCallbackHandlerClass: string | undefined;
}

/**
 * Apache Kafka accepts unsigned tokens unless it is told otherwise, so one forgotten line lets anyone be any user. The JAAS
 * option unsecuredLoginStringClaim_sub does not ask for them: many files for signed tokens have it only to satisfy Kafka.
 */
export function tokenCheck(settings: TokenSettings): "signed" | "unsigned" | "missing" {
  if (settings.saslOauthbearerJwksEndpointUrl !== undefined) return "signed";
  return handlerClasses.unsecuredValidator.includes(settings.saslServerCallbackHandlerClass ?? "")
    ? "unsigned"
    : "missing";
}

/** The line of server.properties that asks for unsigned tokens. */
export function unsignedTokensLine(listenerName: string): string {
  const key = `listener.name.${listenerName.toLowerCase()}.oauthbearer.sasl.server.callback.handler.class`;
  return `${key}=${handlerClasses.unsecuredValidator[0]}`;
}

export function missingTokenCheck(listenerName: string): string {
  return (
    `listener ${listenerName} needs ${KEY_SET_URL} to check OAUTHBEARER tokens. ` +
    `To accept unsigned tokens instead, with which anyone can be any user, add ${unsignedTokensLine(listenerName)}`
  );
}
