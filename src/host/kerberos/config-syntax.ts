import { isIPv6 } from "node:net";
import { kerberosError } from "./errors.ts";

/**
 * Converts a krb5.conf that Java reads into one that MIT's library reads in the same way. What only the library reads stays as it
 * is. Sources: Config.java (JDK 17), prof_parse.c and init_ctx.c (MIT).
 */

/** The library takes the rest of a longer line for another line. */
const LINE_LENGTH_MAX = 2046;

const BOOLEAN = /^(?:y|yes|true|t|1|on|n|no|false|nil|0|off)$/i;
/** With an invalid value for one of these, the library fails. Java ignores it, even if only a comment follows the value. */
const STRICT_VALUES: ReadonlyMap<string, RegExp> = new Map([
  ...["allow_weak_crypto", "allow_des3", "allow_rc4", "ignore_acceptor_hostname", "enforce_ok_as_delegate"].map(
    (key) => [key, BOOLEAN] as const,
  ),
  ["dns_canonicalize_hostname", new RegExp(`${BOOLEAN.source}|^fallback$`, "i")],
  ["udp_preference_limit", /^[+-]?\d{1,9}$/],
  ["request_timeout", /^\d[\d:dhms ]*$/],
]);

export interface ConfigText {
  readonly path: string;
  /** It has a character for each byte. */
  readonly text: string;
  /** Not included, and not one of a list. In any other file, the library's rule holds: the first section must not be indented. */
  readonly isMain: boolean;
}

export interface Include {
  readonly isDirectory: boolean;
  readonly path: string;
  /** The file and the line of the directive. */
  readonly place: string;
}

/**
 * `included` returns the files to include instead, or undefined to keep the directive. Throws ERR_KERBEROS, with the file and the
 * line, for what the library would refuse.
 */
export function inLibrarySyntax(file: ConfigText, included: (include: Include) => string[] | undefined): string {
  // For the library, a NUL hides the rest of its line, and a lone CR ends none.
  const parts = file.text.replace(/\0[^\n]*/g, "").split(file.text.includes("\n") ? /(\r?\n)/ : /(\r)/);
  const lines = parts.filter((_, index) => index % 2 === 0);
  const converter = new Converter(file.isMain, included);
  return lines
    .map((line, index) => {
      const place = `${file.path}, line ${index + 1}`;
      const converted = converter.convert(
        line,
        place,
        () =>
          lines
            .slice(index + 1)
            .find(hasContent)
            ?.trim() ?? "",
      );
      if (converted.split("\n").some((one) => one.length > LINE_LENGTH_MAX))
        throw kerberosError(`${place}: the line is longer than ${LINE_LENGTH_MAX} characters`);
      return converted + (parts[2 * index + 1] ?? "").replace(/^\r$/, "\n");
    })
    .join("");
}

/** Names the file's first section that Java reads and the library ignores, and says how to write it. */
export function ignoredSection({ path, text, isMain }: ConfigText): string | undefined {
  let hasBegun = isMain;
  for (const [index, line] of text.split(text.includes("\n") ? "\n" : "\r").entries()) {
    const [, indent, title] = /^(\s*)\[([^\]]*)\]/.exec(line) ?? [];
    if (title === undefined) continue;
    hasBegun ||= indent === "";
    const name = title.trim().toLowerCase();
    if (!hasBegun || name !== title)
      return `${path}, line ${index + 1}: this section is ignored, unless the line is exactly [${name}]`;
  }
  return undefined;
}

function hasContent(line: string): boolean {
  return /^\s*[^\s#;]/.test(line);
}

class Converter {
  readonly #isMain: boolean;
  readonly #included: (include: Include) => string[] | undefined;
  #hasSection = false;
  #openBraces = 0;
  /** After `NAME =`, whose brace is on a later line. */
  #awaitsBrace = false;

  constructor(isMain: boolean, included: (include: Include) => string[] | undefined) {
    this.#isMain = isMain;
    this.#included = included;
  }

  /** `following` returns the next line that is not a comment. */
  convert(line: string, place: string, following: () => string): string {
    const content = line.trim();
    if (!hasContent(line)) {
      if (this.#awaitsBrace) return "";
      return line.length > LINE_LENGTH_MAX ? "" : line;
    }
    if (!this.#isMain && !this.#hasSection && /^\s/.test(line)) return line;
    const [, directory, path] = /^include(dir)?\s+([^=\s].*)$/.exec(content) ?? [];
    if (path !== undefined) {
      const files = this.#included({
        isDirectory: directory !== undefined,
        path: Buffer.from(path, "latin1").toString(),
        place,
      });
      return files?.map((one) => `include ${Buffer.from(one).toString("latin1")}`).join("\n") ?? content;
    }
    if (content.startsWith("[")) return this.#section(line, place);
    if (!this.#hasSection) return line;
    if (content.startsWith("}")) {
      if (--this.#openBraces < 0) throw kerberosError(`${place}: this } closes nothing; remove it`);
      return line;
    }
    if (this.#awaitsBrace) {
      this.#awaitsBrace = false;
      const rest = content.slice(1);
      return rest.includes("=") && hasContent(rest) ? this.convert(rest, place, following) : "";
    }
    return this.#relation(line, place, following);
  }

  #section(line: string, place: string): string {
    if (!/^\s*\[[^\]]*\]\*?\s*$/.test(line))
      throw kerberosError(`${place}: expected a section's name in brackets, and nothing after it`);
    if (this.#openBraces > 0) throw kerberosError(`${place}: expected a } before this section`);
    this.#hasSection = true;
    // Java would also read a title in capitals. The library ignores that section, and a working file may depend on it.
    return line.trimStart();
  }

  #relation(line: string, place: string, following: () => string): string {
    const equals = line.indexOf("=");
    if (equals < 0) throw kerberosError(`${place}: expected NAME = VALUE`);
    const [name, written] = [line.slice(0, equals).trim(), line.slice(equals + 1).trim()];
    // The library refuses a name that is empty or has a space. Java finds no setting of that name, and neither must the library.
    const key = name.replace(/\s|^$/g, "?");
    const indent = line.slice(0, line.length - line.trimStart().length);
    this.#awaitsBrace = written === "" && following().startsWith("{");
    const opens = this.#awaitsBrace || written === "{";
    if (opens) this.#openBraces++;
    const values = opens ? ["{"] : valuesOf(key, written);
    const isSame = key === name && values.length === 1 && values[0] === written;
    return isSame ? line : values.map((value) => `${indent}${key} = ${value}`).join("\n");
  }
}

/** Each value gets a line of its own. */
function valuesOf(key: string, written: string): string[] {
  const value = /^(["'])(.*?)\1\s*(?:[#;].*)?$/.exec(written)?.[2]?.trim() ?? written;
  if (key === "kdc")
    return value
      .replace(/[#;].*/, "")
      .split(/[\s,]+/)
      .flatMap(kdcAddress);
  if (written === "" || STRICT_VALUES.get(key)?.test(value) === false) return [];
  // The library would take 24H for 24 seconds.
  if (key.endsWith("_lifetime") && value !== "") return [value.toLowerCase()];
  if (written.startsWith("'")) return value === "" ? [] : [value];
  return written.startsWith('"') && written !== value && !written.includes("\\") ? [`"${value}"`] : [written];
}

/** Java takes an IPv6 address without brackets, and uses the default for an invalid port. */
function kdcAddress(text: string): string[] {
  if (isIPv6(text)) return [`[${text}]`];
  if (text.includes("/")) return [text];
  return text === "" ? [] : [text.replace(/:(?!0*[1-9]\d*$)[^:\]]*$/, "")];
}
