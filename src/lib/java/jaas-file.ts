import { posix } from "node:path";
import { isOperational, OperationalError, plainMessage, toError } from "../error.ts";
import { isKerberosModule, parseJaasFile, type JaasSections, type LoginModule } from "./jaas.ts";
import { systemProperties, systemProperty, type Environment } from "./java-options.ts";
import { Tokens } from "./jaas-tokens.ts";
import { decodeLeniently, isUnmarkedUtf16, REPLACEMENT, SAVE_AS_UTF8, unmarkedUtf16Error } from "../text/text-file.ts";

export const JAAS_FILE_PROPERTY = "java.security.auth.login.config";

/** The default for a Kerberos module's `principal`. */
export const PRINCIPAL_PROPERTY = "sun.security.krb5.principal";

export interface JaasFile {
  readonly path: string;
  readonly sections: JaasSections;
}

/**
 * Reads the file that -Djava.security.auth.login.config names in KAFKA_OPTS or another variable of JVM options. Returns
 * undefined if none does. Throws ERR_JAAS.
 */
export async function loadJaasFile(
  environment: Environment,
  readFile: (path: string) => Promise<Buffer>,
): Promise<JaasFile | undefined> {
  const setting = systemProperties(environment).findLast(({ name }) => name === JAAS_FILE_PROPERTY);
  if (setting === undefined) return undefined;
  return readJaasFile(setting.value, `-D${JAAS_FILE_PROPERTY} in ${setting.origin}`, readFile, environment);
}

/** `location` is the value of the system property, and `setting` says where that is set. Throws ERR_JAAS. */
export async function readJaasFile(
  location: string,
  setting: string,
  readFile: (path: string) => Promise<Buffer>,
  environment: Environment = {},
): Promise<JaasFile> {
  const path = pathOf(location);
  const bytes = await readFile(path).catch((thrown: unknown) => {
    throw new OperationalError(
      "ERR_JAAS",
      `cannot read the JAAS file ${path}: ${plainMessage(toError(thrown))}; correct ${setting}`,
      { cause: thrown },
    );
  });
  const values = propertyValues(environment);
  // Java reads the file as UTF-8, and replaces invalid bytes.
  const text = decodeLeniently(bytes);
  if (isUnmarkedUtf16(text)) throw new OperationalError("ERR_JAAS", unmarkedUtf16Error(path).message);
  const sections = [...parseJaasFile(text, path, values)];
  const principal = values.get(PRINCIPAL_PROPERTY);
  return {
    path,
    sections: new Map(sections.map(([name, modules]) => [name, modules.map((one) => withPrincipal(one, principal))])),
  };
}

/** Says where a JAAS file is not UTF-8, outside its comments. */
export function invalidTextIn(bytes: Buffer, path: string): string | undefined {
  const text = decodeLeniently(bytes);
  if (isUnmarkedUtf16(text)) return unmarkedUtf16Error(path).message;
  if (!text.includes(REPLACEMENT)) return undefined;
  try {
    return new Tokens(text, path).findInvalidText();
  } catch (error) {
    if (!isOperational(error)) throw error;
    // The second byte of a character in GBK may be a backslash, which then escapes the closing quote.
    return `${toError(error).message}; if the file has another encoding, ${SAVE_AS_UTF8}`;
  }
}

/** The -D options, and those of the JVM's own properties that paths use. */
function propertyValues(environment: Environment): Map<string, string> {
  const builtIn = { "user.dir": ".", "user.home": environment["HOME"], "user.name": environment["USER"] };
  return new Map([
    ...Object.entries(builtIn).flatMap(([name, value]) => (value === undefined ? [] : [[name, value] as const])),
    ...systemProperties(environment).map(({ name, value }) => [name, value] as const),
  ]);
}

function withPrincipal(module: LoginModule, principal: string | undefined): LoginModule {
  if (principal === undefined || !isKerberosModule(module)) return module;
  return { ...module, options: new Map([["principal", principal], ...module.options]) };
}

/** The path of the JAAS file that the JVM options name on a Linux server. */
export function jaasPathIn(environment: Environment): string | undefined {
  const option = systemProperty(environment, JAAS_FILE_PROPERTY);
  return option && posix.normalize(pathOf(option.value));
}

/** The path of a server's JAAS file. A location in its config file wins over the JVM options. */
export function jaasPathOf(configured: string | undefined, environment: Environment): string | undefined {
  return configured === undefined ? jaasPathIn(environment) : pathOf(configured.trim());
}

/** Java takes a URL too, and a second "=" to mean that no other file counts. */
function pathOf(location: string): string {
  return location.replace(/^=?(?:file:(?:\/\/(?=\/))?)?/, "");
}
