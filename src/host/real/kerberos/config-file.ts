import { readFileSync, statSync } from "node:fs";
import process from "node:process";
import { plainMessage, toError } from "../../../lib/error.ts";
import { systemProperty, type Environment, type SystemProperty } from "../../../lib/java/java-options.ts";
import { USER_FILE_BYTES_MAX } from "../../disk.ts";
import { kerberosError } from "../../kerberos/errors.ts";
import { KDC_PROPERTY, KRB5_CONF_PROPERTY, REALM_PROPERTY } from "../../kerberos/login-module.ts";
import { memoryFile } from "../system-calls.ts";

/** The library takes the path of krb5.conf only from the environment, and ignores a file that is missing. */
export class ConfigFile {
  /** The user's KRB5_CONFIG. */
  #named: string | undefined;
  /** What was last read, and the KRB5_CONFIG that the library got for it. */
  #chosen: { readonly text: string; readonly variable: string | undefined } | undefined;

  /** Reads the file only at first, and when KRB5_CONFIG has changed: the doctor names that of each service in turn. */
  choose(): void {
    if (this.#chosen !== undefined && this.#chosen.variable === process.env["KRB5_CONFIG"]) return;
    this.#named = process.env["KRB5_CONFIG"];
    this.#chosen = undefined;
    this.reread();
  }

  /** The library notices edits by itself, but not if it has a converted copy. */
  reread(): void {
    const option = systemProperty(process.env, KRB5_CONF_PROPERTY);
    const named = option?.value ?? this.#named;
    const text = readConfig(named ?? "/etc/krb5.conf", option);
    if (text === this.#chosen?.text) return;
    const converted = realmOfOptions(process.env) + inLibrarySyntax(text);
    // Child processes inherit the variable.
    const variable =
      converted === text ? named : memoryFile(Buffer.from(converted, "latin1")).replace("self", String(process.pid));
    if (variable !== undefined) process.env["KRB5_CONFIG"] = variable;
    // Removing the variable could move the environment under a thread that reads it.
    else if (process.env["KRB5_CONFIG"] !== undefined) process.env["KRB5_CONFIG"] = "/etc/krb5.conf";
    this.#chosen = { text, variable: process.env["KRB5_CONFIG"] };
  }
}

function readConfig(path: string, option: SystemProperty | undefined): string {
  try {
    const status = statSync(path);
    return status.isFile() && status.size <= USER_FILE_BYTES_MAX ? readFileSync(path, "latin1") : "";
  } catch (error) {
    if (option === undefined) return "";
    throw kerberosError(
      `cannot read ${path}: ${plainMessage(toError(error))}; correct -D${option.name} in ${option.origin}`,
    );
  }
}

/** The sections that Java's options for the default realm and its KDCs stand for. They come first, and thus count. */
function realmOfOptions(environment: Environment): string {
  const [realm, kdcs] = [REALM_PROPERTY, KDC_PROPERTY].map((name) => systemProperty(environment, name)?.value);
  if (realm === undefined && kdcs === undefined) return "";
  if (realm === undefined || kdcs === undefined)
    throw kerberosError(`set both -D${REALM_PROPERTY} and -D${KDC_PROPERTY}, or neither`);
  // In this option, a colon separates hosts.
  const lines = kdcs.split(":").map((host) => `kdc = ${host}\n`);
  return `[libdefaults]\ndefault_realm = ${realm}\n[realms]\n${realm} = {\n${lines.join("")}}\n`;
}

const KDC_LINE = /^([ \t]*kdc[ \t]*=[ \t]*)([\w.:[\]-][\w.:[\], \t-]*)(?:[#;][^\r\n]*)?(?=\r?$)/gm;

/** Java also accepts indented sections, single quotes, and a line with several KDCs or a comment behind them. */
export function inLibrarySyntax(text: string): string {
  return text
    .replace(/^[ \t]+(?=\[|include(?:dir)?[ \t]+\/)/gm, "")
    .replace(/^([ \t]*[\w.-]+[ \t]*=[ \t]*)'([^'\n]*)'(?=[ \t]*$)/gm, "$1$2")
    .replace(KDC_LINE, (_, key: string, list: string) =>
      (list.match(/[^\s,]+/g) ?? []).map((address) => key + address).join("\n"),
    );
}
