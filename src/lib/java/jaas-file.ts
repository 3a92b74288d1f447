import { posix } from "node:path";
import { OperationalError, plainMessage, toError } from "../error.ts";
import { parseJaasFile, type JaasSections } from "./jaas.ts";
import { systemProperties, systemProperty, type Environment } from "./java-options.ts";
import { decodeText } from "../text/text-file.ts";

export const JAAS_FILE_PROPERTY = "java.security.auth.login.config";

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
  const properties = systemProperties(environment);
  const setting = properties.findLast(({ name }) => name === JAAS_FILE_PROPERTY);
  if (setting === undefined) return undefined;
  const values = new Map(properties.map(({ name, value }) => [name, value]));
  return readJaasFile(setting.value, `-D${JAAS_FILE_PROPERTY} in ${setting.origin}`, readFile, values);
}

/** `location` is the value of the system property, and `setting` says where that is set. Throws ERR_JAAS. */
export async function readJaasFile(
  location: string,
  setting: string,
  readFile: (path: string) => Promise<Buffer>,
  values: ReadonlyMap<string, string> = new Map(),
): Promise<JaasFile> {
  const path = pathOf(location);
  const bytes = await readFile(path).catch((thrown: unknown) => {
    throw new OperationalError(
      "ERR_JAAS",
      `cannot read the JAAS file ${path}: ${plainMessage(toError(thrown))}; correct ${setting}`,
      { cause: thrown },
    );
  });
  return { path, sections: parseJaasFile(decodeText(bytes), path, values) };
}

/** The path of the JAAS file that the JVM options name on a Linux server. */
export function jaasPathIn(environment: Environment): string | undefined {
  const option = systemProperty(environment, JAAS_FILE_PROPERTY);
  return option && posix.normalize(pathOf(option.value));
}

/** Java takes a URL too, and a second "=" to mean that no other file counts. */
function pathOf(location: string): string {
  return location.replace(/^=?(?:file:(?:\/\/(?=\/))?)?/, "");
}
