import { decodeProperties, placeOf, type Property } from "../../lib/java/properties.ts";
import type { Server } from "../node/config/kinds.ts";
import { nodeSettings } from "../node/config/settings.ts";
import type { NodeSpec } from "../node/config/spec.ts";
import type { Variable, Variables } from "./variables.ts";

const DEFAULT = "the image's default";

/** The keys of a configuration file that is being put together, each with the variable or line that set it. */
export class Settings {
  readonly properties = new Map<string, Property>();

  /** Starts from the file that `variable` names, or else from the first of `paths` that exists. */
  static fromFile(variables: Variables, variable: string, paths: readonly string[]): Settings {
    const settings = new Settings();
    const path = variables.take(variable)?.value ?? paths.find((each) => variables.machine.exists(each));
    const bytes = path === undefined ? undefined : variables.read(variable, path);
    if (path !== undefined && bytes !== undefined)
      for (const [key, property] of decodeProperties(bytes, path)) settings.properties.set(key, property);
    return settings;
  }

  has(key: string): boolean {
    return this.properties.has(key);
  }

  get(key: string): string | undefined {
    return this.properties.get(key)?.value.trim();
  }

  /** The variable or line that set the key. */
  originOf(key: string): string {
    const property = this.properties.get(key);
    return property === undefined ? DEFAULT : placeOf(property);
  }

  set(key: string, value: string | number, origin = this.originOf(key)): void {
    this.properties.set(key, { key, value: String(value), origin, line: undefined });
  }

  setDefault(key: string, value: string | number, origin = DEFAULT): void {
    if (!this.has(key)) this.set(key, value, origin);
  }

  /** Adds what follows from the spec, for the keys that are not set. */
  complete(server: Server, spec: Omit<NodeSpec, "kind" | "source">): void {
    const own = { [server]: { ...spec[server], settings: this.properties } };
    const all = nodeSettings(
      { ...spec, ...own, kind: "container", source: { origin: DEFAULT, line: undefined } },
      server,
    );
    for (const [key, property] of all) this.properties.set(key, property);
  }

  /** Sets the key if the variable is set. */
  setFrom(key: string, variable: Variable | undefined): void {
    if (variable !== undefined) this.set(key, variable.value, variable.name);
  }

  remove(key: string): Variable | undefined {
    const [name, value] = [this.originOf(key), this.get(key)];
    this.properties.delete(key);
    return value === undefined ? undefined : { name, value };
  }
}

/** Finds a key by a variable's name, which has lost the key's case and punctuation. */
export function keyFinder(keys: readonly string[]): (name: string) => string | undefined {
  const plain = (text: string): string => text.toLowerCase().replace(/[^a-z\d]/g, "");
  const byPlainName = new Map(keys.map((key) => [plain(key), key]));
  return (name) => byPlainName.get(plain(name));
}
