import { ConfigError, type ConfigNote } from "../../lib/config/read.ts";
import { isOperational, plainMessage, toError } from "../../lib/error.ts";
import { decodeText } from "../../lib/text/text-file.ts";
import type { Machine } from "./machine.ts";

export interface Variable {
  readonly name: string;
  readonly value: string;
}

const READ = new RegExp(
  "^(KAFKA_(?!HOME$)|ZOO_|ZOOKEEPER_|ODRADEK_|ALLOW_(PLAINTEXT_LISTENER|ANONYMOUS_LOGIN)$|" +
    "(CLUSTER_ID|JMX_PORT|JVMFLAGS)$|(HOSTNAME|PORT|BROKER_ID|RACK)_COMMAND$)",
);
/** Kubernetes and `docker run --link` describe other services in such variables, as in KAFKA_PORT=tcp://10.0.0.1:9092. */
const LINK = /_(SERVICE_(HOST|PORT(_\w+)?)|PORT_\d+_(TCP|UDP)(_\w+)?)$|^(KAFKA|ZOO|ZOOKEEPER)(_\d+)?_(NAME$|ENV_)/;
/** These name a file that is used as it is. Any other `X_FILE` holds the value of X. */
const NAMES_FILE = /(STORE|CONF|CONFIG|LOG)_FILE$/;
/** For any other variable, an empty value is the same as none. */
const MAY_BE_EMPTY = /ENDPOINT_IDENTIFICATION_ALGORITHM$/;
const SECURITY = /SSL|TLS|SASL|AUTH|ACL|JAAS|PASSW|SECRET|CREDENTIAL|KERBEROS|SECUR|STORE_|CERT|PRINCIPAL|_USERS?$/;
const SWITCHED_OFF = /^(false|no|0|none|plaintext)$/i;

/** The environment variables that configure a container, and what there is to say about them. */
export class Variables {
  readonly machine: Machine;
  readonly notices: string[] = [];
  readonly warnings: string[] = [];
  readonly #problems: ConfigNote[] = [];
  readonly #values = new Map<string, string>();
  readonly #taken = new Set<string>();

  constructor(machine: Machine) {
    this.machine = machine;
    for (const name of Object.keys(machine.environment).toSorted()) {
      const value = machine.environment[name] ?? "";
      if (!READ.test(name) || LINK.test(name) || /^(tcp|udp):\/\//.test(value)) continue;
      if (value === "" && !MAY_BE_EMPTY.test(name)) continue;
      const isIndirect = name.endsWith("_FILE") && (!NAMES_FILE.test(name) || name.endsWith("JAAS_CONFIG_FILE"));
      const target = isIndirect ? name.slice(0, -"_FILE".length) : name;
      if (this.#values.has(target)) this.refuse(name, `${target} is set too: remove one of the two`);
      else this.#values.set(target, isIndirect ? (this.readText(name, value) ?? "") : value);
    }
  }

  /** The first of these that is set. All count as used. */
  take(...names: readonly string[]): Variable | undefined {
    for (const name of names) this.#taken.add(name);
    const name = names.find((each) => this.#values.has(each));
    return name === undefined ? undefined : { name, value: this.#values.get(name) ?? "" };
  }

  takeAll(pattern: RegExp): Variable[] {
    return this.unused(pattern).flatMap(({ name }) => this.take(name) ?? []);
  }

  unused(pattern: RegExp): Variable[] {
    return [...this.#values]
      .filter(([name]) => !this.#taken.has(name) && pattern.test(name))
      .map(([name, value]) => ({ name, value }));
  }

  flag(name: string): boolean | undefined {
    const value = this.take(name)?.value.trim();
    if (value === undefined) return undefined;
    if (!/^(true|yes|1|false|no|0)$/i.test(value)) this.refuse(name, "expected true or false");
    return /^(true|yes|1)$/i.test(value);
  }

  port(name: string): number | undefined {
    return this.count(name, "a port");
  }

  count(name: string, what = "a number"): number | undefined {
    const value = this.take(name)?.value.trim();
    if (value === undefined) return undefined;
    if (/^\d{1,5}$/.test(value) && Number(value) >= 1 && Number(value) <= 65_535) return Number(value);
    return this.refuse(name, `expected ${what} from 1 to 65535, not ${value}`);
  }

  /** Whether a variable with such a name is set, used or not. */
  has(pattern: RegExp): boolean {
    return [...this.#values.keys()].some((name) => pattern.test(name));
  }

  /** Changes the value of every variable that has not been used. */
  substitute(placeholder: string, replacement: string): void {
    for (const { name, value } of this.unused(/./)) this.#values.set(name, value.split(placeholder).join(replacement));
  }

  read(name: string, path: string): Buffer | undefined {
    try {
      return this.machine.read(path);
    } catch (error) {
      return this.refuse(name, `cannot read ${path}: ${plainMessage(toError(error))}`);
    }
  }

  /** Without the line ends that editors and `echo` add. An empty file is refused: it may be a secret that is missing. */
  readText(name: string, path: string): string | undefined {
    const bytes = this.read(name, path);
    try {
      const text = bytes && decodeText(bytes, path).replace(/[\r\n]+$/, "");
      return text === "" ? this.refuse(name, `${path} is empty`) : text;
    } catch (error) {
      if (!isOperational(error)) throw error;
      return this.refuse(name, toError(error).message);
    }
  }

  refuse(name: string, reason: string): undefined {
    this.#problems.push({ keys: [name], message: `${name}: ${reason}` });
  }

  setAside(names: readonly string[], reason: string): void {
    if (names.length > 0) this.warnings.push(`Set aside ${[...new Set(names)].join(", ")}: ${reason}`);
  }

  /** Names the variables that nothing has used. One that may be meant to protect the server stops it from starting. */
  reportUnused(hintFor: (name: string) => string | undefined): void {
    for (const { name, value } of this.takeAll(/./)) {
      const near = hintFor(name);
      const hint = near === undefined ? "" : `; did you mean ${near}?`;
      if (!SECURITY.test(name) || SWITCHED_OFF.test(value.trim())) this.setAside([name], `unknown variable${hint}`);
      else this.refuse(name, `unknown security setting, so the server does not start: correct or remove it${hint}`);
    }
  }

  throwIfRefused(): void {
    if (this.#problems.length > 0) throw new ConfigError("The container's environment", this.#problems);
  }
}
