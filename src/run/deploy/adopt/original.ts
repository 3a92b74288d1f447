import { formatProperties, parseProperties, type Properties } from "../../../lib/java/properties.ts";
import { FILE_STYLES } from "../../node/config/kinds.ts";
import { namesOwnHost, OWN_ADDRESS } from "../cluster-file/own-address.ts";

/**
 * What a service was set up with before deploy first changed it. Deploy keeps this as comments at the end of the service's
 * properties file. One rename therefore replaces the file and stores what it had, and no other state is needed.
 */
export interface Original {
  readonly settings: ReadonlyMap<string, string>;
  /** The unit's environment variables. */
  readonly variables: ReadonlyMap<string, string>;
  /** The values of the unit's EnvironmentFile= lines. */
  readonly environmentFiles: readonly string[];
}

export const NOTHING: Original = { settings: new Map(), variables: new Map(), environmentFiles: [] };

/**
 * A stored format: never reword it. Servers' files are recognized by this exact line and by the header of
 * `FILE_STYLES.deployed`. With another text, the next deploy would drop the settings that they were adopted with.
 */
const STORED_MARKER =
  "# The cluster was adopted with the following. Each applies unless the cluster file overrides or unsets it.";

export function isWrittenByDeploy(text: string): boolean {
  return text.startsWith(`# ${FILE_STYLES.deployed.header}`);
}

export function hasOriginal(text: string): boolean {
  return isWrittenByDeploy(text) && text.includes(`\n${STORED_MARKER}\n`);
}

export function originalText({ settings, variables, environmentFiles }: Original): string {
  const comments = (kind: string, entries: Iterable<readonly [string, string]>): string =>
    formatProperties(entries, "").replaceAll(/^(?=.)/gm, `#${kind} `);
  const files = environmentFiles.map((path, index) => [String(index), path] as const);
  return `\n${STORED_MARKER}\n${comments("setting", settings)}${comments("variable", variables)}${comments("file", files)}`;
}

/** Reads back what `originalText` wrote. Throws ERR_PROPERTIES. */
export function parseOriginal(text: string, path: string): Original {
  const entries = (kind: string): Map<string, string> => {
    const found = text.match(new RegExp(`(?<=^#${kind} ).*`, "gm")) ?? [];
    return valuesOf(parseProperties(found.join("\n"), path));
  };
  return {
    settings: entries("setting"),
    variables: entries("variable"),
    environmentFiles: [...entries("file").values()],
  };
}

export function valuesOf(properties: Properties): Map<string, string> {
  return new Map(Array.from(properties.values(), ({ key, value }) => [key, value]));
}

/** Puts a placeholder for the server's own address, so that the original also suits a server at another one. */
export function withoutAddress(original: Original, address: string): Original {
  const pattern = new RegExp(`(?<![\\w.-])${address.replaceAll(".", "\\.")}(?![\\w.-])`, "g");
  return withHosts(original, (text) => text.replace(pattern, OWN_ADDRESS));
}

export function withAddress(original: Original, address: string): Original {
  return withHosts(original, (text) => text.replaceAll(OWN_ADDRESS, address));
}

function withHosts(original: Original, change: (text: string) => string): Original {
  const settings = new Map(original.settings);
  for (const [key, value] of settings) if (namesOwnHost(key)) settings.set(key, change(value));
  const variables = new Map(original.variables);
  for (const [name, value] of variables) variables.set(name, value.replace(/(?<=rmi\.server\.hostname=)\S+/, change));
  return { ...original, settings, variables };
}
