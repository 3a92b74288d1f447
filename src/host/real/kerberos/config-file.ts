import { readFileSync, statSync } from "node:fs";
import process from "node:process";
import { plainMessage, toError } from "../../../lib/error.ts";
import { systemProperty } from "../../../lib/java/java-options.ts";
import { USER_FILE_BYTES_MAX } from "../../disk.ts";
import { kerberosError } from "../../kerberos/errors.ts";
import { KRB5_CONF_PROPERTY } from "../../kerberos/login-module.ts";
import { memoryFile } from "../system-calls.ts";

/** The library takes the path of krb5.conf only from the environment, and ignores a file that is missing. */
export function chooseConfigFile(): void {
  const option = systemProperty(process.env, KRB5_CONF_PROPERTY);
  const path = option?.value ?? process.env["KRB5_CONFIG"] ?? "/etc/krb5.conf";
  let text: string;
  try {
    const status = statSync(path);
    text = status.isFile() && status.size <= USER_FILE_BYTES_MAX ? readFileSync(path, "latin1") : "";
  } catch (error) {
    if (option === undefined) return;
    throw kerberosError(
      `cannot read ${path}: ${plainMessage(toError(error))}; correct -D${option.name} in ${option.origin}`,
    );
  }
  const converted = inLibrarySyntax(text);
  // Child processes inherit the variable.
  if (converted !== text)
    process.env["KRB5_CONFIG"] = memoryFile(Buffer.from(converted, "latin1")).replace("self", String(process.pid));
  else if (option !== undefined) process.env["KRB5_CONFIG"] = path;
}

/** Java also accepts indented sections, single quotes, and several KDCs on one line. */
export function inLibrarySyntax(text: string): string {
  return text
    .replace(/^[ \t]+(?=\[|include(?:dir)?[ \t]+\/)/gm, "")
    .replace(/^([ \t]*[\w.-]+[ \t]*=[ \t]*)'([^'\n]*)'(?=[ \t]*$)/gm, "$1$2")
    .replace(/^([ \t]*kdc[ \t]*=[ \t]*)([\w.:-]+(?:[ \t]+[\w.:-]+)+)(?=[ \t]*$)/gm, (_, key: string, list: string) =>
      list
        .split(/\s+/)
        .map((address) => key + address)
        .join("\n"),
    );
}
