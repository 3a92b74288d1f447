import { normalize, sep } from "node:path";
import { errorCode, toError } from "../error.ts";
import { javaPattern } from "../java/java-pattern.ts";
import { decodeUnicodeProperties, placeOf, quoteProperty, type Properties, type Property } from "../java/properties.ts";
import { decodeText } from "../text/text-file.ts";
import { ConfigError } from "./read.ts";

/**
 * Config providers (KIP-421): `${name:path:key}` in a value is replaced from a file, a directory or the environment.
 * Sources: clients/…/common/config/{AbstractConfig,ConfigTransformer}.java and provider/ (the environment: Kafka 3.8).
 */

export interface ProviderSources {
  readFile(path: string): Promise<Buffer>;
  readonly environment: Readonly<Record<string, string | undefined>>;
}

/** Resolves with undefined if there is no such value. */
type Provider = (path: string, key: string) => Promise<string | undefined>;

const PACKAGE = "org.apache.kafka.common.config.provider.";
const FILE_PROVIDER = `${PACKAGE}FileConfigProvider`;
const DIRECTORY_PROVIDER = `${PACKAGE}DirectoryConfigProvider`;
/** A colon ends the path, except that of a drive letter on Windows. */
const DRIVE = sep === "\\" ? String.raw`(?:[A-Za-z]:(?=[/\\]))?` : "";
const VARIABLE = new RegExp(String.raw`\$\{([^}:]*):(?:(${DRIVE}[^}:]*):)?([^}]*)\}`, "g");

export function isProviderKey(key: string): boolean {
  return key === "config.providers" || key.startsWith("config.providers.");
}

/**
 * Replaces variables once; one without a value stays as written, as in Kafka. Throws a ConfigError, which `origin`
 * names, if a provider fails.
 */
export async function resolveVariables(
  properties: Properties,
  origin: string,
  sources: ProviderSources,
): Promise<Properties> {
  const names = new Set(listedProviders(properties));
  const resolved = new Map(properties);
  for (const property of properties.values()) {
    const text = property.asMarked ?? property.value;
    const variables = [...text.matchAll(VARIABLE)];
    const values: (string | undefined)[] = [];
    for (const [variable, name = "", path = "", key = ""] of variables) {
      const failure = (problem: string): ConfigError => {
        const advice = mayBeMisread(variable, property) ? `; ${ESCAPE_ADVICE}` : "";
        const message = `${placeOf(property)}: ${quoteProperty(property)}: config provider ${name} ${problem}${advice}`;
        return new ConfigError(origin, [{ keys: [property.key], message }]);
      };
      let value: string | undefined;
      try {
        value = names.has(name) ? await providerNamed(name, properties, sources)?.(path, key) : undefined;
      } catch (thrown) {
        throw failure(`failed: ${toError(thrown).message}`);
      }
      // The variable itself would be used as a password, or as the directory of a broker that then starts empty.
      if (value === undefined && names.has(name) && mayBeMisread(variable, property)) throw failure("has no value");
      values.push(value);
    }
    const provided = values.filter((value) => value !== undefined);
    if (provided.length === 0) continue;
    const value = property.value.replace(VARIABLE, (variable) => values.shift() ?? variable);
    resolved.set(property.key, { ...property, value, written: text, provided });
  }
  return resolved;
}

const ESCAPE_ADVICE = "properties files are read as ISO 8859-1: write other characters than ASCII as \\uXXXX";

/** Whether the variable has bytes that its writer may have meant in another encoding. */
function mayBeMisread(variable: string, { written, asMarked }: Property): boolean {
  return written !== undefined && asMarked === undefined && /[\x80-\xff]/.test(variable);
}

/** Replaces the path of each variable that has one. */
export function mapVariablePaths(text: string, map: (path: string) => string): string {
  return text.replace(VARIABLE, (variable, name: string, path: string | undefined, key: string) =>
    path ? `\${${name}:${map(path)}:${key}}` : variable,
  );
}

type Decode = (bytes: Buffer, path: string) => unknown;

/** The paths of the files that the variables name, each with the function that its provider decodes it with. */
export function providerFiles(properties: Properties): Map<string, Decode> {
  const names = listedProviders(properties);
  const files = new Map<string, Decode>();
  for (const { value } of properties.values())
    for (const [, name = "", path = "", key = ""] of value.matchAll(VARIABLE)) {
      if (path === "" || !names.includes(name)) continue;
      const className = properties.get(`config.providers.${name}.class`)?.value.trim();
      if (className === FILE_PROVIDER) files.set(path, decodeUnicodeProperties);
      if (className === DIRECTORY_PROVIDER) files.set(`${path}/${key}`, decodeText);
    }
  return files;
}

interface UnusableProvider {
  readonly property: Property;
  readonly message: string;
  readonly needsJava: boolean;
}

/** The listed providers that can't be used, each with the property to correct. */
export function unusableProviders(properties: Properties): UnusableProvider[] {
  const list = properties.get("config.providers");
  if (list === undefined) return [];
  const supported = [...PROVIDERS.keys()].join(", ");
  return listedProviders(properties).flatMap((name): UnusableProvider[] => {
    const key = `config.providers.${name}.class`;
    const property = properties.get(key);
    if (property === undefined)
      return [{ property: list, message: `${name} has no effect without ${key}`, needsJava: false }];
    const message = `has no effect: Java classes can't be loaded; built in are ${supported}`;
    return PROVIDERS.has(property.value.trim()) ? [] : [{ property, message, needsJava: true }];
  });
}

function listedProviders(properties: Properties): string[] {
  const names = properties.get("config.providers")?.value.split(",") ?? [];
  return names.map((name) => name.trim()).filter((name) => name !== "");
}

function providerNamed(name: string, properties: Properties, sources: ProviderSources): Provider | undefined {
  const setting = (key: string): string | undefined => properties.get(`config.providers.${name}.${key}`)?.value.trim();
  return PROVIDERS.get(setting("class") ?? "")?.(sources, (key) => setting(`param.${key}`));
}

type Parameter = (key: string) => string | undefined;

const PROVIDERS: ReadonlyMap<string, (sources: ProviderSources, parameter: Parameter) => Provider> = new Map([
  [FILE_PROVIDER, fileProvider],
  [DIRECTORY_PROVIDER, directoryProvider],
  [`${PACKAGE}EnvVarConfigProvider`, environmentProvider],
]);

/** Unlike other properties files, Kafka reads these as UTF-8. */
function fileProvider(sources: ProviderSources, parameter: Parameter): Provider {
  return async (path, key) => {
    if (!isAllowed(path, parameter)) return undefined;
    const bytes = await sources.readFile(path);
    try {
      return decodeUnicodeProperties(bytes, path).get(key)?.value;
    } catch (error) {
      if (errorCode(error) !== "ERR_PROPERTIES") throw error;
      // oxlint-disable-next-line preserve-caught-error -- the parser's message would quote the file
      throw new Error(`${path} has a \\u without four hexadecimal digits: write a backslash as \\\\`);
    }
  };
}

function directoryProvider(sources: ProviderSources, parameter: Parameter): Provider {
  return async (path, key) => {
    if (path === "" || key.includes("/") || !isAllowed(`${path}/${key}`, parameter)) return undefined;
    try {
      return decodeText(await sources.readFile(`${path}/${key}`), `${path}/${key}`);
    } catch (error) {
      if (["ENOENT", "ENOTDIR", "EISDIR"].includes(errorCode(error) ?? "")) return undefined;
      throw error;
    }
  };
}

function environmentProvider({ environment }: ProviderSources, parameter: Parameter): Provider {
  const allowed = javaPattern(`^(?:${parameter("allowlist.pattern") ?? ".*"})$`, "allowlist.pattern");
  return (path, key) =>
    path === ""
      ? Promise.resolve(allowed.test(key) && Object.hasOwn(environment, key) ? environment[key] : undefined)
      : Promise.reject(new Error("an environment variable has no path: write ${provider:VARIABLE}"));
}

/** Applies `allowed.paths` of Kafka 3.8. */
function isAllowed(path: string, parameter: Parameter): boolean {
  const allowed = parameter("allowed.paths") ?? "";
  if (path === "" || allowed === "") return path !== "";
  return allowed.split(",").some((root) => normalize(`${path}/`).startsWith(normalize(`${root.trim()}/`)));
}
