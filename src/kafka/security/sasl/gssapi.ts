import type { Kerberos } from "../../../host/kerberos.ts";
import { isKerberosError, isKerberosUnavailable, REFUSED_TICKET_ADVICE } from "../../../host/kerberos/errors.ts";
import { answerGssapi, GssapiServer } from "../../../host/kerberos/gssapi.ts";
import { kerberosClientOf, kerberosServiceOf } from "../../../host/kerberos/login-module.ts";
import { errorCode, toError } from "../../../lib/error.ts";
import { parseKafkaRules, parsePrincipal } from "../../../lib/java/kerberos-rules.ts";
import type { LoginValues } from "./login-keys.ts";
import { jaasError, kerberosOrigin, optionsOf, type Jaas } from "./login-modules.ts";
import { loginFailure, NO_TOKEN, type ClientLogin, type ServerExchange, type ServerStep } from "./mechanism.ts";

/** Kerberos logins at a broker. Sources: SaslServerAuthenticator.java, KerberosLogin.java. */

export const PRINCIPAL_RULES_KEY = "sasl.kerberos.principal.to.local.rules";

/** Rejects with ERR_CONFIG, ERR_JAAS or ERR_KERBEROS. It needs no KDC. */
export async function gssapiServers(
  kerberos: Kerberos,
  jaas: Jaas,
  ruleTexts: readonly string[],
): Promise<() => ServerExchange> {
  const service = kerberosServiceOf(optionsOf(jaas, "GSSAPI"), kerberosOrigin(jaas));
  const rules = parseKafkaRules(ruleTexts);
  const { defaultRealm } = await kerberos.checkService(service);
  const admit = (name: string): ServerStep => {
    const mapped = userFor(rules, name, defaultRealm);
    return "user" in mapped
      ? { kind: "authenticated", token: NO_TOKEN, user: mapped.user }
      : { kind: "failed", ...mapped };
  };
  return () => {
    const server = new GssapiServer(kerberos, service);
    return (token) =>
      server.evaluate(token).then((step) => (step.kind === "challenge" ? step : admit(step.principal)), failureOf);
  };
}

/** A refusal has a `reason` for the log, and a `message` for the client. */
export function userFor(
  rules: ReturnType<typeof parseKafkaRules>,
  name: string,
  defaultRealm: string,
): { readonly user: string } | { readonly reason: string; readonly message: string } {
  const principal = parsePrincipal(name);
  const mapping = principal === undefined ? { problem: "it has too many parts" } : rules(principal, defaultRealm);
  if ("user" in mapping) return mapping;
  const refusal = `${PRINCIPAL_RULES_KEY} gives no user for ${name}`;
  return { reason: `${refusal}: ${mapping.problem}`, message: `Authentication failed: ${refusal}` };
}

function failureOf(error: unknown): ServerStep {
  if (!isKerberosError(error)) throw error;
  return { kind: "failed", reason: error.message, isTemporary: isKerberosUnavailable(error) };
}

/** Throws ERR_CONFIG or ERR_JAAS. */
export function gssapiLogin(kerberos: Kerberos, jaas: Jaas, values: LoginValues): ClientLogin {
  const client = kerberosClientOf(optionsOf(jaas, "GSSAPI"), kerberosOrigin(jaas), {
    windowFactor: values.saslKerberosTicketRenewWindowFactor,
    jitter: values.saslKerberosTicketRenewJitter,
    retryMs: values.saslKerberosMinTimeBeforeRelogin,
  });
  const service = serviceNameOf(jaas, values);
  return async (send, host) => {
    const context = await kerberos.initiate(client, { service, host, canonicalizes: "address" });
    const challenge = await send(context.token).catch((error: unknown) => {
      if (errorCode(error) !== "SASL_AUTHENTICATION_FAILED") throw error;
      kerberos.reportRefusal(client);
      throw loginFailure(`${toError(error).message}; the broker refused the ticket, and ${REFUSED_TICKET_ADVICE}`);
    });
    await send(await answerGssapi(kerberos, context, challenge));
  };
}

/** Throws ERR_CONFIG if the two places that can set it disagree. */
export function serviceNameOf(jaas: Jaas, { saslKerberosServiceName: configured }: LoginValues): string {
  const option = optionsOf(jaas, "GSSAPI").get("serviceName");
  if (option !== undefined && configured !== undefined && option !== configured)
    throw jaasError(jaas, `serviceName is ${option}, but sasl.kerberos.service.name is ${configured}; remove one`);
  // Java has no default. This is librdkafka's.
  return option ?? configured ?? "kafka";
}
