import { USER_FILE_BYTES_MAX } from "../../../host/disk.ts";
import type { Host } from "../../../host/host.ts";
import { ConfigReading } from "../../../lib/config/read.ts";
import { OperationalError } from "../../../lib/error.ts";
import { loadJaasFile } from "../../../lib/java/jaas-file.ts";
import { parseLoginModule } from "../../../lib/java/jaas.ts";
import type { Environment } from "../../../lib/java/java-options.ts";
import { loginKeys } from "./login-keys.ts";
import { checkJaas, loginModuleOf, mechanismProblem, MODULE_CLASSES, type Jaas } from "./login-modules.ts";
import { createLogin } from "./login.ts";
import { isMechanism, type ClientLogin, type Mechanism } from "./mechanism.ts";

export type ClientHost = Host & { readonly environment?: Environment };

/** librdkafka's properties, and the JAAS option that each stands for. */
const OPTION_KEYS: ReadonlyMap<string, string> = new Map([
  ["sasl.username", "username"],
  ["sasl.password", "password"],
  ["sasl.oauthbearer.client.id", "clientId"],
  ["sasl.oauthbearer.client.secret", "clientSecret"],
  ["sasl.oauthbearer.scope", "scope"],
  ["sasl.kerberos.principal", "principal"],
  ["sasl.kerberos.keytab", "keyTab"],
]);

const LIBRDKAFKA_ORIGIN = "sasl.kerberos.keytab and sasl.kerberos.principal";

const CLIENT_LOGIN_KEYS: readonly string[] = [
  ...Object.keys(loginKeys),
  ...OPTION_KEYS.keys(),
  "sasl.mechanism",
  "sasl.mechanisms",
  "sasl.jaas.config",
  "sasl.oauthbearer.method",
];

/** The properties that `clientLoginOf` reads. As in Java, other SASL properties are ignored. */
export function clientLoginKeys(mechanism = "GSSAPI"): string[] {
  return CLIENT_LOGIN_KEYS.filter((key) => appliesTo(mechanism, key));
}

function appliesTo(mechanism: string, key: string): boolean {
  return mechanism === "GSSAPI" || !key.startsWith("sasl.kerberos.");
}

/** Builds a client's login from its properties, by Java's or librdkafka's names. Throws ERR_CONFIG or ERR_JAAS. */
export async function clientLoginOf(
  host: ClientHost,
  properties: ReadonlyMap<string, string>,
): Promise<{ readonly mechanism: Mechanism; readonly login: ClientLogin; readonly user: string | undefined }> {
  const named = (properties.get("sasl.mechanism") ?? properties.get("sasl.mechanisms"))?.trim();
  const mechanism = named ?? "GSSAPI";
  if (!isMechanism(mechanism))
    throw new OperationalError("ERR_CONFIG", `sasl.mechanism: ${mechanismProblem(mechanism)}`);
  const origin = "the client's configuration";
  const own = [...properties].filter(([key]) => key.startsWith("sasl.") && appliesTo(mechanism, key));
  const given = new Map(own.map(([key, value]) => [key, { key, value, origin, line: undefined }]));
  const reading = new ConfigReading(loginKeys, given, { origin, accepts: () => true });
  reading.throwIfInvalid();
  const jaas = checkJaas(await jaasOf(host, properties, mechanism));
  const isKerberosMeant = named !== undefined || own.some(([key]) => key.startsWith("sasl.kerberos."));
  if (mechanism === "GSSAPI") checkKerberosIntent(jaas, isKerberosMeant);
  const hasPassword = mechanism !== "GSSAPI" && mechanism !== "OAUTHBEARER";
  const user = hasPassword ? loginModuleOf(jaas, mechanism)?.options.get("username") : undefined;
  return { mechanism, login: createLogin(host, mechanism, jaas, reading.values), user };
}

/** GSSAPI is the default, so it is also what a client with a password gets if it forgets sasl.mechanism. */
function checkKerberosIntent(jaas: Jaas, isMeant: boolean): void {
  const module = loginModuleOf(jaas, "GSSAPI");
  if (module !== undefined && (isMeant || jaas.origin !== LIBRDKAFKA_ORIGIN)) return;
  throw new OperationalError(
    "ERR_CONFIG",
    `sasl.mechanism: Kerberos (GSSAPI) is the default, and needs ${MODULE_CLASSES.GSSAPI} in sasl.jaas.config; ` +
      "for a password or a token, name its mechanism",
  );
}

async function jaasOf(host: ClientHost, properties: ReadonlyMap<string, string>, mechanism: Mechanism): Promise<Jaas> {
  const origin = "sasl.jaas.config";
  const text = properties.get(origin);
  if (text !== undefined) return { origin, modules: [parseLoginModule(text, origin)] };
  const options = new Map<string, string>();
  for (const [key, option] of OPTION_KEYS) {
    const value = properties.get(key);
    if (value !== undefined && appliesTo(mechanism, key)) options.set(option, value);
  }
  if (mechanism !== "OAUTHBEARER" && options.has("username") !== options.has("password")) {
    const [given, missing] = options.has("username") ? ["username", "password"] : ["password", "username"];
    throw new OperationalError("ERR_JAAS", `sasl.${given} needs sasl.${missing}`);
  }
  if (options.size === 0) {
    const file = await loadJaasFile(host.environment ?? {}, (path) => host.disk.readFile(path, USER_FILE_BYTES_MAX));
    const section = file?.sections.get("KafkaClient");
    if (section !== undefined) return { origin: `KafkaClient in ${file?.path}`, modules: section };
  }
  const modules = [{ className: MODULE_CLASSES[mechanism], options }];
  if (mechanism !== "GSSAPI") return { origin, modules };
  // Without a keytab, librdkafka uses the ticket cache, whoever its principal is.
  if (options.has("keyTab")) options.set("useKeyTab", "true");
  else options.set("useTicketCache", "true").delete("principal");
  return { origin: LIBRDKAFKA_ORIGIN, modules };
}
