/** The environment that systemd gives a service, whether or not it runs. Source: systemd.exec(5). */

/** What `unitEnvironment` needs of `systemctl show`, which has already merged the unit's drop-ins. */
export const ENVIRONMENT_PROPERTIES = "Environment,EnvironmentFiles";

/** `readText` returns "" for a file that can't be read. As in systemd, files override `Environment=`. */
export async function unitEnvironment(
  shown: string,
  readText: (path: string) => Promise<string>,
): Promise<Record<string, string>> {
  const variables = shownVariables(/^Environment=(.*)$/m.exec(shown)?.[1] ?? "");
  for (const [, path = ""] of shown.matchAll(/^EnvironmentFiles?=(.+) \(ignore_errors=\w+\)$/gm))
    for (const [name, value] of fileVariables(await readText(path))) variables.set(name, value);
  return Object.fromEntries(variables);
}

/** Depending on its version, systemctl quotes a value with blanks, writes them as \x20, or prints them as they are. */
function shownVariables(line: string): Map<string, string> {
  const variables = new Map<string, string>();
  let lastName: string | undefined;
  for (const [word, quoted] of line.matchAll(/"((?:\\.|[^"\\])*)"|\S+/g)) {
    const text = quoted === undefined ? word.replaceAll("\\x20", " ") : unescapeQuoted(quoted);
    const [, name, value = ""] = /^(\w+)=(.*)$/.exec(text) ?? [];
    if (name !== undefined) {
      variables.set(name, value);
      lastName = name;
    } else if (lastName !== undefined) {
      variables.set(lastName, `${variables.get(lastName)} ${text}`);
    }
  }
  return variables;
}

const SINGLE_QUOTED = String.raw`'([^']*)'`;
const DOUBLE_QUOTED = String.raw`"((?:\\.|[^"\\])*)"`;
const UNQUOTED = String.raw`((?:\\.|[^\n\\])*)`;
const ASSIGNMENT = new RegExp(
  String.raw`^[ \t]*(\w+)[ \t]*=[ \t]*(?:${SINGLE_QUOTED}|${DOUBLE_QUOTED})?${UNQUOTED}`,
  "gms",
);

function fileVariables(text: string): [name: string, value: string][] {
  return Array.from(text.matchAll(ASSIGNMENT), ([, name = "", single = "", double = "", unquoted = ""]) => {
    const rest = unquoted.trim().replace(/\\(?:\n|(.))/g, "$1");
    return [name, single + unescapeQuoted(double) + rest];
  });
}

/** A backslash before a line break joins the lines. */
function unescapeQuoted(text: string): string {
  return text.replace(/\\(?:\n|(["\\`$]))/g, "$1");
}
