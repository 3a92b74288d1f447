import { KERBEROS_MODULE } from "../../../host/kerberos/login-module.ts";
import { OperationalError } from "../../../lib/error.ts";
import type { JaasFile } from "../../../lib/java/jaas-file.ts";
import { originOf, type LoginModule } from "../../../lib/java/jaas.ts";
import { NO_DELEGATION_TOKENS, NO_JAVA } from "./login-keys.ts";
import { isMechanism, mechanisms, usesPassword, type Mechanism } from "./mechanism.ts";

const SCRAM_MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule";

export const MODULE_CLASSES: Readonly<Record<Mechanism, string>> = {
  PLAIN: "org.apache.kafka.common.security.plain.PlainLoginModule",
  "SCRAM-SHA-256": SCRAM_MODULE,
  "SCRAM-SHA-512": SCRAM_MODULE,
  OAUTHBEARER: "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule",
  GSSAPI: KERBEROS_MODULE,
};

/** The login modules that apply to one mechanism. */
export interface Jaas {
  /** Where they are written, or should be. For messages. */
  readonly origin: string;
  readonly modules: readonly LoginModule[];
}

export function slipsOf(modules: readonly LoginModule[]): string[] {
  return modules.flatMap(({ slips = [] }) => slips);
}

/** Adds the likely cause of a problem with these modules, if their text has a slip. */
export function withSlip({ modules }: Jaas, problem: string): string {
  const [slip] = slipsOf(modules);
  return slip === undefined ? problem : `${problem}; see ${slip}`;
}

export function jaasError(jaas: Jaas, problem: string): OperationalError {
  return new OperationalError("ERR_CONFIG", withSlip(jaas, `${jaas.origin}: ${problem}`));
}

/** The listener's section of the file, or else KafkaServer. Source: JaasContext.java. */
export function serverSection(file: JaasFile | undefined, listenerName: string): Jaas | undefined {
  for (const section of [`${listenerName.toLowerCase()}.KafkaServer`, "KafkaServer"]) {
    const modules = file?.sections.get(section);
    if (modules !== undefined) return { origin: `${section} in ${file?.path}`, modules };
  }
  return undefined;
}

/** The module that a login takes its credentials from. In Java either password module serves either mechanism. */
export function loginModuleOf({ modules }: Jaas, mechanism: Mechanism): LoginModule | undefined {
  const isOwn = ({ className }: LoginModule): boolean => className === MODULE_CLASSES[mechanism];
  if (!usesPassword(mechanism)) return modules.find(isOwn);
  const named = modules.filter(({ options }) => options.has("username"));
  return named.find(isOwn) ?? named[0];
}

/** Whether a listener's section is only for its other mechanisms. Apache starts with that, and GSSAPI logins fail there. */
export function omitsKerberos({ modules }: Jaas, enabled: readonly string[]): boolean {
  const hasOnlyOthers = modules.length > 0 && modules.every(({ className }) => className !== KERBEROS_MODULE);
  return hasOnlyOthers && enabled.some((mechanism) => mechanism !== "GSSAPI");
}

/** Why the name is not that of a mechanism here, or undefined if it is. */
export function mechanismProblem(name: string): string | undefined {
  if (isMechanism(name)) return undefined;
  return `expected one of ${mechanisms.join(", ")}`;
}

/** Throws ERR_CONFIG for a module or an option that is not supported. */
export function checkJaas(jaas: Jaas): Jaas {
  for (const module of jaas.modules) {
    const { className, options } = module;
    if (!Object.values(MODULE_CLASSES).includes(className)) {
      const known = [...new Set(Object.values(MODULE_CLASSES))].join(", ");
      throw jaasError(
        { ...jaas, origin: originOf(module, jaas.origin) },
        `${className}: ${NO_JAVA}; expected one of ${known}`,
      );
    }
    if (options.get("tokenauth")?.toLowerCase() === "true") throw jaasError(jaas, `tokenauth: ${NO_DELEGATION_TOKENS}`);
    if ([...options.keys()].some((name) => name.startsWith("ssl.")))
      throw jaasError(jaas, "ssl.* options are not supported; name the identity provider's CA in NODE_EXTRA_CA_CERTS");
  }
  return jaas;
}

/** The options of the mechanism's modules; the first module to set one wins. Throws ERR_CONFIG if it has no module. */
export function optionsOf(jaas: Jaas, mechanism: Mechanism): ReadonlyMap<string, string> {
  const own = jaas.modules.filter(({ className }) => className === MODULE_CLASSES[mechanism]);
  const name = mechanism === "GSSAPI" ? "GSSAPI (Kerberos), the default of sasl.enabled.mechanisms," : mechanism;
  if (own.length === 0) throw jaasError(jaas, `${name} needs the login module ${MODULE_CLASSES[mechanism]}`);
  return new Map(own.toReversed().flatMap(({ options }) => [...options]));
}

/** Where the Kerberos module is written. */
export function kerberosOrigin(jaas: Jaas): string {
  return originOf(loginModuleOf(jaas, "GSSAPI"), jaas.origin);
}

/** Throws ERR_CONFIG unless the option is absent or a whole number. */
export function wholeOption(jaas: Jaas, options: ReadonlyMap<string, string>, name: string): number | undefined {
  const text = options.get(name)?.trim() ?? "";
  if (!/^\d{0,12}$/.test(text)) throw jaasError(jaas, `${name}: expected a whole number of at most 12 digits`);
  return text === "" ? undefined : Number(text);
}
